import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { maxActiveStatements } from '../../../../src/client/database/connection-reuse.ts';
import {
  DatabaseSource,
  DeadLetterError,
  RetryLaterError,
  Trunkline,
  Worker,
} from '../../../../src/client/index.ts';
import { migrate } from '../../../../src/entries/migrate/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabaseProxy } from '../../../support/database-proxy.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, counts, untilEmpty } = useConsumedQueues();
const proxy = useDatabaseProxy(database);

const bodies = numbered(20);

/** Returns a handler whose runs fail together, and a way to lose the responses to their outcomes. */
function prepareOutage(error: Error) {
  const pool = new Pool({ connectionString: proxy.url }).on('error', () => {});
  onTestFinished(() => pool.end());
  const finish = gate();
  const handler = vi.fn(() => finish.opened.then(() => Promise.reject(error)));
  let batches = 0;
  async function interrupt(queueName: string, outageMs = 0) {
    await expect.poll(() => handler).toHaveBeenCalledTimes(bodies.length);
    // The first statements hang, so the others wait long enough to form a batch.
    proxy.losesResponseTo = (text) => {
      batches += Number(text.includes('entry.parameters'));
      return /fail_message|dead_letter_message|_release_messages/.test(text);
    };
    finish.open();
    await expect
      .poll(async () => bodies.length - (await counts(queueName)).inFlight)
      .toBeGreaterThan(maxActiveStatements);
    proxy.losesResponseTo = () => false;
    proxy.refuse(true);
    await sleep(outageMs);
    proxy.refuse(false);
    await untilEmpty(queueName);
    return batches > 0;
  }
  return { remote: new Trunkline(pool), handler, interrupt };
}

it.each([
  { name: 'last attempts', attempts: 1, error: new Error('No'), outageMs: 0 },
  { name: 'retries that would expire', attempts: 5, error: new Error('No'), outageMs: 0 },
  { name: 'delays that would expire', attempts: 5, error: new RetryLaterError(3_600), outageMs: 0 },
  { name: 'a long outage', attempts: 5, error: new DeadLetterError('No'), outageMs: 5_000 },
  { name: 'a batch and a long outage', attempts: 5, error: new Error('No'), outageMs: 5_000 },
])(
  'reports every dead letter after a broken connection: $name',
  async ({ attempts, error, outageMs }) => {
    const queueName = await openWithAttempts(attempts);
    await trunkline.setQueueAttributes({ queueName, attributes: { MessageRetentionPeriod: 600 } });
    await send(queueName, bodies);
    const { remote, handler, interrupt } = prepareOutage(error);
    const { consumer, history } = startConsumer({
      source: new DatabaseSource(remote, queueName),
      concurrency: bodies.length,
      visibilityTimeout: outageMs / 1000 || 300,
      backoff: () => 3_600,
      handler,
    });
    consumer.on('error', () => {});
    const hasBatched = await interrupt(queueName, outageMs);
    await consumer.stop({ timeoutMs: 60_000 });
    expect(hasBatched).toBe(attempts > 1 && !(error instanceof DeadLetterError));
    expect(history.filter((event) => !event.startsWith('failed')).toSorted()).toEqual(
      bodies.map((body) => `deadLettered ${body}`).toSorted(),
    );
  },
);

it("reports a worker's final failures after a broken connection, without batching them", async () => {
  const { remote, handler, interrupt } = prepareOutage(new Error('No'));
  const job = remote.defineJob('final', { attempts: 1, concurrency: bodies.length, handler });
  await migrate(database.url, { jobs: [job], log() {} });
  await job.sendEach(bodies.map((value) => ({ value })));
  const finals: boolean[] = [];
  const worker = new Worker([job]).on('error', () => {});
  worker.on('failed', (_job, _error, { isFinal }) => finals.push(isFinal));
  onTestFinished(() => worker.stop());
  worker.start();
  expect(await interrupt('final')).toBe(false);
  await expect.poll(() => finals).toEqual(bodies.map(() => true));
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
