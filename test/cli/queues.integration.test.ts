import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { commandsFor, runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { setReadOnly } from '../support/read-only.ts';
import { useServer } from '../support/server.ts';

/** The commands about queues and their messages. */

const database = useDatabase();
useServer(database);

const { run, runJson } = commandsFor(database);
const trunkline = new Trunkline(database.pool);

beforeAll(async () => {
  await trunkline.createQueue({ queueName: 'orders' });
  await trunkline.createQueue({ queueName: 'orders.fifo', attributes: { FifoQueue: true } });
});

it('sends a message with attributes, group and delay, and shows it without receiving it', async () => {
  const attributes = ['--attribute', 'from=shop=1', '--attribute', 'priority:Number=5'];
  const sent = await runJson(['send', 'orders', '007', ...attributes, '--group', 'tenant-1']);
  const [message] = await runJson(['peek', 'orders', '--count', '1']);
  expect(message).toMatchObject({
    messageId: sent.messageId,
    state: 'visible',
    body: '007',
    messageAttributes: {
      from: { DataType: 'String', StringValue: 'shop=1' },
      priority: { DataType: 'Number', StringValue: '5' },
    },
    messageGroupId: 'tenant-1',
    receiveCount: 0,
  });
  const text = 'two\nlines\u009b31m\n';
  await runJson(['send', 'orders', '--delay', '600'], text);
  const delayed = ['peek', 'orders', '--state', 'delayed'];
  const { output } = await run([...delayed, '--json=True']);
  expect(JSON.parse(output)).toMatchObject([{ body: text }]);
  expect(output).not.toContain('\u009b');
  expect((await run(delayed)).output).toMatch(/ {2}two lines 31m$/m);
});

it('says that a peek has stopped at its default count', async () => {
  const queueName = 'long';
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessageBatch({ queueName, entries: Array(11).fill({ messageBody: 'x' }) });
  expect((await run(['peek', queueName])).errors).toContain('Pass --count to see more.');
  expect(await runJson(['peek', queueName, '--count', '11'])).toHaveLength(11);
  await trunkline.deleteQueue({ queueName });
});

it('shows what waits in the queues', async () => {
  const sending = { queueName: 'orders.fifo', messageBody: 'x', messageGroupId: 'a' };
  await trunkline.sendMessage({ ...sending, messageDeduplicationId: '1' });
  await trunkline.sendMessage({ ...sending, messageDeduplicationId: '2' });
  await trunkline.receiveMessages({ queueName: 'orders.fifo' });
  expect(await runJson(['queues', 'orders.'])).toMatchObject([
    { queueName: 'orders.fifo', visible: 1, inFlight: 1, delayed: 0 },
  ]);
  expect((await run(['queues', 'orders.'])).output).toMatch(
    /^queue +visible +in flight .*\norders\.fifo +1 +1 +0 +\d+s .*\n$/,
  );
});

it('removes all messages only after somebody agreed', async () => {
  await trunkline.createQueue({ queueName: 'old' });
  await trunkline.sendMessage({ queueName: 'old', messageBody: 'x' });
  expect(await run(['purge', 'old'], 'y\n')).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('--yes'),
  });
  expect(await runJson(['peek', 'old'])).toHaveLength(1);
  await runJson(['purge', 'old', '--yes']);
  expect(await runJson(['peek', 'old'])).toEqual([]);
});

describe('trunkline redrive', () => {
  beforeAll(async () => {
    await trunkline.createQueue({ queueName: 'failed' });
    await trunkline.createQueue({
      queueName: 'source',
      attributes: {
        RedrivePolicy: {
          deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:failed',
          maxReceiveCount: 1,
        },
      },
    });
  });

  async function deadLetter(count: number): Promise<void> {
    for (let number = 1; number <= count; number += 1) {
      await trunkline.sendMessage({ queueName: 'source', messageBody: String(number) });
      const [message] = await trunkline.receiveMessages({ queueName: 'source' });
      const { receiptHandle = '' } = message ?? {};
      await trunkline.deadLetterMessage({ queueName: 'source', receiptHandle, reason: 'broken' });
    }
  }

  it('moves messages back and waits for the end', async () => {
    await deadLetter(3);
    expect(await runJson(['redrive', 'failed'])).toMatchObject({ status: 'COMPLETED', moved: 3 });
    expect(await runJson(['peek', 'source'])).toHaveLength(3);
    await trunkline.purgeQueue({ queueName: 'source' });
  });

  it('moves messages to another queue', async () => {
    await trunkline.createQueue({ queueName: 'inspected' });
    await trunkline.sendMessage({ queueName: 'failed', messageBody: 'from nowhere' });
    expect((await run(['redrive', 'failed'])).errors).toMatch(/Specify a destination with --to/);
    expect(await run(['redrive', 'failed', '--to', 'inspected'])).toEqual({
      output: 'Messages moved: 1.\n',
      errors: '',
      exitCode: 0,
    });
    expect(await runJson(['peek', 'inspected'])).toHaveLength(1);
  });
});

