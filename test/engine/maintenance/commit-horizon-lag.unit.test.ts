import { expect, it } from 'vitest';
import { CommitHorizonLag } from '../../../src/engine/maintenance/commit-horizon-lag.ts';

it('reports that the commit horizon lags by minutes, and that it has caught up', () => {
  const reports: { lagSeconds: number; isBehind: boolean }[] = [];
  const lag = new CommitHorizonLag((lagSeconds, isBehind) =>
    reports.push({ lagSeconds, isBehind }),
  );
  for (const seconds of [0, 1, 119]) {
    lag.record(seconds);
  }
  expect(reports).toEqual([]);
  expect(lag.warnings()).toEqual([]);
  for (const seconds of [120, 121, 500]) {
    lag.record(seconds);
  }
  expect(reports).toEqual([{ lagSeconds: 120, isBehind: true }]);
  expect(lag.warnings()).toEqual([expect.stringContaining('for 500 s')]);
  for (const seconds of [0, 0]) {
    lag.record(seconds);
  }
  expect(reports.slice(1)).toEqual([{ lagSeconds: 500, isBehind: false }]);
  expect(lag.warnings()).toEqual([]);
});
