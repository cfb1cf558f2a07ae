import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Client, DatabaseError } from 'pg';
import { beforeAll, describe, expect, expectTypeOf, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { fromDrizzle } from '../../../src/client/database/adapters/drizzle.ts';
import {
  Consumer,
  type ConsumerOptions,
  DatabaseSource,
  type DatabaseSourceOptions,
  defineQueue,
  defineTopic,
  exponentialBackoff,
  type FailedJob,
  type JobMessage,
  type JobOptions,
  type ListedJob,
  type QueueDefinition,
  type Schedule,
  SqsSource,
  Trunkline,
  type TrunklineOptions,
  type WorkerOptions,
} from '../../../src/client/index.ts';
import {
  type optionMembers,
  type receivedMembers,
  requestMembers,
  type storedScheduleMembers,
} from '../../../src/client/option-checks/members.ts';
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

function watchWarnings(): () => unknown[] {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([text]) => text);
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

  it.each(Object.entries(requestMembers))('is refused by %s', async (method, members) => {
    const request = Object.fromEntries(members.split(', ').map((name) => [name, undefined]));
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
      'group',
      () => call('sendMessageBatch', { queueName, entries: [{ messageBody, group: 'a' }] }),
      'messageGroupId',
    ],
    [
      'id',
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
    ['base', () => exponentialBackoff({ base: 1 } as never), 'baseSeconds'],
  ])('%s is refused by a send or a constructor', async (name, attempt, advice) => {
    const before = await countMessages();
    const failed = Promise.resolve().then(attempt);
    await expect(failed).rejects.toThrow(`has no option ${name}. `);
    await expect(failed).rejects.toThrow(advice);
    expect(await countMessages()).toBe(before);
  });

  it.each<[string, () => unknown, string]>([
    ['limits', () => call('createQueue', { queueName, limits: {} }), 'setQueueLimits({'],
    ['fifo', () => call('createQueue', { queueName, fifo: true }), 'queueName, attributes, tags'],
  ])('%s is ignored by another method, with one warning', async (name, attempt, advice) => {
    const warnings = watchWarnings();
    await attempt();
    await attempt();
    expect(warnings()).toEqual([expect.stringContaining(`ignores the option ${name}. `)]);
    expect(warnings()[0]).toContain(advice);
  });

  it('causes no warning if it is undefined, part of a reused object, or added by a consumer', async () => {
    const warnings = watchWarnings();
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
    await call('updateSchedule', { ...(await trunkline.getSchedule(schedule)), cron: '0 4 * * *' });
    const consumer: Consumer = new Consumer({ source, handler: async () => void consumer.stop() });
    await consumer.run();
    expect(warnings()).toEqual([]);
  });

  it('is never one that the types allow', () => {
    type Names<Text> = Text extends `${infer Name}, ${infer Rest}`
      ? Names<Name> | Names<Rest>
      : Text extends `${infer Name}?`
        ? Name
        : Text;
    type Unlisted<Given, Text> = Given extends object ? Exclude<keyof Given, Names<Text>> : never;
    type Requests = typeof requestMembers;
    type Options = typeof optionMembers;
    expectTypeOf<Exclude<keyof Trunkline, keyof Requests>>().toEqualTypeOf<
      'transaction' | 'listTopics' | 'declareJob' | 'defineJob'
    >();
    expectTypeOf<
      | {
          [Name in keyof Requests]: Unlisted<Parameters<Trunkline[Name]>[0], Requests[Name]>;
        }[keyof Requests]
      | Unlisted<JobMessage | ListedJob | FailedJob, typeof receivedMembers>
      | Unlisted<Schedule, `${typeof storedScheduleMembers}, ${Requests['updateSchedule']}`>
      | Unlisted<ConsumerOptions, Options['Consumer']>
      | Unlisted<JobOptions, Options['defineJob']>
      | Unlisted<WorkerOptions, Options['Worker']>
      | Unlisted<TrunklineOptions, Options['Trunkline']>
      | Unlisted<DatabaseSourceOptions, Options['DatabaseSource']>
      | Unlisted<Parameters<typeof defineQueue>[1], Options['defineQueue']>
    >().toBeNever();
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
  ['sendMessage', [{ ...message, messageAttributes: new Map() }], 'Object.fromEntries'],
  ['publishBatch', [{ topicName: 'a', entries: [{ message: new Map() }] }], 'content of a Map'],
  ['createSchedule', [{ scheduleName: 'a', queueName, messageBody: new Error() }], 'an Error'],
  ['sendMessage', [{ queueName: 'absent', messageBody }], 'no queue named absent'],
  ['sendMessage', [{ queueName: 'http://localhost/0/emails', messageBody }], 'only the queue name'],
  ['sendMessage', [{ ...message, delaySeconds: 300_000 }], 'setQueueAttributes({'],
  ['sendMessage', [{ ...message, delaySeconds: '5' }], "is the string '5'"],
  ['sendMessage', [{ ...message, messageDeduplicationId: 'a' }], 'sendKeyedMessage({'],
  ['sendMessage', [{ ...message, messageAttributes: { a: undefined } }], 'Pass a string, a number'],
  ['sendMessage', [{ ...message, messageAttributes: { a: null } }], 'Pass a string, a number'],
  ['sendMessageBatch', [{ queueName, messages: [] }], `no entries. Call ${sendBatch}`],
  ['sendMessageBatch', [{ queueName, entries: ['a'] }], `got string. Call ${sendBatch}`],
  ['sendMessageBatch', [{ queueName }], `must be an array. Call ${sendBatch}`],
  ['deleteMessage', [{ queueName, messageId: 'a' }], 'deleteMessage({ queueName, receiptHandle })'],
  ['messageStatus', ['an ID'], 'messageStatus({ queueName, messageId })'],
  ['messageStatus', [{ queueName }], 'must contain the parameter MessageId'],
  ['messageStatus', [{ queueName, messageId: null }], 'must contain the parameter MessageId'],
  ['createQueue', [{ queueName: 'a.fifo' }], '"FifoQueue": true'],
  ['createQueue', [{ queueName, attributes: { maxReceiveCount: 3 } }], 'RedrivePolicy: {'],
  ['createQueue', [{ queueName, attributes: { DelaySeconds: 5 } }], 'setQueueAttributes({'],
  ['createQueue', [{ queueName: 'a', attributes: { RedrivePolicy } }], 'dead-letter queue first'],
  ['setQueueLimits', [{ queueName, maxInFlightPerGroup: 101 }], '101 for maxInFlightPerGroup'],
  ['publish', [{ topicName: 'absent', message: 'a' }], 'createTopic({ topicName })'],
  ['createSchedule', [{ ...message, scheduleName: 'a', sendAt: 1 }], 'such as new Date('],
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
      [Name in keyof typeof requestMembers]: [Refuses<Parameters<Trunkline[Name]>[0]>] extends [
        never,
      ]
        ? never
        : Name;
    }[keyof typeof requestMembers]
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
