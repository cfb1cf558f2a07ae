import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { jobHarness } from '../client/jobs/job-harness.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue, receiveOne } from '../support/sql-api-calls.ts';

/** What a message keeps and loses on its way through `export` and `import`. */

const database = useDatabase();
const { pool } = database;
const { run, runJson, runText } = commandsFor(database);
const trunkline = new Trunkline(pool);
const jobs = jobHarness(database);

const exportOf = async (queue: string): Promise<string> => (await run(['export', queue])).output;
const lines = (...messages: object[]): string =>
  messages.map((message) => `${JSON.stringify(message)}\n`).join('');

async function rowsOf(queue: string) {
  const { rows } = await pool.query(
    `select body, message_key as key, visible_at as due
    from trunkline.messages
    where queue_id = (select id from trunkline.queues where name = $1)
    order by id`,
    [queue],
  );
  return rows;
}

it('keeps the key and the due time', async () => {
  const [from, to] = [await createQueue(pool), await createQueue(pool)];
  await runJson(['send', from, 'remind', '--key', 'booking-7', '--delay', '3600']);
  // The delay in an older file is longer than the time that remains.
  const file = lines({ ...JSON.parse(await exportOf(from)), DelaySeconds: 7200 });
  expect(await runJson(['import', to], file)).toEqual({ sent: 1 });
  const [[before], [after]] = [await rowsOf(from), await rowsOf(to)];
  expect(after.due - before.due).toBeGreaterThanOrEqual(0);
  expect(after.due - before.due).toBeLessThan(60_000);
  expect(await runJson(['cancel', to, 'booking-7'])).toEqual({ canceled: true });
});

it('makes a message visible at once if its time has passed', async () => {
  const queue = await createQueue(pool);
  const late = { MessageBody: 'late', DelaySeconds: 600, SendAt: '2020-01-01T00:00:00+01:00' };
  await runJson(['import', queue], lines(late));
  expect(await receiveOne(pool, queue)).toMatchObject({ body: 'late' });
});

it('skips and counts a message whose key is waiting', async () => {
  const queue = await createQueue(pool);
  await runJson(['send', queue, 'newer', '--key', 'a', '--delay', '600']);
  const [waiting] = await rowsOf(queue);
  const input = lines(
    { MessageBody: 'plain' },
    { MessageBody: 'older', MessageKey: 'a' },
    { MessageBody: 'other', MessageKey: 'b' },
  );
  expect(await runText(['import', queue], { input })).toMatch(
    /^Messages sent: 2\.\nSkipped: 1, starting with line 2\./,
  );
  expect(await rowsOf(queue)).toMatchObject([
    { body: 'plain' },
    waiting,
    { body: 'other', key: 'b' },
  ]);
  expect(await runJson(['import', queue], input)).toEqual({ sent: 1, skipped: 2 });
});

it('leaves a key to the successor of a message in flight', async () => {
  const [from, to] = [await createQueue(pool), await createQueue(pool)];
  await runJson(['send', from, 'running', '--key', 'a']);
  await receiveOne(pool, from);
  await runJson(['send', from, 'waiting', '--key', 'a']);
  expect(await runJson(['import', to], await exportOf(from))).toEqual({ sent: 2 });
  expect(await rowsOf(to)).toMatchObject([
    { body: 'running', key: null },
    { body: 'waiting', key: 'a' },
  ]);
});

it('imports every dead letter of a key', async () => {
  const [from, to] = [await jobs.deploy({}), await jobs.deploy({})];
  for (const value of ['older', 'newer']) {
    await from.send(value, { key: 'a' });
    await pool.query(
      `select trunkline.dead_letter_message($1, receipt_handle, 'Failed') from trunkline.receive_message($1)`,
      [from.name],
    );
  }
  expect(await runJson(['import', to.name], await exportOf('failed-jobs'))).toEqual({ sent: 2 });
  expect(await rowsOf(to.name)).toMatchObject([
    { body: '"older"', key: 'a' },
    { body: '"newer"', key: null },
  ]);
});

