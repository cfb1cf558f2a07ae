import { Pool, type PoolClient } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import {
  type BatchContext,
  Consumer,
  DatabaseSource,
  DeadLetterError,
  defineQueue,
  type Message,
  RetryLaterError,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { never, numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, sources, ...queues } = useConsumedQueues();
const { openQueue, openWithDeadLetterQueue, send, counts, untilEmpty } = queues;

const bodiesOf = (messages: readonly Message[]) => messages.map(({ body }) => body);
const sourceOf = (queueName: string) => new DatabaseSource(trunkline, queueName);
const anHour = () => 3_600;

async function stored(queueName: string) {
  const { rows } = await database.pool.query(
    'select body, receive_count from trunkline.queue_messages where queue_name = $1',
    [queueName],
  );
  return Object.fromEntries(rows.map((row) => [row.body, row.receive_count]));
}

describe.each(sources)('A batch handler over $name', ({ open }) => {
  it('gets full batches without waiting, and the rest when the consumer stops', async () => {
    const queueName = await openQueue();
    await send(queueName, numbered(55));
    const sizes: number[] = [];
    let received = 0;
    const { consumer } = startConsumer({
      source: open(queueName),
      batchSize: 25,
      batchWaitMs: 300_000,
      batchHandler: async (messages) => void sizes.push(messages.length),
    });
    consumer.on('received', (messages) => (received += messages.length));
    await expect.poll(() => received).toBe(55);
    expect(sizes).toEqual([25, 25]);
    await consumer.stop({ timeoutMs: 20_000 });
    expect(sizes).toEqual([25, 25, 5]);
    expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 0 });
  });

  it('fails only the messages that it names', async () => {
    const queueName = await openQueue();
    await send(queueName, ['good', 'bad', 'later']);
    const { history } = startConsumer({
      source: open(queueName),
      backoff: anHour,
      // A batch that waits for a timer is given back if the machine stalls, so this one starts when it is full.
      batchSize: 3,
      batchWaitMs: 300_000,
      async batchHandler(messages, { fail }) {
        for (const message of messages.filter(({ body }) => body !== 'good')) {
          fail(message, message.body === 'bad' ? new Error('no') : new RetryLaterError(600));
        }
      },
    });
    await expect
      .poll(() => history.toSorted())
      .toEqual(['deleted good', 'failed bad', 'handled good', 'released later']);
    expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 2 });
  });
});

