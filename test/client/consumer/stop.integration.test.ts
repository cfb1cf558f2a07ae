import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Consumer, DatabaseSource, HandlerAbortedError } from '../../../src/client/index.ts';
import { gate, startConsumer } from '../../support/consuming.ts';
import { never, useConsumedQueues } from './consumed-queues.ts';

const { trunkline, openQueue, openWithAttempts, send, counts, sources, openOverHttp } =
  useConsumedQueues();

describe.each(sources)('A consumer over $name that stops', ({ open }) => {
  it('lets handlers finish when it stops, and receives no more', async () => {
    const queueName = await openQueue();
    await send(queueName, ['first']);
    const begun = gate();
    const finish = gate();
    const { consumer, history } = startConsumer({
      source: open(queueName),
      concurrency: 1,
      async handler() {
        begun.open();
        await finish.opened;
      },
    });
    await begun.opened;
    const stopped = consumer.stop({ timeoutMs: 10_000 });
    await send(queueName, ['second']);
    finish.open();
    await stopped;
    expect(history).toEqual(['handled first', 'deleted first']);
    expect(await counts(queueName)).toEqual({ visible: 1, inFlight: 0 });
  });

  it('aborts handlers when the time for stopping is over, and makes their messages visible again', async () => {
    const queueName = await openQueue();
    await send(queueName, ['heeds', 'ignores']);
    const begun = [gate(), gate()];
    const reasons: unknown[] = [];
    const { consumer, history } = startConsumer({
      source: open(queueName),
      concurrency: 2,
      async handler({ body }, { signal }) {
        begun[body === 'heeds' ? 0 : 1]?.open();
        await new Promise((_resolve, reject) => {
          if (body === 'heeds') {
            signal.addEventListener('abort', () => {
              reasons.push(signal.reason);
              reject(signal.reason);
            });
          }
        });
      },
    });
    await Promise.all(begun.map(({ opened }) => opened));
    const stopped = new Promise((resolve) => consumer.once('stopped', resolve));
    await consumer.stop({ timeoutMs: 10 });
    expect(await stopped).toEqual({ abandoned: 1 });
    expect(history.toSorted()).toEqual(['released heeds', 'released ignores']);
    expect(reasons).toEqual([expect.any(HandlerAbortedError)]);
    expect(await counts(queueName)).toEqual({ visible: 2, inFlight: 0 });
  });

  it('leaves the rest of a FIFO group untouched', async () => {
    const queueName = await openQueue({ FifoQueue: true });
    await send(queueName, ['1', '2', '3'], 'group');
    const begun = gate();
    const finish = gate();
    const { consumer, history } = startConsumer({
      source: open(queueName),
      concurrency: 1,
      async handler() {
        begun.open();
        await finish.opened;
      },
    });
    await begun.opened;
    const stopped = consumer.stop({ timeoutMs: 10_000 });
    finish.open();
    await stopped;
    expect(history).toEqual(['handled 1', 'deleted 1']);
    const [next] = await trunkline.receiveMessages({ queueName });
    expect(next).toMatchObject({ body: '2', receiveCount: 1 });
  });

  it('handles a message whose receive was already under way', async () => {
    const queueName = await openQueue();
    await send(queueName, ['claimed']);
    const source = open(queueName);
    vi.spyOn(source, 'receive').mockImplementationOnce(async (request) => {
      const messages = await open(queueName).receive(request);
      void consumer.stop({ timeoutMs: 60_000 });
      return messages;
    });
    const { consumer, history } = startConsumer({ source, handler: async () => {} });
    await consumer.run();
    expect(history).toEqual(['handled claimed', 'deleted claimed']);
  });
});

