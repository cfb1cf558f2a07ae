import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool, type PoolClient } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { Prefetch } from '../../../../src/client/consumer/receiving/prefetch.ts';
import {
  DatabaseSource,
  defineQueue,
  type Message,
  RetryLaterError,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, ...queues } = useConsumedQueues();
const { openQueue, openWithAttempts, send, sendToGroups, interruptTwice, counts, untilEmpty } =
  queues;

const sourceOf = (queueName: string) => new DatabaseSource(trunkline, queueName);
const bodiesOf = (given: Message | Message[]) => [given].flat().map(({ body }) => body);

/** Does to the consumer's clock what blocking the event loop would, without delaying other tests. */
function skipAhead(durationMs: number): void {
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + durationMs);
  onTestFinished(() => clock.mockRestore());
}

async function expedite(queueName: string): Promise<void> {
  await database.pool.query(
    'select trunkline.expedite_messages($1, array_agg(message_id)) from trunkline.queue_messages where queue_name = $1',
    [queueName],
  );
}

/** Opens a queue with a retry that is down to its last attempt, and a message that was interrupted twice. */
async function openAfterCrash(): Promise<string> {
  const queueName = await openWithAttempts(4);
  await send(queueName, ['last']);
  for (const retryInSeconds of [0, 0, 600]) {
    const [{ receiptHandle }] = (await trunkline.receiveMessages({ queueName })) as [Message];
    await trunkline.failMessage({ queueName, receiptHandle, error: 'no', retryInSeconds });
  }
  await send(queueName, ['suspect']);
  await interruptTwice(queueName);
  return queueName;
}

function openPool(max: number): Trunkline<Pool> {
  const pool = new Pool({ connectionString: database.url, max });
  onTestFinished(() => pool.end());
  return new Trunkline(pool);
}

describe('After a handler has blocked the process past the visibility timeout', () => {
  const kinds = ['handler', 'transactionalHandler', 'batchHandler', 'transactionalBatchHandler'];

  it.each([false, true].flatMap((isTyped) => kinds.map((kind) => ({ kind, isTyped }))))(
    'no $kind starts on a message that was received with it (typed: $isTyped)',
    async ({ kind, isTyped }) => {
      const queueName = await openQueue({ FifoQueue: true });
      await sendToGroups(queueName, ['1', '2'], 2);
      const source = sourceOf(queueName);
      const receive = source.receive.bind(source);
      const held: Message[] = [];
      // Both messages arrive in one turn of the event loop, even for batches of one.
      const first = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 2 });
      held.push(...first);
      source.receive = async (...values) => (held.length > 0 ? held.splice(0) : receive(...values));
      const started: string[] = [];
      const handle = async (given: Message | Message[]) => {
        if (started.push(...[given].flat().map(({ receiptHandle }) => receiptHandle)) === 1) {
          skipAhead(60_000);
        }
      };
      const definition = defineQueue(queueName, { schema: z.number() });
      const typed = kind.includes('atch')
        ? definition.batchHandler(handle)
        : definition.handler(handle);
      const { history } = startConsumer({
        source,
        ...(kind.includes('atch') && { batchSize: 1 }),
        [kind]: isTyped ? typed : handle,
      } as never);
      await expect.poll(() => history.filter((entry) => entry.startsWith('stale'))).not.toEqual([]);
      expect(first.filter(({ receiptHandle }) => started.includes(receiptHandle))).toHaveLength(1);
      expect(history.filter((entry) => entry.startsWith('failed'))).toEqual([]);
    },
  );
});

