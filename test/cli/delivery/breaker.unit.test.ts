import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Breaker } from '../../../src/cli/delivery/breaker.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

function failTimes(breaker: Breaker, count: number, isOutage = false): Breaker {
  for (let failures = 0; failures < count; failures += 1) {
    breaker.fail({ isProbe: false, isOutage });
  }
  return breaker;
}

function measurePause(breaker: Breaker): number {
  let pauseMs = 0;
  for (; breaker.isPaused; pauseMs += 50) {
    vi.advanceTimersByTime(50);
  }
  return pauseMs;
}

it('opens only after five failures in a row', () => {
  const breaker = failTimes(new Breaker(), 4);
  breaker.succeed();
  expect(failTimes(breaker, 4).isOpen).toBe(false);
  expect(failTimes(breaker, 1).isPaused).toBe(true);
});

it.each([
  { isOutage: false, expected: [250, 500, 1_000, 2_000, 2_000] },
  { isOutage: true, expected: [1_000, 2_000, 4_000, 8_000, 8_000] },
])('doubles the pause with each failed probe: $expected', ({ isOutage, expected }) => {
  const breaker = failTimes(new Breaker(), 20, isOutage);
  const pauses = expected.map(() => {
    const pauseMs = measurePause(breaker);
    breaker.startProbe();
    breaker.fail({ isProbe: true, isOutage });
    return pauseMs;
  });
  expect(pauses).toEqual(expected);
  breaker.succeed();
  expect(measurePause(failTimes(breaker, 5, isOutage))).toBe(expected[0]);
});

it('does not wait for the end of a long probe', () => {
  const breaker = failTimes(new Breaker(), 5);
  breaker.startProbe();
  expect(measurePause(breaker)).toBe(10_000);
});
