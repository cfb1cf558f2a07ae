import { expect, it, onTestFinished, vi } from 'vitest';
import { healthMetrics } from '../../../src/admin/metrics/health-metrics.ts';
import { createKysely } from '../../../src/postgres/statements/typed-database.ts';

it('keeps reporting a problem while its next reading is slow, but not after that has failed', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(1);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    vi.useRealTimers();
    now.mockRestore();
  });
  const row = { accountId: '0', name: 'orders', problem: 'failing', severity: 'problem' };
  let problems = Promise.resolve([row]);
  const collect = healthMetrics({ run: async () => [], typed: createKysely(() => problems) }, 1);
  const scrape = async (): Promise<number | undefined> => {
    const [metrics] = await Promise.all([collect(), vi.advanceTimersByTimeAsync(5_000)]);
    return metrics.find(({ name }) => name === 'trunkline_queue_problem')?.values.length;
  };
  expect(await scrape()).toBe(1);

  now.mockReturnValue(120_000);
  let fail = (): void => {};
  problems = new Promise((_resolve, reject) => {
    fail = () => reject(new Error('The database is down.'));
  });
  expect(await scrape()).toBe(1);
  fail();
  expect(await scrape()).toBe(0);
});

it('reads problems less often when that takes long', async () => {
  let nowMs = 1;
  const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => now.mockRestore());
  const readProblems = vi.fn(async () => {
    nowMs += 20_000;
    return [];
  });
  const collect = healthMetrics({ run: async () => [], typed: createKysely(readProblems) }, 1);
  const counts: number[] = [];
  for (const pauseMs of [0, 100_000, 110_000]) {
    nowMs += pauseMs;
    // The cache remembers the time until a timer of its own has run.
    await new Promise((resolve) => setTimeout(resolve, 2));
    await collect();
    counts.push(readProblems.mock.calls.length);
  }
  expect(counts).toEqual([1, 1, 2]);
});