describe('A batch handler', () => {
  it('keeps messages hidden while they are gathered', async () => {
    const queueName = await openQueue();
    await send(queueName, ['first']);
    const source = sourceOf(queueName);
    const changeVisibility = source.changeVisibility.bind(source);
    const extended = gate();
    source.changeVisibility = (...values) => changeVisibility(...values).finally(extended.open);
    const batches: string[][] = [];
    const { saw } = startConsumer({
      source,
      batchSize: 2,
      batchWaitMs: 300_000,
      heartbeatIntervalMs: 100,
      batchHandler: async (messages) => void batches.push(bodiesOf(messages)),
    });
    await extended.opened;
    await send(queueName, ['second']);
    await saw('deleted second');
    expect(batches).toEqual([['first', 'second']]);
  });

  it('does not keep a retry waiting', async () => {
    const queueName = await openQueue();
    await send(queueName, ['again']);
    await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
    const options = { batchWaitMs: 300_000, batchHandler: async () => {} };
    const { history } = startConsumer({ source: sourceOf(queueName), ...options });
    await expect.poll(() => history).toContain('deleted again');
  });

  it('leaves messages to others while it has no ticket', async () => {
    const queueName = await openQueue();
    await send(queueName, ['first']);
    const [started, release] = [gate(), gate()];
    const { saw } = startConsumer({
      source: sourceOf(queueName),
      concurrency: 1,
      batchWaitMs: 20,
      waitTimeSeconds: 20,
      async batchHandler() {
        started.open();
        await release.opened;
      },
    });
    await started.opened;
    await send(queueName, ['second']);
    await startConsumer({ source: sourceOf(queueName), handler: async () => {} }).saw(
      'deleted second',
    );
    release.open();
    await saw('deleted first');
  });

  it('holds back the rest of a FIFO group without using its attempts', async () => {
    const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(2);
    await send(queueName, ['a1', 'bad', 'a3', 'a4'], 'a');
    await send(queueName, ['b1', 'b2'], 'b');
    const handled: string[] = [];
    startConsumer({
      source: sourceOf(queueName),
      async batchHandler(messages, { fail, isHeldBack }) {
        for (const message of messages) {
          if (message.body === 'bad') {
            fail(message);
          } else if (!isHeldBack(message)) {
            handled.push(`${message.body}:${message.receiveCount}`);
          }
        }
      },
    });
    await untilEmpty(queueName);
    expect(handled).toEqual(['a1:1', 'b1:1', 'b2:1', 'a3:1', 'a4:1']);
    expect(Object.keys(await stored(deadLetterQueue))).toEqual(['bad']);
  });

  it('keeps a FIFO group in one batch when the messages of another join it', async () => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['a1', 'a2'], 'a');
    await send(queueName, ['x1', 'x2'], 'x');
    const received: string[] = [];
    const calls: string[][] = [];
    const { consumer } = startConsumer({
      // A DatabaseSource would give the waiting messages back on a slow machine.
      source: queues.openOverHttp(queueName),
      batchSize: 4,
      batchWaitMs: 300_000,
      async batchHandler(messages) {
        if (calls.push(bodiesOf(messages)) === 1) {
          await send(queueName, ['a3', 'a4'], 'a');
          throw new DeadLetterError('This splits the batch.');
        }
        if (messages[0]?.body === 'x1') {
          // Group a has to wait for the end of this batch, while group b gathers.
          await expect.poll(() => received).toContain('a4');
          await send(queueName, ['b1', 'b2', 'b3'], 'b');
          await expect.poll(() => received).toContain('b3');
        }
      },
    });
    consumer.on('received', (messages) => received.push(...bodiesOf(messages)));
    await expect.poll(() => calls.length).toBeGreaterThan(3);
    await consumer.stop({ timeoutMs: 20_000 });
    const withB = calls.map((call) => call.filter((body) => body.startsWith('b')));
    expect(withB.filter((call) => call.length > 0)).toEqual([['b1', 'b2', 'b3']]);
    expect(calls.filter((call) => call.length > 4)).toEqual([]);
  });

  it('fails only the first message of each FIFO group when it throws', async () => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['a1', 'a2'], 'a');
    await send(queueName, ['b1', 'b2'], 'b');
    const { history } = startConsumer({
      source: sourceOf(queueName),
      backoff: anHour,
      batchHandler: () => Promise.reject(new Error('outage')),
    });
    await expect
      .poll(() => history)
      .toEqual(['failed a1', 'failed b1', 'released a2', 'released b2']);
    expect(await stored(queueName)).toEqual({ a1: 1, a2: 0, b1: 1, b2: 0 });
  });

  it('dead-letters only the invalid message of a typed batch', async () => {
    const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(1);
    await send(queueName, ['1', '2', '"three"', '4', '5'], 'group');
    const values: number[] = [];
    startConsumer({
      source: sourceOf(queueName),
      batchHandler: defineQueue(queueName, { schema: z.number() }).batchHandler(
        async (messages) => void values.push(...messages.map(({ value }) => value)),
      ),
    });
    await untilEmpty(queueName);
    expect(values).toEqual([1, 2, 4, 5]);
    expect(Object.keys(await stored(deadLetterQueue))).toEqual(['"three"']);
  });

  it.each(['batchHandler', 'transactionalBatchHandler'])(
    'keeps the valid messages of a typed %s together',
    async (kind) => {
      const queueName = await openQueue();
      await send(queueName, ['1', 'two', '3', 'four', '5']);
      const calls: number[][] = [];
      const { saw } = startConsumer({
        source: sourceOf(queueName),
        backoff: anHour,
        [kind]: defineQueue(queueName, { schema: z.number() }).batchHandler(
          async (messages) => void calls.push(messages.map(({ value }) => value).toSorted()),
        ),
      } as never);
      await Promise.all([saw('failed two'), saw('failed four')]);
      expect(calls).toEqual([[1, 3, 5]]);
    },
  );

  it('handles the valid messages of a typed batch whose wrapper passes another argument', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1', 'two', '3']);
    const values: number[] = [];
    const typed = defineQueue(queueName, { schema: z.number() }).batchHandler(
      async (messages, _extra: string, _context: BatchContext) =>
        void values.push(...messages.map(({ value }) => value)),
    );
    const { saw } = startConsumer({
      source: sourceOf(queueName),
      backoff: anHour,
      batchHandler: (messages, context) => typed(messages, 'extra', context),
    });
    await saw('failed two');
    expect(values.toSorted()).toEqual([1, 3]);
  });

  it.each(['batchHandler', 'transactionalBatchHandler'])(
    'handles the valid messages of a typed %s whose wrapper intercepts fail',
    async (kind) => {
      const queueName = await openQueue();
      await send(queueName, ['1', 'two', '3']);
      const values: number[] = [];
      const invalid: string[] = [];
      const typed = defineQueue(queueName, { schema: z.number() }).batchHandler(
        async (messages, _context: BatchContext) =>
          void values.push(...messages.map(({ value }) => value)),
      );
      const { history } = startConsumer({
        source: sourceOf(queueName),
        backoff: anHour,
        [kind]: (messages: Message[], ...rest: unknown[]) =>
          typed(messages, {
            ...(rest.at(-1) as BatchContext),
            fail: ({ body }) => invalid.push(body),
          }),
      } as never);
      await expect.poll(() => history).toContain('deleted two');
      expect({ values: values.toSorted(), invalid }).toEqual({ values: [1, 3], invalid: ['two'] });
    },
  );

  it('is abandoned as one handler, and cannot fail a message afterwards', async () => {
    const queueName = await openQueue();
    await send(queueName, numbered(3));
    const started = gate();
    let call: [Message[], BatchContext] | undefined;
    const { consumer, history } = startConsumer({
      source: sourceOf(queueName),
      batchHandler(...values) {
        call = values;
        started.open();
        return never();
      },
    });
    const stopped = new Promise((resolve) => consumer.once('stopped', resolve));
    await started.opened;
    await consumer.stop();
    expect(await stopped).toEqual({ abandoned: 1 });
    expect(call?.[1].signal.reason).toMatchObject({ reason: 'consumer stopped' });
    call?.[1].fail(call[0][0] as Message);
    await expect.poll(() => counts(queueName)).toEqual({ visible: 3, inFlight: 0 });
    expect(history.filter((entry) => !entry.startsWith('released'))).toEqual([]);
  });

  it.each([
    [{ handler: never }, 'takes one handler, but got handler and batchHandler'],
    [{ batchSize: 1_001 }, 'batchSize'],
    [{ batchWaitMs: -1 }, 'batchWaitMs'],
    [{ batchHandler: undefined, transactionalBatchHandler: never }, 'needs a source with trans'],
  ])('refuses %o', (options, message) => {
    const source = queues.openOverHttp('queue');
    expect(() => new Consumer({ source, batchHandler: never, ...options } as never)).toThrow(
      message,
    );
  });
});