describe('A handler that outlasts the visibility timeout', () => {
  it('uses an attempt of every message in its batch, and its error is reported', async () => {
    const queueName = await openWithAttempts(5);
    await send(queueName, ['1', '2']);
    const print = vi.spyOn(console, 'error').mockImplementation(() => {});
    onTestFinished(() => print.mockRestore());
    const { consumer, saw } = startConsumer({
      source: sourceOf(queueName),
      async transactionalBatchHandler() {
        skipAhead(60_000);
        throw new Error('too slow');
      },
    });
    await Promise.all([saw('stale 1'), saw('stale 2')]);
    await consumer.stop({ timeoutMs: 60_000 });
    expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 2 });
    expect(print.mock.calls.join()).toContain('too slow');
  });

  it.each(queues.sources)('holds up no other FIFO group over $name', async ({ open }) => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['a1', 'a2'], 'a');
    const finish = gate();
    onTestFinished(finish.open);
    const calls: string[][] = [];
    const { consumer, saw } = startConsumer({
      source: open(queueName),
      batchSize: 2,
      requestTimeoutMs: 600_000,
      async batchHandler(messages) {
        if (calls.push(bodiesOf(messages)) === 1) {
          const entries = messages.map(({ receiptHandle }) => ({
            receiptHandle,
            visibilityTimeout: 0,
          }));
          await trunkline.changeMessageVisibilityBatch({ queueName, entries });
          await finish.opened;
        }
      },
    });
    let receives = 0;
    consumer.on('received', () => (receives += 1));
    await expect.poll(() => receives).toBeGreaterThan(1);
    await send(queueName, ['b1'], 'b');
    await saw('deleted b1');
    expect(calls).toEqual([['a1', 'a2'], ['b1']]);
    finish.open();
    await saw('deleted a2');
  });
});

it("handles messages although every receive waits longer for an ORM's pool than they are hidden", async () => {
  const queueName = await openQueue();
  await send(queueName, ['1']);
  const now = performance.now.bind(performance);
  let waitedMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + waitedMs);
  onTestFinished(() => clock.mockRestore());
  const busy = {
    query(text: string, values: unknown[]) {
      waitedMs += text.includes('_receive_messages_for_consumer') ? 35_000 : 0;
      return database.pool.query(text, values);
    },
  };
  const { consumer, history } = startConsumer({
    source: new DatabaseSource(new Trunkline(busy), queueName),
    concurrency: 1,
    handler: async () => {},
  });
  await expect.poll(() => history).toContain('handled 1');
  await consumer.stop();
});

it('does not gather a batch again that was lost while it gathered', async () => {
  const queueName = await openQueue();
  await send(queueName, ['1']);
  const source = sourceOf(queueName);
  source.changeVisibility = () => Promise.reject(new Error('The pool is busy.'));
  const { history } = startConsumer({
    source,
    visibilityTimeout: 1,
    batchWaitMs: 1_100,
    batchHandler: async () => {},
  });
  await expect.poll(() => history).toContain('deleted 1');
});

it('starts no handler behind a validator that has outlasted a stop', async () => {
  const queueName = await openQueue();
  await send(queueName, ['1']);
  const [validating, validated] = [gate(), gate()];
  const schema = z.number().refine(async () => {
    validating.open();
    await validated.opened;
    return true;
  });
  const handle = vi.fn();
  const typed = defineQueue(queueName, { schema }).handler(handle);
  let call: Promise<unknown> | undefined;
  const { consumer } = startConsumer({
    source: sourceOf(queueName),
    handler: (...values) => (call = typed(...values)),
  });
  await validating.opened;
  await consumer.stop();
  validated.open();
  await expect(call).rejects.toThrow('not started');
  expect(handle).not.toHaveBeenCalled();
});

it('takes a last attempt during a long poll that began beside a message from a crash', async () => {
  const queueName = await openAfterCrash();
  const { history, saw } = startConsumer({
    source: sourceOf(queueName),
    waitTimeSeconds: 20,
    handler: () => sleep(200),
  });
  await saw('deleted suspect');
  await expedite(queueName);
  // The long poll would last longer.
  await expect.poll(() => history, { timeout: 15_000 }).toContain('deleted last');
});

