import { once } from 'node:events';
import { expect, it } from 'vitest';
import { type HandlerContext, Worker } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { jobHarness } from './job-harness.ts';

const { trunkline, deploy, work, failNext } = jobHarness(useDatabase());

// By default, the first heartbeat would come long after the end of the test.
const settings = { visibilityTimeout: 3_600, heartbeatIntervalMs: 100 };

function watchSignals() {
  const signals: AbortSignal[] = [];
  async function handle(...given: unknown[]): Promise<void> {
    const { signal } = given.at(-1) as HandlerContext;
    signals.push(signal);
    await once(signal, 'abort');
  }
  return {
    handle,
    untilStarted: () => expect.poll(() => signals.length, { timeout: 20_000 }).toBe(1),
    untilRemoved: () =>
      expect.poll(() => signals[0]?.reason?.wasRemoved, { timeout: 20_000 }).toBe(true),
  };
}

it.each(['defineJob', 'declareJob', 'withHandler'] as const)(
  'tells a handler of its cancel at the heartbeatIntervalMs that %s has set',
  async (method) => {
    const { name } = await deploy();
    const { handle: handler, untilStarted, untilRemoved } = watchSignals();
    const job = {
      defineJob: trunkline.defineJob(name, { ...settings, handler }),
      declareJob: trunkline.declareJob(name, settings).withHandler({ handler }),
      withHandler: trunkline.declareJob(name).withHandler({ ...settings, handler }),
    }[method];
    await job.send(1, { messageGroupId: 'a' });
    work([job]);
    await untilStarted();
    expect(await job.cancel({ group: 'a' })).toBe(true);
    await untilRemoved();
  },
);

it('applies the interval to onFailed, which a retry cancels', async () => {
  const { handle: onFailed, untilStarted, untilRemoved } = watchSignals();
  const job = await deploy({ ...settings, attempts: 1, onFailed });
  const id = await job.send(1);
  await failNext(job);
  work([job]);
  await untilStarted();
  await job.retry(id);
  await untilRemoved();
});

it('refuses an interval that a shorter visibilityTimeout has made too long', () => {
  const job = trunkline
    .declareJob('slow', { heartbeatIntervalMs: 5_000 })
    .withHandler({ visibilityTimeout: 2, handler() {} });
  expect(() => new Worker([job])).toThrow(/heartbeatIntervalMs.*1,?000/);
});
