import { expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource } from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { trunkline, openWithAttempts, send, counts } = useConsumedQueues();

/** Starts a script that stops on `empty`. Each handler moves the clock on by more than a long poll lasts. */
function startScript(queueName: string, onStart?: () => void) {
  const now = performance.now.bind(performance);
  let blockedMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + blockedMs);
  onTestFinished(() => clock.mockRestore());
  const { consumer, history } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    concurrency: 20,
    batchSize: 20,
    visibilityTimeout: 600,
    stopTimeoutMs: 60_000,
    stopOnSignals: ['SIGUSR2'],
    async handler() {
      blockedMs += 1_100;
      onStart?.();
    },
  });
  consumer.on('empty', () => void consumer.stop());
  return { consumer, handled: () => history.filter((entry) => entry.startsWith('handled')) };
}

it('handles all blocking last attempts before it stops on empty', async () => {
  const queueName = await openWithAttempts(1);
  await send(queueName, numbered(16));
  const { consumer, handled } = startScript(queueName);
  await consumer.run();
  expect(handled()).toHaveLength(16);
  expect(await counts(queueName)).toEqual({ visible: 0, inFlight: 0 });
});

it('gives back the late ones on a signal', async () => {
  const queueName = await openWithAttempts(1);
  await send(queueName, numbered(16));
  const { consumer, handled } = startScript(queueName, () => process.emit('SIGUSR2'));
  await consumer.run();
  expect(handled()).toHaveLength(1);
  expect(await counts(queueName)).toEqual({ visible: 15, inFlight: 0 });
});