describe('A last attempt after two crashes', () => {
  /** Longer than the consumer's pause between two receives that find a last attempt. */
  const slowMs = 1_500;

  /** Leaves a message with two receives that are never answered. Returns what ends its visibility timeout. */
  async function crashOn(queueName: string, body: string): Promise<() => Promise<unknown>> {
    await send(queueName, [body]);
    await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
    const [{ receiptHandle }] = (await trunkline.receiveMessages({ queueName })) as [Message];
    return () =>
      trunkline.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 });
  }

  function recordSteps(
    queueName: string,
    work: Record<string, () => Promise<unknown>>,
    steps: string[] = [],
  ): string[] {
    startConsumer({
      source: sourceOf(queueName),
      visibilityTimeout: 3_600,
      async handler({ body }) {
        steps.push(`start ${body}`);
        await work[body]?.();
        steps.push(`end ${body}`);
      },
    });
    return steps;
  }

  const inTurn = (...bodies: string[]) =>
    bodies.flatMap((body) => [`start ${body}`, `end ${body}`]);

  it('does not start beside a message that came back', async () => {
    const queueName = await openAfterCrash();
    const steps = recordSteps(queueName, {
      suspect: () => expedite(queueName).then(() => sleep(slowMs)),
    });
    await untilEmpty(queueName);
    expect(steps).toEqual(inTurn('suspect', 'last'));
  });

  it('waits for the running handlers, and then runs alone', async () => {
    const queueName = await openWithAttempts(3);
    const bringBack = await crashOn(queueName, 'last');
    await send(queueName, ['earlier']);
    const steps = recordSteps(queueName, {
      earlier: () => bringBack().then(() => sleep(slowMs)),
      last: () => send(queueName, ['later']).then(() => sleep(slowMs)),
    });
    await untilEmpty(queueName);
    expect(steps).toEqual(inTurn('earlier', 'last', 'later'));
  });

  it('runs alone for no more than five minutes', async () => {
    const queueName = await openWithAttempts(3);
    await (await crashOn(queueName, 'last'))();
    await send(queueName, ['later']);
    const finish = gate();
    const steps = recordSteps(queueName, { last: () => finish.opened });
    await expect.poll(() => steps).toEqual(['start last']);
    skipAhead(300_000);
    await expect.poll(() => steps).toContain('end later');
    finish.open();
  });

  it('runs apart from the handlers of other consumers on its pool', async () => {
    const [queueName, other] = [await openWithAttempts(3), await openWithAttempts(3)];
    const bringBack = await crashOn(queueName, 'last');
    await send(other, ['earlier']);
    const steps = recordSteps(queueName, {
      last: () => send(other, ['later']).then(() => sleep(slowMs)),
    });
    recordSteps(other, { earlier: () => bringBack().then(() => sleep(slowMs)) }, steps);
    await untilEmpty(queueName);
    await untilEmpty(other);
    expect(steps).toEqual(inTurn('earlier', 'last', 'later'));
  });

  it('takes turns with one that another consumer finds at the same moment', async () => {
    const queueNames = [await openWithAttempts(3), await openWithAttempts(3)];
    for (const queueName of queueNames) {
      await (await crashOn(queueName, 'last'))();
    }
    const steps: string[] = [];
    for (const queueName of queueNames) {
      recordSteps(queueName, { last: () => sleep(300) }, steps);
    }
    await Promise.all(queueNames.map((queueName) => untilEmpty(queueName)));
    expect(steps).toEqual(inTurn('last', 'last'));
  });

  it('can wait for a message of another consumer, which resumes after five minutes', async () => {
    const [queueName, other] = [await openWithAttempts(3), await openWithAttempts(3)];
    await (await crashOn(queueName, 'last'))();
    const handled = gate();
    const steps = recordSteps(queueName, { last: () => handled.opened });
    await expect.poll(() => steps).toEqual(['start last']);
    await send(other, ['awaited']);
    recordSteps(other, { awaited: async () => handled.open() }, steps);
    await sleep(300);
    expect(steps).toEqual(['start last']);
    skipAhead(300_000);
    await expect.poll(() => steps).toContain('end last');
  });

  it('holds up no consumer once it has been canceled', async () => {
    const queueName = await openWithAttempts(3);
    const bringBack = await crashOn(queueName, 'last');
    await send(queueName, ['earlier']);
    const finish = gate();
    const { consumer, history, saw } = startConsumer({
      source: sourceOf(queueName),
      heartbeatIntervalMs: 100,
      handler: async ({ body }) => body === 'earlier' && (await finish.opened),
    });
    await once(consumer, 'received');
    const [[[{ messageId }]]] = await Promise.all([once(consumer, 'received'), bringBack()]);
    await send(queueName, ['later']);
    await trunkline.cancelMessages({ queueName, messageIds: [messageId] });
    await saw('deleted later');
    expect(history).not.toContain('handled last');
    finish.open();
  });

  it('is not starved by urgent messages', async () => {
    const queueName = await openWithAttempts(3);
    const bringBack = await crashOn(queueName, 'last');
    await send(queueName, ['earlier']);
    await bringBack();
    const steps = recordSteps(queueName, {
      async earlier() {
        await expect.poll(() => counts(queueName)).toMatchObject({ inFlight: 2 });
        await trunkline.sendMessage({ queueName, messageBody: 'urgent', priority: 2 });
      },
    });
    await untilEmpty(queueName);
    expect(steps).toEqual(inTurn('earlier', 'last', 'urgent'));
  });
});

