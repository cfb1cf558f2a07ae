import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { backoffFrom, type Outcome, Rules } from '../../../src/cli/delivery/rules.ts';
import {
  GatewayError,
  ThrottledError,
  UnavailableError,
} from '../../../src/cli/delivery/target.ts';

const rejection = new Error('500');
const gateway = new GatewayError('502');
const spared = { postponeSeconds: 1 };
let rules: Rules;

beforeEach(() => {
  vi.useFakeTimers({ now: 0 });
  rules = new Rules();
});
afterEach(() => void vi.useRealTimers());

function fail(error: Error, { times = 1, receiveCount = 1 } = {}): Outcome[] {
  const messages = [{ messageId: 'a', receiveCount, firstReceivedAt: new Date(0) }];
  return Array.from({ length: times }, () =>
    rules.onFailure(error, { messages, isProbe: rules.breaker.isOpen }),
  );
}

function measurePause(): number {
  let pauseMs = 0;
  for (; rules.breaker.isPaused; pauseMs += 50) {
    vi.advanceTimersByTime(50);
  }
  return pauseMs;
}

it.each([
  [100, rejection],
  [3, gateway],
  [3, new UnavailableError('refused')],
])('pauses after %i of %s in a row, and longer with each failed probe', (times, error) => {
  fail(error, { times: times + 5 });
  rules.onSuccess(0);
  fail(error, { times: times - 2 });
  for (const expectedMs of [0, 250, 500, 1_000, 2_000, 2_000]) {
    fail(error);
    expect(measurePause()).toBe(expectedMs);
  }
});

it('does not pause for rejected retries, even after an outage', () => {
  fail(gateway, { times: 3 });
  fail(rejection, { times: 200, receiveCount: 2 });
  expect(rules.breaker.isOpen).toBe(false);
});

it('does not wait for the end of a long probe', () => {
  fail(gateway, { times: 3 });
  rules.breaker.startProbe();
  expect(measurePause()).toBe(10_000);
});

it('postpones a 429 beyond 15 minutes only if it has Retry-After', () => {
  vi.advanceTimersByTime(899_999);
  expect(fail(new ThrottledError('429'))).toEqual([{ postponeSeconds: 5 }]);
  vi.advanceTimersByTime(1);
  expect(fail(new ThrottledError('429'))).toEqual(['fail']);
  expect(fail(new ThrottledError('429', 7))).toEqual([{ postponeSeconds: 7 }]);
});

it('charges one attempt for repeated gateway errors', () => {
  expect(fail(gateway, { times: 2 })).toEqual(['fail', spared]);
});

it('spares the retries of a quiet queue for five minutes of an outage', () => {
  vi.advanceTimersByTime(15_000);
  expect(fail(gateway, { receiveCount: 2 })).toEqual([spared]);
  vi.advanceTimersByTime(300_000);
  expect(fail(gateway, { receiveCount: 2 })).toEqual(['fail']);
});

it('blames a message for good after one success that started after its failure', () => {
  vi.advanceTimersByTime(10);
  fail(gateway);
  vi.advanceTimersByTime(10);
  rules.onSuccess(5);
  expect(fail(gateway, { receiveCount: 4 })).toEqual([spared]);
  rules.onSuccess(15);
  vi.advanceTimersByTime(60_000);
  fail(new UnavailableError('refused'), { times: 3 });
  expect(fail(gateway, { times: 2, receiveCount: 4 })).toEqual(['fail', 'fail']);
  expect(rules.breaker.isPaused).toBe(false);
});

it('waits 15 seconds, and then 1, 4 and 15 minutes', () => {
  for (const [index, seconds] of [15, 60, 240, 900, 900].entries()) {
    const wait = backoffFrom(15)(index + 1, rejection);
    expect(wait).toBeGreaterThanOrEqual(seconds);
    expect(wait).toBeLessThanOrEqual(1.25 * seconds);
  }
});