describe.each([
  ['read committed', ''],
  ['repeatable read', '-c default_transaction_isolation=repeatable\\ read'],
])('A transactional batch handler under %s', (_, options) => {
  beforeAll(async () => {
    await database.pool.query(
      'create table if not exists effects (id serial, queue text, number integer)',
    );
  });

  function consume(
    queueName: string,
    after: (messages: Message[], context: BatchContext) => unknown = () => {},
  ) {
    const pool = new Pool({ connectionString: database.url, options });
    onTestFinished(() => pool.end());
    return startConsumer<PoolClient>({
      source: new DatabaseSource(new Trunkline(pool), queueName),
      backoff: anHour,
      async transactionalBatchHandler(messages, transaction, context) {
        await transaction.query(
          'insert into effects (queue, number) select $1, unnest($2::text[])::integer',
          [queueName, bodiesOf(messages)],
        );
        await after(messages, context);
      },
    });
  }

  async function effects(queueName: string): Promise<number[]> {
    const { rows } = await database.pool.query(
      'select number from effects where queue = $1 order by id',
      [queueName],
    );
    return rows.map(({ number }) => number);
  }

  it('finds the message that breaks its statement, and commits the others once', async () => {
    const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(1);
    await send(queueName, ['1', '2', '3', 'four', '5', '6'], 'group');
    consume(queueName);
    await untilEmpty(queueName);
    expect(await effects(queueName)).toEqual([1, 2, 3, 5, 6]);
    expect(Object.keys(await stored(deadLetterQueue))).toEqual(['four']);
  });

  it('does not fail a message for the SQL error of another', async () => {
    const queueName = await openQueue();
    await send(queueName, ['one', '2', '3']);
    const { history } = startConsumer<PoolClient>({
      source: sourceOf(queueName),
      backoff: anHour,
      async transactionalBatchHandler(messages, transaction, { fail }) {
        for (const message of messages.toSorted((a, b) => b.body.length - a.body.length)) {
          await transaction
            .query('insert into effects (queue, number) values ($1, $2)', [queueName, message.body])
            .catch((error) => fail(message, error));
        }
      },
    });
    await expect.poll(() => history).toContain('failed one');
    expect((await effects(queueName)).toSorted()).toEqual([2, 3]);
  });

  it('fails a message whose own error only looks like that of another', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1']);
    const { history } = consume(queueName, ([message], { fail }) =>
      fail(message as Message, new Error('No order 25P02')),
    );
    await expect.poll(() => history).toEqual(['failed 1']);
  });

  it('commits no write for a message that fails or is held back', async () => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['1', '2', '3'], 'a');
    await send(queueName, ['4'], 'b');
    const { saw } = consume(queueName, (messages, { fail }) => {
      for (const message of messages.filter(({ body }) => body === '2')) {
        fail(message);
      }
    });
    await saw('released 3');
    expect(await effects(queueName)).toEqual([1, 4]);
    expect(await stored(queueName)).toEqual({ 2: 1, 3: 0 });
  });

  it('postpones the whole batch in one call for a RetryLaterError', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1', '2']);
    let calls = 0;
    const { saw } = consume(queueName, () => {
      calls += 1;
      throw new RetryLaterError(600);
    });
    await Promise.all([saw('released 1'), saw('released 2')]);
    expect([calls, await effects(queueName)]).toEqual([1, []]);
    expect(await stored(queueName)).toEqual({ 1: 0, 2: 0 });
  });

  it.runIf(options === '')('commits nothing for a message that is no longer its own', async () => {
    const queueName = await openQueue();
    await send(queueName, ['1', '2', '3']);
    const { saw } = consume(queueName, async (messages) => {
      for (const { receiptHandle } of messages.filter(({ body }) => body === '2')) {
        await trunkline.deleteMessageOrIgnore({ queueName, receiptHandle });
      }
    });
    await saw('stale 2');
    expect((await effects(queueName)).toSorted()).toEqual([1, 3]);
  });

  it('dead-letters the message that a DeadLetterError is about', async () => {
    const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(5);
    await send(queueName, ['1', '2', '3'], 'group');
    consume(queueName, (messages) => {
      if (bodiesOf(messages).includes('2')) {
        throw new DeadLetterError('no');
      }
    });
    await untilEmpty(queueName);
    expect(await effects(queueName)).toEqual([1, 3]);
    expect(Object.keys(await stored(deadLetterQueue))).toEqual(['2']);
  });
});
