import { expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, type HandlerContext, type Message } from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { never, useConsumedQueues } from '../consumed-queues.ts';

const { trunkline, openQueue, send } = useConsumedQueues();

async function open(bodies: string[]) {
  const queueName = await openQueue();
  await send(queueName, bodies);
  const timers = vi.spyOn(globalThis, 'setTimeout');
  const log = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => void vi.restoreAllMocks());
  const hung: { messages: Message[]; signal: AbortSignal }[] = [];
  return {
    queueName,
    log,
    hung,
    options: {
      source: new DatabaseSource(trunkline, queueName),
      concurrency: 1,
      heartbeatIntervalMs: 100,
      maintenance: false,
    },
    /** Only its first call hangs. */
    async handler(given: Message | Message[], ...rest: unknown[]): Promise<void> {
      if (hung.length === 0) {
        hung.push({ messages: [given].flat(), signal: (rest.at(-1) as HandlerContext).signal });
        await never();
      }
    },
    /** Cancels a message of the hung call, and waits for its abort. */
    async cancel(index = 0): Promise<void> {
      await expect.poll(() => hung).toHaveLength(1);
      const messageIds = [hung[0]?.messages[index]?.messageId as string];
      await expect
        .poll(() => trunkline.cancelMessages({ queueName, messageIds }))
        .toMatchObject([{ outcome: 'discarded' }]);
      await expect.poll(() => hung[0]?.signal.aborted).toBe(true);
    },
    /** Returns the callbacks of the timers that were set for this long. */
    deadlines: (delayMs = 300_000) =>
      timers.mock.calls.flatMap(([fire, ms]) => (ms === delayMs ? [fire] : [])),
  };
}

it.each(['handler', 'transactionalHandler', 'batchHandler', 'transactionalBatchHandler'])(
  'abandons a hung %s five minutes after its cancel',
  async (kind) => {
    const { options, handler, cancel, deadlines, log } = await open(['hung', 'next']);
    const { history, errors, saw } = startConsumer({
      ...options,
      batchSize: 1,
      [kind]: handler,
    } as never);
    await cancel();
    expect([history, deadlines().length]).toEqual([[], 1]);
    deadlines()[0]?.();
    await saw('deleted next');
    expect([history, errors]).toEqual([['stale hung', 'handled next', 'deleted next'], []]);
    expect(log.mock.calls.join()).toContain('abandoned');
  },
);

it('abandons it at handlerTimeoutMs instead, if that is set', async () => {
  const { options, handler, cancel, deadlines } = await open(['hung', 'next']);
  const { saw } = startConsumer({ ...options, handlerTimeoutMs: 3_600_000, handler });
  await cancel();
  deadlines(3_600_000)[0]?.();
  await saw('deleted next');
  expect(deadlines()).toEqual([]);
});

it('runs the rest of an abandoned transactional batch again', async () => {
  const { options, handler, cancel, deadlines } = await open(['a', 'b']);
  const { history } = startConsumer({ ...options, transactionalBatchHandler: handler });
  await cancel();
  deadlines()[0]?.();
  await expect.poll(() => history).toEqual(['handled b', 'deleted b', 'stale a']);
});

it('waits for a batch without a transaction until all of its messages are canceled', async () => {
  const { options, handler, cancel, deadlines } = await open(['a', 'b']);
  startConsumer({ ...options, batchHandler: handler });
  await cancel(0);
  expect(deadlines()).toEqual([]);
  await cancel(1);
  await expect.poll(() => deadlines()).toHaveLength(1);
});

it('keeps waiting for a handler that has only missed its heartbeats', async () => {
  const { options, handler, hung, deadlines } = await open(['hung']);
  vi.spyOn(options.source, 'changeVisibility').mockRejectedValue(new Error('Unreachable'));
  startConsumer({ ...options, visibilityTimeout: 1, handler });
  await expect.poll(() => hung[0]?.signal.aborted).toBe(true);
  expect(deadlines()).toEqual([]);
});
