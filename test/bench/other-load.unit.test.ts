import { expect, it } from 'vitest';
import { describeOtherLoad, observePause } from '../../bench/harness/other-load.ts';

function runWith({ before = 0.02, stolen = 0.02, after = 0.02 }) {
  const stolenMs = stolen * 10_000;
  return describeOtherLoad(
    [
      { atMs: 0, busyMs: 0, stolenMs: 0 },
      { atMs: 1_000, busyMs: before * 1_000, stolenMs: 0 },
    ],
    [
      { atMs: 9_000, busyMs: 16_000, stolenMs },
      { atMs: 10_000, busyMs: 16_000 + after * 1_000, stolenMs },
    ],
  );
}

it("does not count the benchmark's own load", () => {
  expect(runWith({})).toBeUndefined();
});

it.each([
  [{ before: 1 }, 'Other programs used 1.0 cores before the benchmark.'],
  [{ stolen: 0.5 }, 'The host withheld 0.5 cores during the benchmark.'],
  [{ after: 2 }, 'Other programs used 2.0 cores after the benchmark.'],
])('warns of the load %j', (load, warning) => {
  expect(runWith(load)).toBe(`${warning} Do not rely on its times.`);
});

it('notices a program that keeps a core busy', async () => {
  const spinning = setInterval(() => {
    const endMs = performance.now() + 20;
    while (performance.now() < endMs);
  });
  const pause = await observePause().finally(() => clearInterval(spinning));

  expect(describeOtherLoad(pause, pause)).toContain('Other programs used');
});
