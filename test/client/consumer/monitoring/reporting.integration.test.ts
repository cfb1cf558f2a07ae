import { once } from 'node:events';
import { format } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import {
  Consumer,
  type ConsumerOptions,
  DatabaseSource,
  defineQueue,
  defineTopic,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { trunkline, openQueue, openWithAttempts, send, untilEmpty, sources } = useConsumedQueues();

function startWithoutListeners(options: ConsumerOptions) {
  const lines: string[] = [];
  const record = (...values: unknown[]) => void lines.push(format(...values));
  const spies = [
    vi.spyOn(console, 'error').mockImplementation(record),
    vi.spyOn(process, 'emitWarning').mockImplementation(record),
  ];
  const consumer = new Consumer({ backoff: () => 0, ...options });
  consumer.start();
  onTestFinished(async () => {
    await consumer.stop();
    for (const spy of spies) {
      spy.mockRestore();
    }
  });
  return { consumer, lines };
}

describe('Without listeners', () => {
  it.each([
    ['its own words', () => Promise.reject(new Error('no\nway')), 'no way'],
    ['the body', (body: string) => Promise.reject(new Error(`Bad: ${body}.`)), 'Bad: <body>'],
    ['a part of the body', async (body: string) => JSON.parse(body), 'not valid JSON'],
  ])('an error with %s and the dead letter are printed without the body', async (_, fail, text) => {
    const queueName = await openWithAttempts(1);
    const { messageId } = await trunkline.sendMessage({
      queueName,
      messageBody: 'secret of a customer, at length',
    });
    const source = new DatabaseSource(trunkline, queueName);
    const { lines } = startWithoutListeners({ source, handler: ({ body }) => fail(body) });
    await expect.poll(() => lines).toHaveLength(2);
    const subject = `Message ${messageId} of the queue ${queueName}`;
    expect(lines[0]).toContain(`${subject} failed on receive 1`);
    expect(lines[0]).toContain(text);
    expect(lines[1]).toContain(`${subject} was dead-lettered`);
    expect(lines.join()).not.toContain('secret');
  });

  it('the failure of a message with a parsed body is printed too', async () => {
    const queueName = await openWithAttempts(1);
    await send(queueName, ['a=1']);
    const source = new DatabaseSource(trunkline, queueName);
    const receive = source.receive.bind(source);
    source.receive = async (...values) =>
      (await receive(...values)).map((message) => ({ ...message, body: Object.create(null) }));
    const { lines } = startWithoutListeners({ source, handler: () => Promise.reject('no') });
    await expect.poll(() => lines).toHaveLength(2);
  });

  it("a failure has the handler's part of the stack, and nothing of the body", async () => {
    const queueName = await openWithAttempts(1);
    await send(queueName, ['{}\n    at a secret place']);
    const source = new DatabaseSource(trunkline, queueName);
    function chargeCustomer(body: string): never {
      throw new TypeError(`Bad: ${body}`);
    }
    const { lines } = startWithoutListeners({
      source,
      handler: async ({ body }) => chargeCustomer(body),
    });
    await expect.poll(() => lines).toHaveLength(2);
    expect(lines[0]?.split('\n')).toEqual([
      expect.stringMatching(/TypeError: Bad: <body>$/),
      expect.stringMatching(/at chargeCustomer .*reporting.integration.test.ts:\d+/),
      expect.stringMatching(/at handler .*reporting.integration.test.ts:\d+/),
    ]);
  });

  it.each(['handler', 'transactionalHandler'])(
    'a message that a blocking %s loses is printed with the option to raise',
    async (kind) => {
      const queueName = await openQueue({ VisibilityTimeout: 600 });
      const { messageId } = await trunkline.sendMessage({ queueName, messageBody: 'slow' });
      const { lines } = startWithoutListeners({
        source: new DatabaseSource(trunkline, queueName),
        visibilityTimeout: 1,
        concurrency: 1,
        async [kind as 'handler']() {
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
          await trunkline.receiveMessages({ queueName });
        },
      });
      await expect.poll(() => lines).toHaveLength(1);
      expect(lines[0]).toContain(`Message ${messageId} of the queue ${queueName} was lost`);
      expect(lines[0]).toContain(
        "option visibilityTimeout (1 s). The queue's own attribute does not",
      );
    },
  );

  it('an outage takes one line, and its end another', async () => {
    const source = new DatabaseSource(trunkline, await openQueue());
    vi.spyOn(source, 'receive')
      .mockRejectedValueOnce(new Error('Connection terminated'))
      .mockRejectedValueOnce(new Error('connect ECONNREFUSED'));
    const { lines } = startWithoutListeners({ source, handler: async () => {} });
    await expect
      .poll(() => lines)
      .toEqual([
        expect.stringContaining('Connection terminated'),
        expect.stringContaining('has recovered after'),
      ]);
  });

  it('a health check does not end an outage in which only receives fail', async () => {
    const source = new DatabaseSource(trunkline, await openQueue());
    vi.spyOn(source, 'receive').mockRejectedValue(new Error('read-only transaction'));
    const ping = vi.spyOn(source, 'ping');
    const { consumer, lines } = startWithoutListeners({ source, handler: async () => {} });
    consumer.isHealthy();
    await expect.poll(() => ping.mock.calls.length).toBeGreaterThan(1);
    expect(lines).toEqual([expect.stringContaining('read-only transaction')]);
  });

  it.each(['stopped', 'error'] as const)(
    'a stop names the handled message that an outage keeps it from deleting, beside a listener of %s',
    async (event) => {
      const queueName = await openQueue();
      const { messageId } = await trunkline.sendMessage({ queueName, messageBody: 'done' });
      const source = new DatabaseSource(trunkline, queueName);
      const remove = vi.spyOn(source, 'delete').mockRejectedValue(new Error('ECONNREFUSED'));
      const { consumer, lines } = startWithoutListeners({ source, handler: async () => {} });
      consumer.on(event, () => {});
      await expect.poll(() => remove).toHaveBeenCalled();
      await consumer.stop({ timeoutMs: 0 });
      expect(lines.at(-1)).toContain(
        `${messageId} of the queue ${queueName} was handled, but may be handled again`,
      );
    },
  );

  it('the place of a wrapped error is printed, but not again for each retry', async () => {
    const queueName = await openWithAttempts(3);
    await send(queueName, ['order']);
    const findCustomer = () => new TypeError('No customer');
    const { lines } = startWithoutListeners({
      source: new DatabaseSource(trunkline, queueName),
      handler: () => Promise.reject(new Error('No order', { cause: findCustomer() })),
    });
    await expect.poll(() => lines).toHaveLength(4);
    expect(lines.map((line) => line.includes('at findCustomer'))).toEqual([
      true,
      false,
      false,
      false,
    ]);
  });

  it('deploys that interrupt a long job are printed, and use none of its attempts', async () => {
    const queueName = await openWithAttempts(3);
    await send(queueName, ['long']);
    const receiveCounts: number[] = [];
    const { consumer, lines } = startWithoutListeners({
      source: new DatabaseSource(trunkline, queueName),
      async handler({ receiveCount }, { signal }) {
        receiveCounts.push(receiveCount);
        await once(signal, 'abort');
        signal.throwIfAborted();
      },
    });
    for (let deploys = 1; deploys <= 4; deploys += 1) {
      consumer.start();
      await expect.poll(() => receiveCounts).toEqual(Array(deploys).fill(1));
      await consumer.stop({ timeoutMs: 0 });
    }
    expect(lines).toEqual(
      Array(4).fill(
        expect.stringMatching(/interrupted by a stop after running for [\d.]+ s.* [\d.]+ s old/),
      ),
    );
  });

  it('a flood of failures is counted, and hides no dead letter', async () => {
    const queueName = await openWithAttempts(3);
    await send(queueName, numbered(5));
    const source = new DatabaseSource(trunkline, queueName);
    const { consumer, lines } = startWithoutListeners({
      source,
      handler: () => Promise.reject('no'),
    });
    await untilEmpty(queueName);
    await consumer.stop();
    expect(lines.filter((line) => line.includes('failed on'))).toHaveLength(10);
    expect(lines.filter((line) => line.includes('dead-lettered'))).toHaveLength(5);
    expect(lines.at(-1)).toContain('5 more failed messages');
  });

  it('a long poll that is cut short does not end an outage', async () => {
    const queueName = await openQueue();
    await send(queueName, ['order']);
    const source = new DatabaseSource(trunkline, queueName);
    const refusal = new Error('read-only transaction');
    const finish = gate();
    const receives = vi.spyOn(source, 'receive').mockImplementation(async (request) => {
      await once(request.signal, 'abort');
      return [];
    });
    receives.mockResolvedValueOnce(await trunkline.receiveMessages({ queueName }));
    vi.spyOn(source, 'changeVisibility').mockRejectedValue(refusal);
    const deletes = vi.spyOn(source, 'delete').mockRejectedValue(refusal);
    const { lines } = startWithoutListeners({
      source,
      heartbeatIntervalMs: 100,
      handler: () => finish.opened,
    });
    await expect.poll(() => lines.join()).toContain(refusal.message);
    finish.open();
    await expect.poll(() => deletes.mock.calls.length).toBeGreaterThan(1);
    deletes.mockRestore();
    expect(lines.join()).not.toContain('has recovered');
  });

  it.for([
    { count: 2, type: {} },
    { count: 2, type: { FifoQueue: true } },
    { count: 30, type: {} },
  ])('the log names the messages that crashes have exhausted: %o', async ({ count, type }) => {
    const queueName = await openWithAttempts(1, type);
    const sent = await trunkline.sendMessageBatch({
      queueName,
      entries: numbered(count).map((messageBody) => ({
        messageBody,
        ...(type.FifoQueue && { messageGroupId: messageBody, messageDeduplicationId: messageBody }),
      })),
    });
    await trunkline.receiveMessages({
      queueName,
      maxNumberOfMessages: count,
      visibilityTimeout: 0,
    });
    const source = new DatabaseSource(trunkline, queueName);
    const { lines } = startWithoutListeners({
      source,
      concurrency: count,
      handler: async () => {},
    });
    await expect.poll(() => lines.join()).toContain(`queue ${queueName} were dead-lettered`);
    const named = sent.filter(({ messageId }) => lines.join().includes(messageId));
    expect(named).toHaveLength(Math.min(count, 20));
    expect(lines.join().endsWith(' and others.')).toBe(count > 20);
  });

  it.each(sources)(
    'a warning over $name names the missing queue, as the event does',
    async ({ open }) => {
      const { consumer, lines } = startWithoutListeners({
        source: open('nowhere'),
        handler: async () => {},
      });
      await expect.poll(() => lines.join()).toContain('nowhere');
      const [error] = await new Promise<unknown[]>((resolve) =>
        consumer.on('error', (...values) => resolve(values)),
      );
      expect(String(error)).toContain('nowhere');
    },
  );
});

it('prints nothing that a listener has taken', async () => {
  const queueName = await openWithAttempts(1);
  await send(queueName, ['bad']);
  const source = new DatabaseSource(trunkline, queueName);
  const { consumer, lines } = startWithoutListeners({
    source,
    handler: () => Promise.reject('no'),
  });
  await Promise.all([once(consumer, 'failed'), once(consumer, 'deadLettered')]);
  expect(lines).toEqual([]);
});

it.each([
  ['release', () => Promise.reject(new Error('Try again.'))],
  ['delete', () => Promise.resolve()],
])('names a %s that it gives up as the call that failed', async (during, handler) => {
  const queueName = await openWithAttempts(5);
  await send(queueName, ['a']);
  const source = new DatabaseSource(trunkline, queueName);
  const { consumer, lines } = startWithoutListeners({
    source,
    async handler() {
      // Without the queue, the outcome fails for good.
      await trunkline.deleteQueue({ queueName });
      await handler();
    },
  });
  const calls: string[] = [];
  consumer.on('error', (_error, context) => calls.push(context.during));
  const outcomes = () => new Set(calls.filter((call) => !['handler', 'receive'].includes(call)));
  await expect.poll(outcomes).not.toEqual(new Set());
  await consumer.stop();
  expect(outcomes()).toEqual(new Set([during]));
  expect(lines.some((line) => line.includes('was handled'))).toBe(during === 'delete');
});

it('exposes its state and its last successful receive', async () => {
  const definition = defineQueue(await openQueue(), { schema: z.number() });
  const [started, finish] = [gate(), gate()];
  const consumer = new Consumer({
    source: new DatabaseSource(trunkline, definition),
    async handler() {
      started.open();
      await finish.opened;
    },
  });
  expect([consumer.state, consumer.lastReceiveAt]).toEqual(['stopped', undefined]);
  await trunkline.sendMessage({ queueName: definition, messageBody: 1 });
  consumer.start();
  await started.opened;
  expect([consumer.state, consumer.lastReceiveAt]).toEqual(['running', expect.any(Date)]);
  const stopped = consumer.stop();
  expect(consumer.state).toBe('stopping');
  finish.open();
  await stopped;
  expect(consumer.state).toBe('stopped');
});

it('rejects the definition of a topic as a source', () => {
  const topic = defineTopic('orders', { schema: z.number() });
  expect(() => new DatabaseSource(trunkline, topic as never)).toThrow('definition of a queue');
});

it('stops eleven consumers with one listener for their signal', async () => {
  const source = new DatabaseSource(trunkline, await openQueue());
  const before = process.listenerCount('SIGUSR2');
  const consumers = numbered(11).map(
    () => startConsumer({ source, stopOnSignals: ['SIGUSR2'], handler: async () => {} }).consumer,
  );
  expect(process.listenerCount('SIGUSR2')).toBe(before + 1);
  process.emit('SIGUSR2', 'SIGUSR2');
  await Promise.all(consumers.map((consumer) => once(consumer, 'stopped')));
  expect(process.listenerCount('SIGUSR2')).toBe(before);
});

it('says why the process outlives the signal that stopped its consumers', async () => {
  const source = new DatabaseSource(trunkline, await openQueue());
  const { lines } = startWithoutListeners({
    source,
    stopOnSignals: ['SIGHUP'],
    handler: async () => {},
  });
  process.emit('SIGHUP', 'SIGHUP');
  await expect
    .poll(() => lines.join())
    .toContain('stopped on SIGHUP, but the process is still running');
});

it('does not take an error that quotes a SQLSTATE for that error', async () => {
  const queueName = await openQueue();
  const query = () => Promise.reject(new Error("Somebody wrote '42883' and '55P03'."));
  const source = new DatabaseSource(new Trunkline({ query }), queueName);
  const message = { receiptHandle: 'a' } as never;
  await expect(source.release([message], 0, new AbortController())).rejects.toThrow('Somebody');
});