it('sends, replaces and cancels a keyed message', async () => {
  const queueName = 'keyed';
  await trunkline.createQueue({ queueName });
  const { messageId } = await trunkline.sendKeyedMessage({
    queueName,
    messageKey: '007',
    messageBody: 'old',
  });
  const options = '--key 007 --on-conflict replace --delay 900 --max-delay 0'.split(' ');
  expect(await runJson(['send', queueName, 'new', ...options])).toEqual({
    messageId,
    outcome: 'replaced',
  });
  const { rows } = await database.pool.query(
    `select body, state from trunkline.queue_messages where queue_name = 'keyed'`,
  );
  expect(rows).toEqual([{ body: 'new', state: 'visible' }]);
  const { errors } = await run(['send', queueName, 'a', '--on-conflict', 'replace']);
  expect(errors).toContain('need --key');
  expect(await runJson(['cancel', queueName, '007'])).toEqual({ canceled: true });
});

it('only reads on a standby, and says where changes go', async () => {
  await trunkline.createQueue({ queueName: 'copied' });
  await trunkline.sendMessage({ queueName: 'copied', messageBody: 'x' });
  await setReadOnly(database, true);
  onTestFinished(() => setReadOnly(database, false));
  expect(await runJson(['queues', 'copied'])).toMatchObject([{ visible: 1 }]);
  expect(await runJson(['peek', 'copied'])).toHaveLength(1);
  expect((await run(['export', 'copied'])).errors).toBe('Messages exported: 1.\n');
  expect((await run(['send', 'copied', 'x'])).errors).toMatch(/is read-only.*to the primary/);
});

it('says what a role without rights lacks', async () => {
  const url = new URL(database.url);
  url.searchParams.set('options', '-c role=trunkline_report');
  const words = ['peek', 'orders'];
  expect((await runCli(words, { DATABASE_URL: url.href })).errors).toMatch(
    /role that owns the schema.*\n.*permission denied/,
  );
});

it.each([
  [['peek', 'missing'], /The specified queue does not exist\.\nThere is no queue named missing/],
  [['peek', 'orders', '--count', '1001'], /1001/],
  [['peek', 'orders', '--count', 'many'], /^Expected a single whole number/],
  [['send', 'http://127.0.0.1/0/orders', 'x'], /Pass only the queue name: orders/],
  [['send', 'orders', 'x', '--attribute', 'colour'], /name=value/],
  [['send', 'orders', 'x', '--delay', '315360001'], /315360001/],
  [['peek', 'orders', '--search', 'a', '--search', 'b'], /^--search can be given only once/],
  [['redrive', 'orders'], /Dead Letter Queue/],
  [['purge'], /Not enough non-option arguments/],
])('explains what is wrong with %j', async (words, explanation) => {
  expect(await run(words)).toMatchObject({
    exitCode: 1,
    output: '',
    errors: expect.stringMatching(explanation),
  });
});

it('limits groups and sends with a priority', async () => {
  const queueName = 'tenants';
  await trunkline.createQueue({ queueName });
  onTestFinished(() => trunkline.deleteQueue({ queueName }));
  const limit = (value: string) => run(['limits', queueName, '--max-in-flight-per-group', value]);
  expect((await limit('1')).output).toContain('Per group:  1 in flight');
  expect((await limit('101')).errors).toContain('Must be between 1 and 100');
  const send = (body: string, ...more: string[]) =>
    run(['send', queueName, body, '--group', 'a', ...more]);
  await send('usual');
  await send('urgent', '--priority', '2');
  expect((await send('wrong', '--priority', 'high')).errors).toContain('0, 1 or 2');
  expect(await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 })).toMatchObject([
    { body: 'urgent' },
  ]);
  expect(await runJson(['queues', queueName])).toMatchObject([
    { maxInFlightPerGroup: 1, limitedBy: 'max_in_flight_per_group' },
  ]);
  expect((await limit('off')).output).toContain('Per group:  no limit');
});
