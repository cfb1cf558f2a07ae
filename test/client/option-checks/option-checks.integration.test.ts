import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Client, DatabaseError } from 'pg';
import { beforeAll, describe, expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import { fromDrizzle } from '../../../src/client/database/adapters/drizzle.ts';
import {
  Consumer,
  DatabaseSource,
  defineQueue,
  defineTopic,
  exponentialBackoff,
  type FailedJob,
  type QueueDefinition,
  SqsSource,
  Trunkline,
} from '../../../src/client/index.ts';
import { type Method, requestOptions } from '../../../src/client/trunkline/request-options.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();
const empty = useDatabase({ isMigrated: false });
const trunkline = new Trunkline(pool);
const [queueName, messageBody] = ['emails', 'hello'];
const message = { queueName, messageBody };
const source = new DatabaseSource(trunkline, queueName);
const handler = async (): Promise<void> => {};

/** Calls a method as JavaScript can, without the compiler's checks. */
async function call(method: string, ...values: unknown[]): Promise<unknown> {
  const result = Reflect.get(trunkline, method).apply(trunkline, values);
  return await (method === 'searchMessages' ? result.next() : result);
}

function create(type: new (...values: never[]) => unknown, ...values: unknown[]): unknown {
  return Reflect.construct(type, values);
}

async function countMessages(): Promise<number> {
  return Number((await trunkline.getQueueAttributes({ queueName })).ApproximateNumberOfMessages);
}

beforeAll(() =>
  trunkline.createQueue({ queueName, attributes: { MessageRetentionPeriod: 345_600 } }),
);

describe('A connection inside a request', () => {
  const unconnected = new Client();

  it.each<[string, unknown]>([
    ['transaction', unconnected],
    ['trx', drizzle(unconnected)],
    ['tx', { $queryRawUnsafe: handler }],
    ['db', { executeSql: handler }],
  ])('is refused as %s, and nothing is sent', async (name, connection) => {
    const before = await countMessages();
    await expect(call('sendMessage', { ...message, [name]: connection })).rejects.toThrow(
      new RegExp(`member ${name}.*sendMessage\\({ queueName, messageBody }, transaction\\)`),
    );
    const entries = [{ messageBody, [name]: connection }];
    await expect(call('sendMessageBatch', { queueName, entries })).rejects.toThrow(name);
    expect(await countMessages()).toBe(before);
  });

  it.each(Object.entries(requestOptions))('is refused by %s', async (method, members) => {
    const request = Object.fromEntries(Object.keys(members).map((name) => [name, undefined]));
    await expect(call(method, { client: unconnected, ...request })).rejects.toThrow(
      `second argument: ${method}(`,
    );
  });

  it('is accepted if the transaction is also the second argument', async () => {
    const before = await countMessages();
    await trunkline.transaction((client) => call('sendMessage', { ...message, client }, client));
    expect(await countMessages()).toBe(before + 1);
  });
});

describe('An unknown option', () => {
  const schedule = { ...message, scheduleName: 'nightly', cron: '0 3 * * *' };

  it.each<[string, () => unknown, string]>([
    ['delay', () => call('sendMessage', { ...message, delay: 5 }), 'Did you mean delaySeconds?'],
    ['attempts', () => call('sendMessage', { ...message, attempts: 3 }), 'maxReceiveCount'],
    ['jobId', () => call('sendMessage', { ...message, jobId: 'a' }), 'sendKeyedMessage({'],
    ['startAfter', () => call('sendMessage', { ...message, startAfter: 5 }), 'sendAt'],
    [
      'entries[0].group',
      () => call('sendMessageBatch', { queueName, entries: [{ messageBody, group: 'a' }] }),
      'messageGroupId',
    ],
    [
      'entries[0].id',
      () => call('sendMessageBatch', { queueName, entries: [{ messageBody, id: '1' }] }),
      'It takes messageBody',
    ],
    ['name', () => call('sendMessage', { ...message, name: 'welcome' }), 'It takes queueName'],
    [
      'retryLimit',
      () => defineQueue(queueName, { schema: z.string(), retryLimit: 3 } as never),
      'maxReceiveCount',
    ],
    ['DelaySeconds', () => call('sendMessage', { ...message, DelaySeconds: 5 }), 'delaySeconds?'],
    ['delay', () => call('sendMessage', { ...message, receiveCount: 1, delay: 5 }), 'delaySeconds'],
    [
      'priority',
      () => call('sendMessageBatch', { queueName, entries: [], priority: 1 }),
      'entries',
    ],
    ['ttl', () => call('sendKeyedMessage', { ...message, messageKey: 'a', ttl: 1 }), 'It takes'],
    [
      'exchange',
      () => call('publish', { topicName: 'a', message: 'a', exchange: 'a' }),
      'It takes',
    ],
    ['tz', () => call('updateSchedule', { ...schedule, tz: 'UTC' }), 'timeZone'],
    ['tz', () => call('createSchedule', { ...schedule, tz: 'UTC' }), 'timeZone'],
    ['schema', () => create(Trunkline, pool, { schema: 'jobs' }), 'It takes maximumPauseMs'],
    ['timeout', () => create(Consumer, { source, handler, timeout: 1 }), 'handlerTimeoutMs'],
    [
      'concurrency',
      () => create(DatabaseSource, trunkline, queueName, { concurrency: 5 }),
      'new Consumer({',
    ],
    ['limits', () => call('createQueue', { queueName, limits: {} }), 'setQueueLimits({'],
    [
      'messageGroupId',
      () => call('purgeQueue', { queueName, messageGroupId: 'a' }),
      'It takes queueName.',
    ],
    [
      'filterPolicy',
      () => call('subscribe', { topicName: 'a', queueName, filterPolicy: {} }),
      'attributes',
    ],
    ['text', () => call('searchMessages', { queueName, text: 'a' }), 'filter'],
    [
      'filter.tenant',
      () => call('searchMessages', { queueName, filter: { tenant: 'a' } }),
      'group',
    ],
    ['reason', () => call('failMessage', { queueName, receiptHandle: 'a', reason: 'a' }), 'error'],
    ['dryrun', () => applyQueues(empty.url, {}, { dryrun: true } as never), 'Did you mean dryRun?'],
    ['base', () => exponentialBackoff({ base: 1 } as never), 'baseSeconds'],
  ])('%s is refused with advice', async (name, attempt, advice) => {
    const before = await countMessages();
    const failed = Promise.resolve().then(attempt);
    await expect(failed).rejects.toThrow(`has no option ${name}. `);
    await expect(failed).rejects.toThrow(advice);
    expect(await countMessages()).toBe(before);
  });

  it('is accepted if it is undefined, part of a spread, or added by a consumer', async () => {
    await call('sendMessage', { ...message, notSet: undefined });
    const [received] = await trunkline.receiveMessages({ queueName });
    await call('releaseMessage', { ...received, queueName });
    await call('sendMessage', { ...received, ...message });
    const failed: FailedJob = {
      messageId: 'a',
      messageGroupId: 'a',
      body: '1',
      value: 1,
      error: 'No.',
    };
    await call('sendMessage', { ...failed, ...message });
    await call('sendMessage', {
      ...((await call('searchMessages', { queueName })) as { value: object }).value,
      ...message,
    });
    await trunkline.createSchedule(schedule);
    const stored = await trunkline.getSchedule({ scheduleName: 'nightly' });
    await call('updateSchedule', { ...stored, cron: '0 4 * * *' });
    const consumer: Consumer = new Consumer({ source, handler: async () => void consumer.stop() });
    await consumer.run();
    expect(await trunkline.deleteSchedule({ ...stored, scheduleName: 'nightly' })).toBe(true);
  });
});

const send = 'sendMessage({ queueName, messageBody })';
const sendBatch = 'sendMessageBatch({ queueName, entries: [{ messageBody }] })';
const RedrivePolicy = { deadLetterTargetArn: 'absent', maxReceiveCount: 3 };

it.each<[string, unknown[], string]>([
  ['sendMessage', [queueName, { to: 'a' }], `got string. Call ${send}`],
  ['sendMessage', [{ queueName, body: 'a' }], `no messageBody. Call ${send}`],
  ['sendMessage', [{ QueueUrl: 'a', MessageBody: 'a' }], `no queueName. Call ${send}`],
  ['sendMessage', [message, { delaySeconds: 5 }], 'options go in the first'],
  ['sendMessage', [{ queueName, messageBody: Promise.resolve('a') }], 'messageBody: await'],
  ['sendMessage', [{ queueName, messageBody: { ids: new Set() } }], 'ids: JSON leaves out'],
  ['sendMessage', [{ ...message, messageAttributes: new Map() }], 'an object, but is a Map'],
  ['publishBatch', [{ topicName: 'a', entries: [{ message: new Map() }] }], 'content of a Map'],
  ['createSchedule', [{ scheduleName: 'a', queueName, messageBody: new Error() }], 'an Error'],
  ['sendMessage', [{ queueName: 'absent', messageBody }], 'no queue named absent'],
  ['sendMessage', [{ queueName: 'http://localhost/0/emails', messageBody }], 'only the queue name'],
  ['sendMessage', [{ ...message, delaySeconds: 300_000 }], 'setQueueAttributes({'],
  ['sendMessage', [{ ...message, delaySeconds: '5' }], "is the string '5'"],
  ['sendMessage', [{ ...message, messageDeduplicationId: 'a' }], 'sendKeyedMessage({'],
  ['sendMessage', [{ ...message, messageAttributes: { a: undefined } }], 'Pass a string, a number'],
  ['sendMessage', [{ ...message, messageAttributes: { a: null } }], 'a must be a string, a number'],
  ['sendMessageBatch', [{ queueName, messages: [] }], `no entries. Call ${sendBatch}`],
  ['sendMessageBatch', [{ queueName, entries: ['a'] }], 'entries[0] must be an object'],
  ['sendMessageBatch', [{ queueName }], 'entries must be an array'],
  ['deleteMessage', [{ queueName, messageId: 'a' }], 'deleteMessage({ queueName, receiptHandle })'],
  ['messageStatus', ['an ID'], 'messageStatus({ queueName, messageId })'],
  ['messageStatus', [{ queueName }], 'messageId must be a string'],
  ['messageStatus', [{ queueName, messageId: null }], 'messageId must be a string'],
  ['createQueue', [{ queueName: 'a.fifo' }], '"FifoQueue": true'],
  ['createQueue', [{ queueName, attributes: { maxReceiveCount: 3 } }], 'RedrivePolicy: {'],
  ['createQueue', [{ queueName, attributes: { DelaySeconds: 5 } }], 'setQueueAttributes({'],
  ['createQueue', [{ queueName: 'a', attributes: { RedrivePolicy } }], 'dead-letter queue first'],
  ['setQueueLimits', [{ queueName, maxInFlightPerGroup: 101 }], '101 for maxInFlightPerGroup'],
  ['publish', [{ topicName: 'absent', message: 'a' }], 'createTopic({ topicName })'],
  ['createSchedule', [{ ...message, scheduleName: 'a', sendAt: 1 }], 'must be a valid Date'],
  ['transaction', [{}], 'transaction takes a function'],
])('shows the right call for %s with %j', async (method, values, advice) => {
  await expect(call(method, ...values)).rejects.toThrow(advice);
});

it.each<[string, () => unknown]>([
  ['new Trunkline(new pg.Pool(', () => create(Trunkline, 'postgresql://localhost/app')],
  ['source: new DatabaseSource(', () => create(Consumer, { queueName, handler })],
  ['source: new DatabaseSource(', () => create(Consumer, { source: trunkline, handler })],
  ['new DatabaseSource(new Trunkline(pool)', () => create(DatabaseSource, pool, queueName)],
  ['new SqsSource(new SQS(), queueUrl)', () => create(SqsSource, 'http://localhost/0/emails')],
  ["['SIGTERM', 'SIGINT']", () => create(Consumer, { source, handler, stopOnSignals: 'SIGTERM' })],
  ['43200 seconds', () => new Consumer({ source, handler, visibilityTimeout: 60_000 })],
])('shows %s for a wrong argument of a constructor', (advice, attempt) => {
  expect(attempt).toThrow(advice);
});

it("says how to install the schema, in the driver's own error", async () => {
  const error = await new Trunkline(empty.pool).sendMessage(message).catch((thrown) => thrown);
  expect(error).toBeInstanceOf(DatabaseError);
  const advice = expect.stringMatching(/not installed.*migrate\(databaseUrl\)/);
  expect([error.code, error.message, error.stack]).toEqual(['3F000', advice, advice]);
});

it('adds that advice to the cause of an ORM, which is what a worker prints', async () => {
  const onDrizzle = new Trunkline(fromDrizzle(drizzle(empty.pool), sql));
  const error = await onDrizzle.sendMessage(message).catch((thrown) => thrown);
  expect(error.cause.message).toMatch(/not installed.*migrate/);
});

it('says to migrate before applying queues', async () => {
  await expect(applyQueues(empty.url, { queues: {} })).rejects.toThrow('call migrate()');
});

it('has types that allow a definition as every queueName', () => {
  type Refuses<Request> = Request extends { queueName: infer Queue }
    ? QueueDefinition extends Queue
      ? never
      : true
    : never;
  expectTypeOf<
    {
      [Name in Method]: [Refuses<Parameters<Trunkline[Name]>[0]>] extends [never] ? never : Name;
    }[Method]
  >().toBeNever();
});

it('takes a definition wherever it takes a name', async () => {
  const schema = z.object({ id: z.number() });
  const [queue, topic] = [defineQueue('typed', { schema }), defineTopic('typed', { schema })];
  const named = { queueName: queue };
  expect(await trunkline.createQueue(named)).toBe(true);
  await trunkline.setQueueLimits({ ...named, maxInFlight: 5 });
  await trunkline.createTopic({ topicName: topic });
  await trunkline.subscribe({ ...named, topicName: topic });
  const { messageId } = await trunkline.sendMessage({ ...named, messageBody: { id: 1 } });
  expect((await trunkline.searchMessages(named).next()).value).toMatchObject({ messageId });
  await trunkline.redriveMessages({ queueName, messageIds: [], destinationQueueName: queue });
  const [received] = await trunkline.receiveMessages(named);
  expect(await trunkline.messageStatus({ ...named, messageId })).toMatchObject({
    state: 'in_flight',
  });
  await trunkline.deleteMessage({ ...named, receiptHandle: received?.receiptHandle ?? '' });
  await trunkline.deleteQueue(named);
  expect(await trunkline.listQueues({ queueNamePrefix: 'typed' })).toEqual([]);
});
