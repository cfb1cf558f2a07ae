import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Breaker } from '../../../src/cli/delivery/breaker.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

function failTimes(breaker: Breaker, count: number): Breaker {
  for (let failures = 0; failures < count; failures += 1) {
    breaker.fail({ isProbe: false, isAboutMessage: false });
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
  breaker.succeed(0);
  expect(failTimes(breaker, 4).isOpen).toBe(false);
  expect(failTimes(breaker, 1).isPaused).toBe(true);
});

it('opens after three failures of a gateway', () => {
  const breaker = new Breaker();
  const fail = () => breaker.fail({ isProbe: false, isAboutMessage: false, isOutage: true });
  expect([fail(), fail(), fail(), fail()]).toEqual([false, false, true, false]);
});

it('doubles the pause with each failed probe', () => {
  const expected = [250, 500, 1_000, 2_000, 2_000];
  const breaker = failTimes(new Breaker(), 20);
  const pauses = expected.map(() => {
    const pauseMs = measurePause(breaker);
    breaker.startProbe();
    breaker.fail({ isProbe: true, isAboutMessage: false });
    return pauseMs;
  });
  expect(pauses).toEqual(expected);
  breaker.succeed(0);
  expect(measurePause(failTimes(breaker, 5))).toBe(expected[0]);
});

it('blames a message only for a success that started after its failure', () => {
  const breaker = new Breaker();
  vi.advanceTimersByTime(10);
  breaker.judge('a');
  vi.advanceTimersByTime(10);
  breaker.succeed(performance.now() - 15);
  expect(breaker.judge('a')).toEqual({ isBad: false, isRecent: true });
  vi.advanceTimersByTime(300_000);
  expect(breaker.judge('a')).toEqual({ isBad: false, isRecent: false });
  breaker.succeed(performance.now());
  expect(breaker.judge('a').isBad).toBe(true);
});

it('does not pause after a probe with a bad message', () => {
  const breaker = failTimes(new Breaker(), 5);
  breaker.startProbe();
  breaker.fail({ isProbe: true, isAboutMessage: true });
  expect([breaker.isOpen, breaker.isPaused]).toEqual([true, false]);
});

it('does not wait for the end of a long probe', () => {
  const breaker = failTimes(new Breaker(), 5);
  breaker.startProbe();
  expect(measurePause(breaker)).toBe(10_000);
});
