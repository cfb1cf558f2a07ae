import { setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { Pool, type PoolClient } from 'pg';
import { beforeAll, expect, it, vi } from 'vitest';
import {
  type BatchContext,
  Consumer,
  DatabaseSource,
  type Message,
  type MessageSource,
  RetryLaterError,
  Trunkline,
} from '../../../src/client/index.ts';
import { startConsumer } from '../../support/consuming.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { never, numbered, useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openQueue, send, counts, openOverHttp } = useConsumedQueues();
const proxy = useDatabaseProxy(database);

vi.setConfig({ testTimeout: 240_000 });

const seed = Number(process.env['CONSUMER_FAULTS_SEED'] ?? 1);
const groups = ['a', 'b', 'c', 'd', 'e', 'f'];
const bodies = numbered(8);

type Fault = <Result>(call: () => Promise<Result>) => Promise<Result>;

const fail = (): Promise<never> => Promise.reject(new Error('injected fault'));
const noFault: Fault = (call) => call();
const faults: Fault[] = [
  never,
  fail,
  (call) => call().then(never),
  (call) => call().then(fail),
  (call) => sleep(2_000).then(call),
];

/** Returns a function that injects every fault twice within its first 30 calls, in an order given by the seed. */
async function injector(salt: number, kinds: Fault[] = faults): Promise<Fault> {
  const all = [...kinds, ...kinds, ...Array<Fault>(20).fill(noFault)];
  const shuffled = fc.shuffledSubarray(all, { minLength: all.length });
  const [plan = []] = await fc.sample(fc.noBias(shuffled), {
    seed: seed * 1_000 + salt,
    numRuns: 1,
  });
  return (call) => (plan.shift() ?? noFault)(call);
}

async function withFaults<Source extends MessageSource>(
  source: Source,
  salt: number,
): Promise<Source> {
  const names = ['receive', 'delete', 'changeVisibility', 'deleteAllWith', 'fail', 'release'];
  for (const [index, name] of names.entries()) {
    const method: unknown = Reflect.get(source, name);
    const inject = await injector(salt + index);
    if (typeof method === 'function') {
      Reflect.set(source, name, (...values: unknown[]) =>
        inject(() => method.apply(source, values)),
      );
    }
  }
  return source;
}

beforeAll(async () => {
  await database.pool.query('create table effects (id serial, queue text, name text)');
});

const cases = ['SQL', 'HTTP', 'transactions', 'batched transactions'].flatMap((over, index) => [
  { over, type: 'standard', salt: index * 20 },
  { over, type: 'FIFO', salt: index * 20 + 10 },
]);

it.concurrent.for(cases)(
  `two consumers drain a $type queue over $over despite faults (seed ${seed})`,
  async ({ over, type, salt }, { expect, onTestFinished }) => {
    const queueName = await openQueue(type === 'FIFO' ? { FifoQueue: true } : {});
    const names = groups.flatMap((group) => bodies.map((body) => group + body));
    for (const group of groups) {
      await send(
        queueName,
        bodies.map((body) => group + body),
        type === 'FIFO' ? group : undefined,
      );
    }
    const pool = new Pool({ connectionString: database.url, max: 5 });
    const source = await withFaults(new DatabaseSource(new Trunkline(pool), queueName), salt);
    const plainSource = over === 'HTTP' ? await withFaults(openOverHttp(queueName), salt) : source;
    const inject = await injector(salt + 9);
    const options = {
      concurrency: 3,
      // A request that times out costs its connection, so shorter limits would never be met on a busy machine.
      visibilityTimeout: 4,
      heartbeatIntervalMs: 600,
      waitTimeSeconds: 1,
      requestTimeoutMs: 1_500,
      handlerTimeoutMs: 2_500,
      backoff: () => 0,
    };
    let effects: string[] = [];
    const handler = ({ body }: Message, { signal }: { signal: AbortSignal }): Promise<void> =>
      inject(async () => {
        signal.throwIfAborted();
        effects.push(body);
      });
    const transactionalHandler = ({ body }: Message, client: PoolClient): Promise<unknown> =>
      inject(() =>
        client.query('insert into effects (queue, name) values ($1, $2)', [queueName, body]),
      );
    const transactionalBatchHandler = async (
      messages: Message[],
      client: PoolClient,
      { fail: failMessage }: BatchContext,
    ): Promise<void> => {
      for (const message of messages) {
        await transactionalHandler(message, client).catch((error) => failMessage(message, error));
      }
    };
    const errors = new Set<string>();
    const consumers = numbered(2).map(() =>
      new Consumer<PoolClient>(
        over === 'transactions'
          ? { ...options, source, transactionalHandler }
          : over === 'batched transactions'
            ? { ...options, source, transactionalBatchHandler, batchSize: 3 }
            : { ...options, source: plainSource, handler },
      ).on('error', (error) => errors.add((error as Error).name)),
    );
    onTestFinished(async () => {
      await Promise.all(consumers.map((consumer) => consumer.stop({ timeoutMs: 0 })));
      await pool.end();
    });
    for (const consumer of consumers) {
      consumer.start();
    }

    await expect
      .poll(() => counts(queueName), { timeout: 200_000, interval: 500 })
      .toEqual({ visible: 0, inFlight: 0 });
    if (over.endsWith('transactions')) {
      const { rows } = await database.pool.query(
        'select name from effects where queue = $1 order by id',
        [queueName],
      );
      effects = rows.map(({ name }) => name);
      expect(effects.toSorted()).toEqual(names);
    }
    expect(new Set(effects)).toEqual(new Set(names));
    for (const group of type === 'FIFO' ? groups : []) {
      const ofGroup = effects.filter((name) => name.startsWith(group));
      expect(ofGroup).toEqual(ofGroup.toSorted());
    }
    expect(errors).toContain('TimeoutError');
  },
);

it.concurrent.for([
  { type: 'standard', salt: 100 },
  { type: 'FIFO', salt: 110 },
])(
  `buffering consumers that stall, postpone and restart use no attempt of a $type message (seed ${seed})`,
  async ({ type, salt }, { expect, onTestFinished }) => {
    const kind = type === 'FIFO' ? { FifoQueue: true } : {};
    const deadLetterQueue = await openQueue(kind);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${deadLetterQueue}`;
    const queueName = await openQueue({
      ...kind,
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 2 },
    });
    const names = numbered(1_000);
    await trunkline.sendMessageBatch({
      queueName,
      entries: names.map((messageBody, index) => ({
        messageBody,
        ...(type === 'FIFO' && {
          messageGroupId: String(index % 100),
          messageDeduplicationId: messageBody,
        }),
      })),
    });
    const mishaps = await fc.sample(fc.noBias(fc.nat(99)), {
      seed: seed * 1_000 + salt,
      numRuns: 1_000,
    });
    const handled: Message[] = [];
    const starting = [0, 5].map(async (offset) => {
      const source = new DatabaseSource(trunkline, queueName);
      // A receive whose response is lost does use an attempt, so these faults come before the call.
      const inject = await injector(salt + offset, [fail, (call) => sleep(300).then(call)]);
      const [receive, release] = [source.receive.bind(source), source.release.bind(source)];
      let releases = 0;
      source.receive = (...values) => inject(() => receive(...values));
      source.release = (...values) => (releases++ === 0 ? fail() : release(...values));
      const consumer: Consumer = new Consumer({
        source,
        concurrency: 2,
        visibilityTimeout: 600,
        async handler(message) {
          const mishap = mishaps.pop();
          if (mishap === 0) {
            await sleep(300);
          } else if (mishap === 1) {
            void consumer.stop();
            consumer.start();
          } else if (mishap === 2) {
            throw new RetryLaterError(0);
          }
          handled.push(message);
        },
      });
      consumer.on('error', () => {}).start();
      return consumer;
    });
    const consumers = await Promise.all(starting);
    onTestFinished(async () => {
      await Promise.all(consumers.map((consumer) => consumer.stop({ timeoutMs: 0 })));
    });

    await expect
      .poll(() => counts(queueName), { timeout: 200_000, interval: 500 })
      .toEqual({ visible: 0, inFlight: 0 });
    expect(handled.map(({ body }) => body).toSorted()).toEqual(names.toSorted());
    expect(handled.filter(({ receiveCount }) => receiveCount > 1)).toEqual([]);
    for (const group of numbered(100)) {
      const ofGroup = handled.filter(({ messageGroupId }) => messageGroupId === group);
      const numbers = ofGroup.map(({ body }) => Number(body));
      expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));
    }
  },
);

it('replaces pooled connections that stop responding, and lets the pool end', async () => {
  const queueName = await openQueue();
  const pool = new Pool({ connectionString: proxy.url, max: 1 });
  await pool.query('select');
  proxy.swallowPresent();
  await trunkline.sendMessage({ queueName, messageBody: 'message' });
  const { consumer, errors, history } = startConsumer({
    source: new DatabaseSource(new Trunkline(pool), queueName),
    requestTimeoutMs: 1_000,
    visibilityTimeout: 5,
    handler: async () => {},
  });
  await expect.poll(() => history).toContain('handled message');
  expect(errors[0]).toMatchObject({ name: 'TimeoutError' });
  await consumer.stop();

  await pool.query('select');
  proxy.swallowPresent();
  consumer.start();
  await consumer.stop();
  await pool.end();
});
