import { expect, it, onTestFinished, vi } from 'vitest';
import { callerOf } from '../admin/console/console-port.ts';
import { commandsFor } from '../support/command.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue, receive, send } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const compiled = useCompiledServer();

const { run } = commandsFor({ DATABASE_URL: database.url, USER: 'operator' });

it('pauses a queue, shows by whom, and resumes it', async () => {
  const queue = await createQueue(pool);
  await send(pool, queue, 'body');
  for (const command of ['pause', 'queues']) {
    expect((await run([command, queue])).output).toMatch(/paused by operator@.* at 2.*Retention/);
  }
  expect(await receive(pool, queue)).toEqual([]);
  await run(['resume', queue]);
  expect(await receive(pool, queue)).toHaveLength(1);
});

it('discards only with a filter and a confirmation', async () => {
  const queue = await createQueue(pool);
  await send(pool, queue, 'doomed');
  expect(await run(['discard', queue, '--yes'])).toMatchObject({ exitCode: 1 });
  const discard = (...words: string[]) => run(['discard', queue, '--search', ...words]);
  expect(await discard('', '--yes')).toMatchObject({ exitCode: 1 });
  expect((await discard('doom')).errors).toMatch(/^1 message matches.*--yes/s);
  expect((await discard('doom', '--dry-run', '--yes')).output).toBe('1 message matches.\n');
  expect((await discard('doom', '--yes')).output).toBe('1 message discarded.\n');
});

it('shows retrying messages, and expedites those that match', async () => {
  const queue = await createQueue(pool);
  await send(pool, queue, 'mail failed');
  await pool.query(
    `select trunkline.fail_message($1, receipt_handle, 'HTTP 429', 3600) from trunkline.receive_message($1)`,
    [queue],
  );
  await send(pool, queue, 'mail due');
  await send(pool, queue, 'reminder', { delay_seconds: 900 });
  expect((await run(['queues', queue])).output).toContain(
    '1 of the messages in flight is retrying',
  );
  expect((await run(['peek', queue, '--state', 'retrying'])).output).toMatch(
    /body\n.* retrying .*HTTP 429 +mail failed\n$/,
  );
  expect(await run(['expedite', queue, '--yes'])).toMatchObject({ exitCode: 1 });
  expect(await run(['expedite', queue, '--search', 'mail', '--yes'])).toMatchObject({
    errors: '2 messages match. To be skipped: 1 already due.\n',
    output: '1 message expedited. Skipped: 1 already due.\n',
  });
  expect(await receive(pool, queue, { max_number_of_messages: 10 })).toHaveLength(2);
});

it('selects by error and age, shows the message inside an envelope, and does not ask in vain', async () => {
  const queue = await createQueue(pool);
  await pool.query(`select trunkline.create_topic('events'), trunkline.subscribe('events', $1)`, [
    queue,
  ]);
  await pool.query(`select trunkline.publish('events', '{"order": 17}')`);
  await pool.query(
    `select trunkline.record_message_error($1, receipt_handle, 'connect ECONNREFUSED') from trunkline.receive_message($1, 1, 600)`,
    [queue],
  );
  await send(pool, queue, 'other');
  const filter = ['--error', 'ECONNREFUSED', '--since', '1h'];
  expect((await run(['peek', queue, ...filter])).output).toMatch(
    /body\n.*ECONNREFUSED +\{"order": 17\}\n$/,
  );
  expect((await run(['discard', queue, '--search', 'Notification', '--yes'])).output).toMatch(
    /^(No|0) messages/,
  );
  expect((await run(['peek', queue, '--until', '1h'])).output).toBe('No messages found.\n');
  expect(await run(['discard', queue, ...filter])).toMatchObject({
    output: '1 message matches. To be skipped: 1 in flight.\n',
    exitCode: 0,
  });
});

it('refuses the dry run of a move task that could not start, and starts none', async () => {
  const dead = await createQueue(pool);
  await send(pool, dead, 'letter');
  expect((await run(['redrive', dead, '--dry-run'])).errors).toContain(
    'must be configured as a Dead Letter Queue',
  );
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
  const to = await createQueue(pool, {
    RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
  });
  expect((await run(['redrive', dead, '--dry-run', '--to', to])).output).toBe(
    '1 message matches.\n',
  );
  expect(
    (await pool.query('select from trunkline.list_message_move_tasks($1)', [dead])).rowCount,
  ).toBe(0);
});

it('leaves an audit line for each action through a server, without the search text', async () => {
  const environment = {
    DATABASE_URL: database.url,
    PORT: '0',
    TRUNKLINE_ADMIN_PORT: '0',
    LOG_LEVEL: 'info',
  };
  const server = await startServerProcess(compiled, environment);
  onTestFinished(async () => void (await server.kill('SIGTERM')));
  const call = callerOf(
    await vi.waitUntil(() => /http:[^\s"]+(?=\/console)/.exec(server.output())?.[0], 60_000),
  );
  const [queue, to] = [await createQueue(pool), await createQueue(pool)];
  await send(pool, queue, 'confidential');
  const body = { filter: { text: 'confidential' }, to, isDryRun: false };
  for (const path of [
    `${queue}/pause`,
    `${queue}/resume`,
    `${queue}/messages/redrive`,
    `${to}/messages/discard`,
  ]) {
    await call(`queues/${path}`, { body });
  }
  await expect
    .poll(server.output)
    .toMatch(/was paused.*was resumed.*"done":1.*were redriven.*were discarded/s);
  expect(server.output()).not.toContain('confidential');
});
