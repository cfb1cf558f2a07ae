import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { reasonOf } from '../../src/core/errors/refusal-reasons.ts';
import { applyQueues, migrate } from '../../src/entries/migrate/index.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

// A refusal names the value, and gives advice that its reader can follow.

const { url, pool } = useDatabase();
const trunkline = new Trunkline(pool);
const job = trunkline.defineJob('remind', { handler() {} });
const queueName = 'orders';
const message = { queueName, messageBody: 'a' };
const day = 86_400;
const inDays = (days: number): Date => new Date(Date.now() + days * day * 1_000);
const quiet = { log() {} };

const refusalOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'Accepted.',
    (error: Error) => error.message,
  );

beforeAll(async () => {
  await migrate(url, { jobs: [job], ...quiet });
  await trunkline.createQueue({ queueName, attributes: { MessageRetentionPeriod: 345_600 } });
});

it.each([
  ['unknown_queue', `send_message('missing', 'a')`],
  ['unknown_topic', `publish('missing', 'a')`],
  ['unknown_attribute', `create_queue('new', '{"Color": "red"}')`],
  ['unknown_attribute', `create_queue('new', '{"ContentBasedDeduplication": "true"}')`],
  [
    'unknown_dead_letter_queue',
    `create_queue('new', '{"RedrivePolicy": {"deadLetterTargetArn": "missing", "maxReceiveCount": 1}}')`,
  ],
  ['different_attributes', `create_queue('orders', '{"DelaySeconds": "1"}')`],
  ['untyped_message_attribute', `send_message('orders', 'a', message_attributes => '{"a": {}}')`],
  ['deduplication_without_fifo', `send_message('orders', 'a', message_deduplication_id => 'a')`],
  ['delay_beyond_retention', `send_message('orders', 'a', 864000)`],
  ['delay_beyond_any_retention', `send_message('orders', 'a', 252288000)`],
  ['delay_out_of_range', `send_message('orders', 'a', -1)`],
  ['limit_out_of_range', `set_queue_limits('orders', max_in_flight => 0)`],
  ['invalid_value', `create_queue('new', '{"DelaySeconds": "soon"}')`],
  ['invalid_value', `tag_queue('orders', '{"trunkline:finish-within": "soon"}')`],
  ['invalid_value', `receive_message('orders', 1, 43201)`],
])('names the reason %s in a field, and in a text for Prisma: %s', async (reason, call) => {
  const error = await pool.query(`select trunkline.${call}`).catch((thrown) => thrown);
  expect(reasonOf({ constraint: error.constraint, message: 'Reworded.' })).toBe(reason);
  expect(reasonOf({ message: error.message, hint: error.hint })).toBe(reason);
});

it('keeps its advice for a queue whose name resembles a setting', async () => {
  const refusal = await refusalOf(trunkline.sendMessage({ ...message, queueName: 'TRUNKLINE_A' }));
  expect(refusal).toMatch(/\nHint: There is no queue named TRUNKLINE_A .* call createQueue/);
});

it('advises a schedule for a time that no retention allows', async () => {
  const sendAt = inDays(8 * 365);
  const refusal = await refusalOf(job.send({}, { sendAt }));
  expect(refusal).toContain(`sendAt is ${sendAt.toISOString()}`);
  for (const text of [refusal, await refusalOf(job.send({}, { delaySeconds: 8 * 365 * day }))]) {
    expect(text).toContain('createSchedule({ scheduleName, queueName, messageBody, sendAt })');
    expect(text).not.toContain('setQueueAttributes');
  }
  const schedule = { scheduleName: 'later', queueName: job, messageBody: {}, sendAt };
  expect(await trunkline.createSchedule(schedule)).toEqual(sendAt);
});