it('says that a FIFO queue takes no due time', async () => {
  await runJson(['create', 'due.fifo']);
  const input = lines({ MessageBody: 'a', MessageGroupId: 'g', SendAt: '2030-01-31T09:30:00Z' });
  expect(await runText(['import', 'due.fifo'], { input, exitCode: 1 })).toMatch(
    /^Line 1 has a SendAt, but a FIFO queue cannot delay a single message\.\n/,
  );
});

it('imports dead letters without their reason, which is an eleventh attribute', async () => {
  const dead = await createQueue(pool);
  const queueName = 'stock';
  const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount: 1 };
  await trunkline.createQueue({ queueName, attributes: { RedrivePolicy } });
  const messageAttributes = Object.fromEntries(
    Array.from({ length: 10 }, (_, n) => [`h${n}`, { dataType: 'String', stringValue: 'v' }]),
  );
  await trunkline.sendMessage({ queueName, messageBody: 'plain' });
  await trunkline.sendMessage({ queueName, messageBody: 'full', messageAttributes });
  await pool.query(
    `select trunkline.dead_letter_message($1, receipt_handle, 'No stock') from trunkline.receive_message($1, 2)`,
    [queueName],
  );
  const file = await exportOf(dead);
  expect(file).toContain('No stock');
  expect(await runJson(['import', queueName], file)).toEqual({ sent: 2 });
  const imported = await runJson(['peek', queueName]);
  expect(JSON.stringify(imported)).not.toContain('No stock');
  expect(Object.keys(imported[1].messageAttributes)).toEqual(Object.keys(messageAttributes));
});

it('keeps the key of a job, and does not replace one that waits for a retry', async () => {
  const [from, to] = [await jobs.deploy({}), await jobs.deploy({})];
  await from.send('older', { key: 'a', delaySeconds: 600 });
  await from.send('other', { key: 'b', delaySeconds: 600 });
  await to.send('newer', { key: 'a' });
  await pool.query(
    `select trunkline.fail_message($1, receipt_handle, 'Failed', 600) from trunkline.receive_message($1)`,
    [to.name],
  );
  const file = await exportOf(from.name);
  expect(await runJson(['import', to.name], file)).toEqual({ sent: 1, skipped: 1 });
  await to.send('replaced', { key: 'b' });
  expect(await rowsOf(to.name)).toMatchObject([{ body: '"newer"' }, { body: '"replaced"' }]);
});

it('counts the duplicates that a FIFO queue drops', async () => {
  await runJson(['create', 'fix.fifo']);
  const line = (id: string) => ({
    MessageBody: id,
    MessageGroupId: 'g',
    MessageDeduplicationId: id,
  });
  const words = ['import', 'fix.fifo'];
  expect(await runJson(words, lines(line('a'), line('b'), line('a')))).toEqual({
    sent: 2,
    duplicates: 1,
  });
  expect(await runText(words, { input: lines(line('c'), line('b'), line('a')) })).toMatch(
    /^Messages sent: 1\.\nDropped as duplicates: 2, starting with line 2\./,
  );
  expect(await rowsOf('fix.fifo')).toHaveLength(3);
});

it.each([
  [{ SendAt: '2030-01-31 09:30' }, '"SendAt" must be a time with a time zone'],
  [{ MessageKey: '' }, 'MessageKey'],
  [{ MessageKey: 'a', MessageDeduplicationId: 'a' }, 'cannot have both'],
  [{ MessageAttributes: { a: { DataType: 'Binary', BinaryValue: 'hello' } } }, 'must be base64'],
])('refuses %j, and sends nothing of its batch', async (fields, error) => {
  const queue = await createQueue(pool);
  const input = lines({ MessageBody: 'a', MessageKey: 'first' }, { MessageBody: 'b', ...fields });
  const errors = await runText(['import', queue], { input, exitCode: 1 });
  expect(errors).toMatch(/^Line 2 /);
  expect(errors).toContain(error);
  expect(await rowsOf(queue)).toEqual([]);
});

it('refuses a binary --attribute that is not base64', async () => {
  const queue = await createQueue(pool);
  const words = ['send', queue, 'a', '--attribute'];
  expect(await runText([...words, 'b:Binary=not base64!'], { exitCode: 1 })).toContain(
    'not valid base64',
  );
  expect(await rowsOf(queue)).toEqual([]);
  await runJson([...words, 'b:Binary=AP8=']);
});
