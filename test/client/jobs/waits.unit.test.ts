import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import * as realTime from '../../../src/client/shared/real-time.ts';

// Waits also run in real time, which would make these tests depend on the machine's speed.
beforeEach(() => {
  vi.useFakeTimers();
  vi.spyOn(realTime, 'realNowMs').mockImplementation(() => performance.now());
  vi.spyOn(realTime, 'startTimer').mockImplementation((callback, delayMs) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  });
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Returns a job on a database that answers each poll with what `find` returns for each ID. */
function jobOn(find: (id: string) => object | undefined | Promise<undefined>) {
  const polls: string[][] = [];
  const query = async (_text: string, values: unknown[]) => {
    const ids = String(values[1]).split(',');
    polls.push(ids);
    const found = await Promise.all(ids.map(find));
    const rows = found.flatMap((each, index) => (each ? [{ ...each, index }] : []));
    return { rows: [{ result: JSON.stringify(rows) }] };
  };
  return { polls, job: new Trunkline({ query }).declareJob('job') };
}

function outcomeOf(wait: Promise<unknown>): { value?: unknown } {
  const outcome: { value?: unknown } = {};
  wait.then(
    () => Object.assign(outcome, { value: 'done' }),
    (error) => Object.assign(outcome, { value: error.reason ?? error.message }),
  );
  return outcome;
}

const done = { state: 'deleted' };

it.each([
  [0, 0],
  [10, 50],
  [900, 50],
  [1_201, 400],
  [50_001, 400],
])('notices an end after %i ms within %i ms, and leaves no timer', async (durationMs, lagMs) => {
  const { job } = jobOn(() => (performance.now() >= durationMs ? done : undefined));
  const outcome = outcomeOf(job.wait(randomUUID()));
  await vi.advanceTimersByTimeAsync(durationMs + lagMs);
  expect(outcome.value).toBe('done');
  expect(vi.getTimerCount()).toBe(0);
});

it('shares each poll among a thousand waits on the copies of a job', async () => {
  const { job, polls } = jobOn(() => undefined);
  const bound = job.withHandler({ handler() {} });
  for (let round = 0; round < 50; round += 1) {
    for (let count = 0; count < 20; count += 1) {
      outcomeOf((count % 2 ? job : bound).wait(randomUUID()));
    }
    await vi.advanceTimersByTimeAsync(20);
  }
  expect(polls.length).toBeLessThanOrEqual(21);
  await vi.advanceTimersByTimeAsync(1_500);
  polls.length = 0;
  await vi.advanceTimersByTimeAsync(2_000);
  expect(polls.map(({ length }) => length)).toEqual([1_000, 1_000, 1_000, 1_000, 1_000]);
});

it('gives a send three seconds to commit', async () => {
  const { job } = jobOn(() => ({ state: 'gone', mayBeUncommitted: true }));
  const outcome = outcomeOf(job.wait(randomUUID()));
  const brief = outcomeOf(job.wait(randomUUID(), { timeoutMs: 100 }));
  await vi.advanceTimersByTimeAsync(2_900);
  expect([outcome.value, brief.value]).toEqual([undefined, 'unknown']);
  await vi.advanceTimersByTimeAsync(500);
  expect(outcome.value).toBe('unknown');
});

it('polls again after a statement that never returns', async () => {
  const { job, polls } = jobOn(() => (polls.length > 1 ? done : new Promise<undefined>(() => {})));
  const outcome = outcomeOf(job.wait(randomUUID(), { timeoutMs: Infinity }));
  const brief = outcomeOf(job.wait(randomUUID(), { timeoutMs: 100 }));
  await vi.advanceTimersByTimeAsync(100);
  expect(brief.value).toBe('timeout');
  await vi.advanceTimersByTimeAsync(10_500);
  expect(outcome.value).toBe('done');
});

it('advises an upgrade on an older schema', async () => {
  const { job } = jobOn(() => {
    throw Object.assign(new Error('function does not exist'), { code: '42883' });
  });
  const outcome = outcomeOf(job.wait(randomUUID()));
  await vi.advanceTimersByTimeAsync(0);
  expect(outcome.value).toContain('To upgrade it');
});