it('names the retention that a delay needs', async () => {
  const own = { ...message, queueName: 'short' };
  await trunkline.createQueue({
    queueName: 'short',
    attributes: { MessageRetentionPeriod: 345_600 },
  });
  const sendAt = inDays(10);
  const refused = trunkline.sendKeyedMessage({ ...own, messageKey: 'a', sendAt });
  await expect(refused).rejects.toMatchObject({ code: 'InvalidParameterValue', sqlState: 'TQ012' });
  const refusal = await refusalOf(refused);
  expect(refusal).toContain(`sendAt is ${sendAt.toISOString()}`);
  const MessageRetentionPeriod = Number(/at least (\d+)/.exec(refusal)?.[1]);
  await trunkline.setQueueAttributes({
    queueName: 'short',
    attributes: { MessageRetentionPeriod },
  });
  await trunkline.sendMessage({ ...own, sendAt });
});

it.each([
  [
    { MessageRetentionPeriod: '90d' },
    '"90d" is not a whole number of seconds from 60 to 315360000',
  ],
  [{ MessageRetentionPeriod: 630_720_000 }, '"630720000" is not a whole number of seconds'],
  [{ VisibilityTimeout: 43_201 }, /"43201" is not .*TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS/],
  [{ MaximumMessageSize: '1MB' }, '"1MB" is not a whole number of bytes from 1024'],
  [{ FifoQueue: true, ContentBasedDeduplication: 'yes' }, '"yes" is not true or false'],
  [{ FifoQueue: true, DeduplicationScope: 'group' }, '"group" is not queue or messageGroup'],
])('names the value in the attributes %j, also in a queues file', async (given, expected) => {
  const name = 'FifoQueue' in given ? 'new.fifo' : 'new';
  const attributes = given as never;
  await expect(trunkline.createQueue({ queueName: name, attributes })).rejects.toThrow(expected);
  await expect(applyQueues(url, { queues: { [name]: { attributes } } }, quiet)).rejects.toThrow(
    expected,
  );
});

const deploy = (options: object): Promise<unknown> =>
  migrate(url, { jobs: [trunkline.defineJob('new', { handler() {}, ...options })], ...quiet });

it.each<[string, () => Promise<unknown>]>([
  ['"email.send"', () => trunkline.createQueue({ queueName: 'email.send' })],
  ['"2 weeks"', () => deploy({ finishWithin: '2 weeks' })],
  ['"Berlin" for parameter timeZone', () => deploy({ cron: '0 9 * * *', timeZone: 'Berlin' })],
  ['but is 99', () => job.send({}, { priority: 99 as never })],
  ["the string '2030-01-01'", () => job.send({}, { sendAt: '2030-01-01' as never })],
  [
    "the string 'noon'",
    () => trunkline.createSchedule({ ...message, scheduleName: 'a', sendAt: 'noon' as never }),
  ],
  ['but is 1.5', () => trunkline.setQueueLimits({ queueName, maxInFlight: 1.5 })],
  [
    "the string '10/s'",
    () => trunkline.setQueueLimits({ queueName, maxPerSecond: '10/s' as never }),
  ],
  [
    "retentionSeconds must be a number of seconds, but is the string '90d'",
    () => trunkline.setArchiveRetention({ queueName, retentionSeconds: '90d' as never }),
  ],
])('says %s', async (expected, call) => {
  await expect(call()).rejects.toThrow(expected);
});

it.each([
  ['send orders a --delay 5m', '"5m"'],
  ['send orders a --delay 864000', '`trunkline apply`'],
  ['send orders a --delay 252288000', '`trunkline schedules create`'],
  ['archive orders --retention 3mo', '"3mo"'],
  ['events --since 3mo', '"3mo"'],
  ['events --limit 0', '"0"'],
  ['limits orders --max-in-flight many', '"many"'],
  ['limits orders --max-in-flight 0', '"off" removes the limit'],
  ['schedules create a a --queue orders --send-at tomorrow', '"tomorrow"'],
  ['push orders --url http://127.0.0.1:1 --timeout 30s', '"30s"'],
  ['create email.send', '"email.send"'],
])('refuses trunkline %s with %s', async (command, expected) => {
  expect(await runCli(command.split(' '), { DATABASE_URL: url })).toMatchObject({
    errors: expect.stringContaining(expected),
    exitCode: 1,
  });
});