describe('A transactional consumer that has no connection', () => {
  const consumeFrom = (pool: Pool, queueName: string) =>
    startConsumer({
      source: new DatabaseSource(new Trunkline(pool), queueName),
      transactionalHandler: async () => {},
    });

  it('receives nothing while the application fills the pool, and can stop meanwhile', async () => {
    const queueName = await openWithAttempts(1);
    await send(queueName, ['last attempt']);
    const pool = new Pool({ connectionString: database.url, max: 1 });
    onTestFinished(() => pool.end());
    const held = await pool.connect();
    onTestFinished(() => held.release());
    const { consumer, history } = consumeFrom(pool, queueName);
    await expect.poll(() => consumer.lastReceiveAt).toBeDefined();
    await sleep(400);
    expect(await counts(queueName)).toEqual({ visible: 1, inFlight: 0 });
    await consumer.stop({ timeoutMs: 600_000 });
    expect(history).toEqual([]);
  });

  it('does not count the wait for a connection as time for which a message was hidden', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1']);
    const pool = new Pool({ connectionString: database.url, max: 1 });
    onTestFinished(() => pool.end());
    const held = await pool.connect();
    const { consumer, history, saw } = consumeFrom(pool, queueName);
    await expect.poll(() => consumer.lastReceiveAt).toBeDefined();
    await sleep(50);
    skipAhead(60_000);
    held.release();
    await saw('deleted 1');
    expect(history).not.toContain('stale 1');
  });

  it('gives a message back if the application fills the pool just after the receive', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1']);
    const pool = new Pool({ connectionString: database.url, max: 1 });
    onTestFinished(() => pool.end());
    const { consumer, saw } = consumeFrom(pool, queueName);
    const held = await new Promise<PoolClient>((resolve) =>
      consumer.once('received', () => resolve(pool.connect())),
    );
    await saw('released 1');
    held.release();
    await saw('deleted 1');
  });

  it.each([1, 5])('leaves a message with %i attempt(s) to others', async (attempts) => {
    const [slow, other] = [await openQueue(), await openWithAttempts(attempts)];
    const shared = openPool(2);
    const [started, finish] = [gate(), gate()];
    const starved = startConsumer({
      source: new DatabaseSource(shared, other),
      waitTimeSeconds: 20,
      transactionalHandler: async () => {},
    });
    startConsumer({
      source: new DatabaseSource(shared, slow),
      async transactionalHandler() {
        started.open();
        await finish.opened;
      },
    });
    onTestFinished(finish.open);
    const received = vi.fn();
    starved.consumer.on('received', received);
    const lookedAt = () => starved.consumer.lastReceiveAt;
    await send(slow, ['slow']);
    await started.opened;
    await send(other, ['for another process']);
    await expect.poll(lookedAt).toBeDefined();
    expect(received).not.toHaveBeenCalled();
    expect(await counts(other)).toEqual({ visible: 1, inFlight: 0 });
    finish.open();
    await starved.saw('deleted for another process');
  });
});

