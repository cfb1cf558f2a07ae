import { expect, it } from 'vitest';
import { createEvents } from '../admin/topics/events.ts';
import { commandsFor, runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const { pool, url } = useDatabase();
const other = useDatabase();

const { runText } = commandsFor({ url });
const run = (line: string, options = {}) => runText(line.split(' '), options);
const fail = (line: string) => run(line, { exitCode: 1 });

it('creates, subscribes, publishes and deletes', async () => {
  await pool.query(`select trunkline.create_queue('ledger'), trunkline.create_queue('lost')`);
  await run('topics create paid.fifo');
  expect(await fail('topics subscribe paid.fifo legder')).toContain('legder does not exist');
  await run('topics subscribe paid.fifo ledger --raw --dead-letter-queue lost');
  await run('topics subscribe paid.fifo ledger --filter-policy {"total":[5]}');
  expect(await run('topics show paid.fifo')).toMatch(/ledger +active +raw +lost .*"total"/);
  await run('publish paid.fifo --group g --deduplication-id 1 --attribute total:Number=5', {
    input: 'paid',
  });
  const { rows } = await pool.query(`select body from trunkline.receive_message('ledger')`);
  expect(rows).toEqual([{ body: 'paid' }]);
  expect(await fail('topics delete paid.fifo')).toContain('--yes');
  await run('topics delete paid.fifo --yes');
  expect(await fail('publish paid.fifo a')).toContain('There is no topic named paid.fifo');
});

it('grants nothing when a subscribe fails', async () => {
  await pool.query(`select trunkline.create_queue('untouched'), trunkline.create_topic('strict')`);
  expect(await fail('topics subscribe strict untouched --filter-policy {"total":5}')).toContain(
    'FilterPolicy',
  );
  const { rows } = await pool.query(
    `select policy, exists (select from trunkline.subscriptions where queue_name = name) as is_subscribed
    from trunkline.queues where name = 'untouched'`,
  );
  expect(rows).toEqual([{ policy: null, is_subscribed: false }]);
});

it('shows failed deliveries, and refuses to publish a message that would be lost', async () => {
  await createEvents(pool);
  expect(await run('topics')).toMatch(/events +3 +2 /);
  expect(await run('topics show events')).toMatch(/mail +queue_missing +dropped/);
  expect(await fail('publish events a')).toContain('mail');
  await run('topics unsubscribe events mail');
  expect(JSON.parse(await run('topics ev --json'))).toMatchObject([{ subscriptions: 2 }]);
  await pool.query(`select trunkline.create_queue('search')`);
  expect(await run('redrive undelivered --state visible --to search --yes')).toContain(
    '1 message redriven',
  );
});

it('tests a filter', async () => {
  const test = 'topics test-filter --filter-policy';
  expect(await run(`${test} {"a":[1]} --attribute a:Number=2`)).toBe(
    'The filter does not match.\n',
  );
  expect(
    await run(`${test} {"a":[1]} --filter-policy-scope MessageBody`, { input: '{"a":1}' }),
  ).toBe('The filter matches.\n');
  expect(await run(`${test} {"a":[1]} {"a":1}`)).toContain('--filter-policy-scope MessageBody');
  expect(await fail(`${test} missing.json`)).toContain('missing.json cannot be read');
  await fail(`${test} {"a":[1]} --filter-policy {"b":[1]}`);
});

it('lists the anonymous subscriptions of every database for the first access key', async () => {
  const Statement = { Effect: 'Deny', Principal: '*', Action: 'sqs:SendMessage' };
  const subscribe = (queue: string, topic = 'news') => `
    select trunkline.create_topic('${topic}'), trunkline.create_queue('${queue}');
    select trunkline.subscribe('${topic}', '${queue}');
    update trunkline.subscriptions set authority = 'open' where queue_name = '${queue}';`;
  await pool.query(`${subscribe('reader')} ${subscribe('closed')}
    select trunkline.create_queue('owned'), trunkline.subscribe('news', 'owned');
    select trunkline.set_queue_attributes('closed', '${JSON.stringify({ Policy: JSON.stringify({ Statement }) })}')`);
  await other.pool.query(subscribe('remote', 'far'));
  const create = (user: string) =>
    runCli(['keys', 'create', user], {
      TRUNKLINE_DATABASES: `main=${url} other=${other.url}`,
      TRUNKLINE_ENCRYPTION_KEY: Buffer.alloc(32, 7).toString('base64'),
    });
  const { errors, exitCode } = await create('first');
  expect(exitCode).toBe(0);
  expect(errors.match(/(?<=^ +\d+\/).*/gm)).toEqual(['news → reader', 'far → remote']);
  expect(errors).toContain('news → closed (access_denied)');
  expect(await run('topics show news')).toMatch(/reader +active/);
  expect((await create('second')).errors).not.toContain('news');
});
