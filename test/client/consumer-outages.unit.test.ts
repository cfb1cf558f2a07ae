import { expect, it, onTestFinished, vi } from 'vitest';
import { Outages, startCall } from '../../src/client/consumer/outages.ts';

function fail(...pausesMs: number[]) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const outages = new Outages();
  for (const pauseMs of pausesMs) {
    vi.advanceTimersByTime(pauseMs);
    outages.noteFailure(new Error('Connection terminated unexpectedly'));
  }
  return outages;
}

it('remembers an outage for a day, however many connections break afterwards', () => {
  const outages = fail(0, 5_000, 5_000, ...Array(20).fill(60_000));
  expect(outages.periods).toEqual([{ sinceMs: 0, untilMs: 17_000 }]);
  vi.advanceTimersByTime(24 * 3_600_000);
  expect(outages.periods).toEqual([]);
});

it('keeps two outages apart', () => {
  expect(fail(0, 2_000, 58_000, 2_000).periods).toEqual([
    { sinceMs: 0, untilMs: 9_000 },
    { sinceMs: 60_000, untilMs: 69_000 },
  ]);
});

it('does not take a blocked event loop for an outage', () => {
  const [outages, start] = [new Outages(), startCall()];
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  expect(outages.noteResponse(start, 500)).toBe(false);
  expect(outages.periods).toEqual([]);
});