it('does not hang up on a long poll that a FIFO delete has just unblocked', async () => {
  const queueName = await openQueue({ FifoQueue: true });
  await send(queueName, ['1', '2'], 'group');
  const source = openOverHttp(queueName);
  const stopping = new AbortController();
  const request = {
    maxNumberOfMessages: 1,
    visibilityTimeout: 60,
    waitTimeSeconds: 20,
    signal: stopping.signal,
  };
  const first = await source.receive(request);
  const second = source.receive(request);
  // Stretches the grace period, so that a busy machine cannot outlast it.
  const later = performance.now() + 60_000;
  const clock = vi.spyOn(performance, 'now').mockReturnValueOnce(later);
  onTestFinished(() => clock.mockRestore());
  const deleted = source.delete(first);
  stopping.abort();
  expect(await Promise.all([deleted, second])).toMatchObject([[true], [{ body: '2' }]]);
});

describe('A consumer', () => {
  it('sends a message that it interrupts to the back, with its attempt', async () => {
    const queueName = await openQueue();
    await send(queueName, ['long']);
    const begun = gate();
    const { consumer } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      concurrency: 1,
      transactionalHandler() {
        begun.open();
        return new Promise(() => {});
      },
    });
    await begun.opened;
    await send(queueName, ['next']);
    await consumer.stop({ timeoutMs: 0 });
    const receive = () => trunkline.receiveMessages({ queueName });
    expect([...(await receive()), ...(await receive())]).toMatchObject([
      { body: 'next' },
      { body: 'long', receiveCount: 1 },
    ]);
  });

  it('stops gracefully on a signal, even if it is repeated', async () => {
    const queueName = await openQueue();
    await send(queueName, ['message']);
    const before = process.listenerCount('SIGUSR2');
    let listenersWhileStopping = 0;
    await new Consumer({
      source: new DatabaseSource(trunkline, queueName),
      stopOnSignals: ['SIGUSR2'],
      async handler() {
        process.emit('SIGUSR2', 'SIGUSR2');
        await counts(queueName);
        process.emit('SIGUSR2', 'SIGUSR2');
        listenersWhileStopping = process.listenerCount('SIGUSR2');
      },
    }).run();
    expect([listenersWhileStopping, process.listenerCount('SIGUSR2')]).toEqual([
      before + 1,
      before,
    ]);
    expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 0 });
  });

  it.each(['after', 'during'])('resumes when it is started %s a stop', async (when) => {
    const queueName = await openQueue();
    const { consumer, history } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      handler: async () => {},
    });
    const stopped = consumer.stop({ timeoutMs: 60_000 });
    if (when === 'after') {
      await stopped;
    }
    consumer.start();
    await stopped;
    await send(queueName, ['message']);
    await expect.poll(() => history).toContain('deleted message');
  });
});

describe('A stop that times out', () => {
  it.each([
    ['handler', false],
    ['handler', true],
    ['transactionalHandler', false],
    ['batchHandler', false],
  ])('fails the only attempt of a %s (FIFO: %s)', async (kind, FifoQueue) => {
    const queueName = await openWithAttempts(1, FifoQueue ? { FifoQueue } : {});
    await send(queueName, ['charge'], FifoQueue ? 'group' : undefined);
    const charge = vi.fn(never);
    const { consumer, history } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      ...({ [kind]: charge } as { handler: typeof charge }),
    });
    await expect.poll(() => charge).toHaveBeenCalled();
    await consumer.stop({ timeoutMs: 0 });
    expect(history).toEqual(['failed charge', 'deadLettered charge']);
    expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 0 });
  });

  it('gives back a first attempt that came with the last of another message', async () => {
    const queueName = await openWithAttempts(2);
    await send(queueName, ['last']);
    const [{ receiptHandle = '' } = {}] = await trunkline.receiveMessages({ queueName });
    await trunkline.failMessage({ queueName, receiptHandle, error: 'Declined', retryInSeconds: 0 });
    await send(queueName, ['first']);
    const batchHandler = vi.fn(never);
    const source = new DatabaseSource(trunkline, queueName);
    const { consumer, history } = startConsumer({ source, batchHandler });
    await expect.poll(() => batchHandler).toHaveBeenCalled();
    await consumer.stop({ timeoutMs: 0 });
    expect(history.toSorted()).toEqual(['released first', 'released last']);
  });
});
