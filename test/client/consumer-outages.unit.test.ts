import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Outages } from '../../src/client/consumer/outages.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function fail(outages: Outages, ...pausesMs: number[]) {
  for (const pauseMs of pausesMs) {
    outages.noteFailure(new Error('Connection terminated unexpectedly'));
    vi.advanceTimersByTime(pauseMs);
  }
}

it('remembers an outage for a day, however many connections break afterwards', () => {
  const outages = new Outages();
  fail(outages, 20_000, 20_000);
  outages.noteSuccess(5_000);
  for (let count = 0; count < 20; count += 1) {
    fail(outages, 100);
    outages.noteSuccess(5_000);
  }
  expect(outages.periods).toEqual([{ sinceMs: 0, untilMs: 45_000 }]);
  vi.advanceTimersByTime(25 * 3_600_000);
  expect(outages.periods).toEqual([]);
});

it('does not take the quiet time between two failures for an outage', () => {
  const outages = new Outages();
  fail(outages, 600_000, 600_000);
  outages.noteSuccess(5_000);
  expect(outages.periods).toEqual([
    { sinceMs: 0, untilMs: 30_000 },
    { sinceMs: 600_000, untilMs: 630_000 },
  ]);
});