describe.each([
  { name: 'standard', type: {} },
  { name: 'FIFO', type: { FifoQueue: true } },
])('A consumer of a $name queue', ({ type }) => {
  it('gives its buffer back to the front of the queue', async () => {
    const spy = vi.spyOn(Prefetch.prototype, 'target').mockReturnValue(20);
    onTestFinished(() => spy.mockRestore());
    const queueName = await openWithAttempts(5, type);
    await sendToGroups(queueName, numbered(200), 200);
    const finish = gate();
    onTestFinished(finish.open);
    const { consumer, history } = startConsumer({
      source: sourceOf(queueName),
      concurrency: 1,
      handler: async ({ body }) => body === '3' && (await finish.opened),
    });
    await expect.poll(() => history).toContain('released 4');
    const stopped = consumer.stop({ timeoutMs: 60_000 });
    finish.open();
    await stopped;
    const waiting = new Set<string>();
    for (const [event, body = ''] of history.map((entry) => entry.split(' '))) {
      waiting[event === 'released' ? 'add' : 'delete'](body);
    }
    const next = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: waiting.size });
    expect(new Set(bodiesOf(next))).toEqual(waiting);
  });

  it('does not let a postponed message block the queue', async () => {
    const queueName = await openQueue(type);
    await sendToGroups(queueName, ['postponed', 'next'], 2);
    const { saw } = startConsumer({
      source: sourceOf(queueName),
      concurrency: 1,
      batchSize: 1,
      handler: async ({ body }) => body === 'postponed' && Promise.reject(new RetryLaterError(0)),
    });
    await saw('deleted next');
  });

  it.each(['batchHandler', 'transactionalBatchHandler'])(
    'calls a %s with each message alone after two interruptions',
    async (kind) => {
      const queueName = await openWithAttempts(4, type);
      await sendToGroups(queueName, numbered(4), 2);
      await interruptTwice(queueName);
      await sendToGroups(queueName, ['a', 'b', 'c'], 1);
      const batches: string[][] = [];
      startConsumer({
        source: sourceOf(queueName),
        [kind]: async (messages: Message[]) => void batches.push(bodiesOf(messages)),
      } as never);
      await untilEmpty(queueName);
      expect(batches.toSorted()).toEqual([['0'], ['1'], ['2'], ['3'], ['a', 'b', 'c']]);
    },
  );

  it('does not hold up other queues for the last attempts of a batch that was interrupted twice', async () => {
    const [queueName, other] = [await openWithAttempts(3, type), await openWithAttempts(3, type)];
    await sendToGroups(queueName, numbered(4), 4);
    await interruptTwice(queueName);
    const started = Promise.withResolvers<void>();
    const hasOtherRun = Promise.withResolvers<void>();
    startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      batchHandler: async () => {
        started.resolve();
        await hasOtherRun.promise;
      },
    });
    await started.promise;
    await sendToGroups(other, ['a'], 1);
    startConsumer({ source: new DatabaseSource(trunkline, other), handler: async () => {} });
    await untilEmpty(other).finally(hasOtherRun.resolve);
    await untilEmpty(queueName);
  });

  it('splits an interrupted batch if its last attempt makes the receive fail', async () => {
    const queueName = await openWithAttempts(2, type);
    await sendToGroups(queueName, numbered(4), 4);
    const sizes: unknown[] = [];
    for (const _ of numbered(3)) {
      const { rowCount } = await database.pool.query(
        `select from trunkline._receive_messages_for_consumer($1, '{}', 4, 4, 0, 'batch', false) where report is null`,
        [queueName],
      );
      sizes.push(rowCount);
    }
    expect(sizes).toEqual([4, 4, 1]);
  });

  it('runs last attempts after three crashes one after another', async () => {
    const queueName = await openWithAttempts(4, type);
    await sendToGroups(queueName, numbered(3), 3);
    await interruptTwice(queueName);
    await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 3, visibilityTimeout: 0 });
    let [running, most] = [0, 0];
    startConsumer({
      source: sourceOf(queueName),
      async batchHandler() {
        running += 1;
        most = Math.max(most, running);
        await sleep(50);
        running -= 1;
      },
    });
    await untilEmpty(queueName);
    expect(most).toBe(1);
  });

  it('starts last attempts together if a message from a crash has ended their receive', async () => {
    const queueName = await openWithAttempts(3, type);
    await sendToGroups(queueName, numbered(4), 4);
    await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 4, visibilityTimeout: 0 });
    const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 4 });
    for (const { receiptHandle, body } of messages) {
      await (body === '3'
        ? trunkline.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 })
        : trunkline.failMessage({ queueName, receiptHandle, error: 'No.', retryInSeconds: 0 }));
    }
    const batches: string[][] = [];
    startConsumer({
      source: sourceOf(queueName),
      batchHandler: async (batch) => void batches.push(bodiesOf(batch).toSorted()),
    });
    await untilEmpty(queueName);
    expect(batches).toEqual([['0', '1', '2'], ['3']]);
  });

  it('does not gather a last attempt', async () => {
    const queueName = await openWithAttempts(1, type);
    await sendToGroups(queueName, ['1', '2'], 2);
    const batches: number[] = [];
    startConsumer({
      source: sourceOf(queueName),
      batchWaitMs: 300_000,
      batchHandler: async ({ length }) => void batches.push(length),
    });
    await untilEmpty(queueName);
    expect(batches).toEqual([2]);
  });
});
