import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, RetryLaterError, Trunkline } from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabaseProxy } from '../../../support/database-proxy.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, counts, untilEmpty } = useConsumedQueues();
const proxy = useDatabaseProxy(database);

it.each([
  { name: 'last attempts', attempts: 1, error: new Error('No') },
  { name: 'retries that would expire', attempts: 5, error: new Error('No') },
  { name: 'delays that would expire', attempts: 5, error: new RetryLaterError(3_600) },
])('reports every dead letter after a broken connection: $name', async ({ attempts, error }) => {
  const queueName = await openWithAttempts(attempts);
  await trunkline.setQueueAttributes({ queueName, attributes: { MessageRetentionPeriod: 600 } });
  const bodies = numbered(20);
  await send(queueName, bodies);
  const pool = new Pool({ connectionString: proxy.url }).on('error', () => {});
  onTestFinished(() => pool.end());
  const finish = gate();
  const handler = vi.fn(() => finish.opened.then(() => Promise.reject(error)));
  const { consumer, history } = startConsumer({
    source: new DatabaseSource(new Trunkline(pool), queueName),
    concurrency: bodies.length,
    visibilityTimeout: 300,
    backoff: () => (attempts === 1 ? 0 : 3_600),
    handler,
  });
  consumer.on('error', () => {});
  await expect.poll(() => handler).toHaveBeenCalledTimes(bodies.length);

  // The first statements hang, so the others wait long enough to form a batch.
  let hasBatched = false;
  proxy.losesResponseTo = (text) => {
    hasBatched ||= text.includes('json_array_elements');
    return text.includes(queueName);
  };
  finish.open();
  await expect.poll(() => hasBatched).toBe(true);
  await expect.poll(async () => (await counts(queueName)).inFlight).toBeLessThan(bodies.length);
  proxy.losesResponseTo = () => false;
  proxy.refuse(true);
  proxy.refuse(false);

  await untilEmpty(queueName);
  await consumer.stop({ timeoutMs: 60_000 });
  expect(history.filter((event) => !event.startsWith('failed')).toSorted()).toEqual(
    bodies.map((body) => `deadLettered ${body}`).toSorted(),
  );
});

it.each([
  { name: 'a later attempt', method: 'fail', arrives: true, error: new Error('No') },
  { name: 'a run after a delay', method: 'release', arrives: true, error: new RetryLaterError(1) },
  { name: 'a run after a timeout', method: 'fail', arrives: false, error: new Error('No') },
] as const)('does not claim the dead letter of $name', async ({ method, arrives, error }) => {
  const queueName = await openWithAttempts(arrives ? 5 : 1);
  await send(queueName, ['bad']);
  const source = new DatabaseSource(trunkline, queueName);
  const original = source[method].bind(source);
  const moved = gate();
  const called = vi.spyOn(source, method).mockImplementationOnce(async (...values: unknown[]) => {
    if (arrives) {
      await Reflect.apply(original, source, values);
    }
    await moved.opened;
    throw new Error('Connection terminated unexpectedly');
  });
  const { consumer, history } = startConsumer({
    source,
    concurrency: 1,
    visibilityTimeout: arrives ? 300 : 2,
    backoff: () => 1,
    handler: () => Promise.reject(error),
  });
  await expect.poll(() => called).toHaveBeenCalled();
  const stopped = consumer.stop({ timeoutMs: 60_000 });
  await expect
    .poll(async () => {
      const messages = await trunkline.receiveMessages({ queueName });
      for (const { receiptHandle } of messages) {
        await trunkline.deadLetterMessage({ queueName, receiptHandle, reason: 'Invalid.' });
      }
      return await counts(queueName);
    })
    .toEqual({ visible: 0, inFlight: 0 });
  moved.open();
  await stopped;
  expect(called).toHaveBeenCalledTimes(2);
  expect(history).not.toContain('deadLettered bad');
});
