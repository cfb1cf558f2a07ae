import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Deadlines } from '../../../src/cli/delivery/deadlines.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

const never = 1_000;

/** Starts requests together, with 30 ms each, and returns the times of their timeouts. */
function timeoutsOf(responsesAtMs: number[], stopping = new AbortController().signal): number[] {
  const deadlines = new Deadlines(30, stopping);
  const timeouts: number[] = [];
  for (const atMs of responsesAtMs) {
    setTimeout(
      deadlines.start(() => timeouts.push(Date.now())),
      atMs,
    );
  }
  vi.runAllTimers();
  return timeouts;
}

it('does not count the wait behind earlier requests', () => {
  expect(timeoutsOf([20, 40, 60, never])).toEqual([90]);
});

it('does not fail the requests behind one that is too slow', () => {
  expect(timeoutsOf([40, 45, 50])).toEqual([30]);
});

it("does not count the wait in one worker's backlog while another worker responds to later requests", () => {
  expect(timeoutsOf([20, 40, 60, 19, 39])).toEqual([]);
});

it('gives a hung request no more time when later ones end', () => {
  expect(timeoutsOf([never, 10, 25, 50])).toEqual([30]);
});

it('does not fail the requests behind a slow one while another worker responds to others', () => {
  expect(timeoutsOf([40, 50, 10])).toEqual([30]);
});

it('ends every request within one timeout for each that was open', () => {
  expect(timeoutsOf([never, never, never])).toEqual([30, 60, 90]);
});

it('gives no more time during a stop', () => {
  expect(timeoutsOf([20, 40, 60], AbortSignal.abort())).toEqual([30, 30]);
});
