import fc from 'fast-check';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Delivery } from '../../src/client/consumer/delivery.ts';
import { holdUpLimitMs, Isolation } from '../../src/client/consumer/isolation.ts';
import type { ExchangeReport } from '../../src/client/consumer/source.ts';
import type { Message } from '../../src/client/index.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  vi.spyOn(console, 'error').mockImplementation(() => {});
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const stepMs = 250;
const suspectsFromMs = 10_000;

interface Queue {
  /** How long each message of its endless backlog takes. */
  durationMs: number;
  /** When its backlog begins. */
  fromMs?: number;
  /** How many interrupted last attempts come to its front, each of which takes one step. */
  suspects?: number;
}

/** Runs the queues on one pool until the last suspect has started. Each has a spare ticket when the suspects come. */
async function simulate(queues: Queue[], limitMs: number) {
  const pool = {};
  const startMs = performance.now();
  const consumers = queues.map((queue) => ({
    fromMs: 0,
    suspects: 0,
    ...queue,
    running: new Map<Delivery, number>(),
    isHeld: false,
    startedAtMs: queue.fromMs ?? 0,
    longestGapMs: 0,
    isolation: new Isolation({
      pool,
      queueName: 'jobs',
      startTimeoutMs: 1_000,
      stopping: new AbortController().signal,
      endWaits() {},
      onSuspect() {},
      onPauseChanged() {},
    }),
  }));

  function receive(consumer: (typeof consumers)[number], nowMs: number) {
    const { isolation } = consumer;
    const isSuspect = consumer.suspects > 0 && nowMs >= suspectsFromMs;
    const isReceived = !isSuspect || !(isolation.isActive || isolation.isBusy);
    const message = { receiveCount: isSuspect ? 2 : 1 } as Message;
    const deliveries = isReceived ? [new Delivery(message, performance.now(), 43_200)] : [];
    for (const delivery of deliveries) {
      consumer.running.set(delivery, nowMs + (isSuspect ? stepMs : consumer.durationMs));
      consumer.suspects -= Number(isSuspect);
      consumer.startedAtMs = nowMs;
    }
    const report = {
      waitUntil: isSuspect ? 'ended' : null,
      hasLastAttempt: isSuspect && isReceived,
    };
    const wait = isolation.onReceived(deliveries, report as ExchangeReport);
    consumer.isHeld = wait !== undefined;
    void wait?.then(() => {
      consumer.isHeld = false;
    });
  }

  let nowMs = 0;
  let overlaps = 0;
  while (nowMs < limitMs && consumers.some(({ suspects }) => suspects > 0)) {
    for (const consumer of consumers) {
      const { running, isolation } = consumer;
      for (const [delivery] of [...running].filter(([, endMs]) => endMs <= nowMs)) {
        running.delete(delivery);
        isolation.onEnd([delivery]);
      }
      if (
        nowMs >= consumer.fromMs &&
        running.size < (nowMs < suspectsFromMs ? 2 : 3) &&
        !consumer.isHeld &&
        !isolation.isPaused
      ) {
        receive(consumer, nowMs);
      }
      consumer.longestGapMs = Math.max(consumer.longestGapMs, nowMs - consumer.startedAtMs);
    }
    const all = consumers.flatMap(({ running }) => [...running.keys()]);
    overlaps += Number(all.length > 1 && all.some(({ message }) => message.receiveCount > 1));
    await vi.advanceTimersByTimeAsync(stepMs);
    nowMs = performance.now() - startMs;
  }
  vi.clearAllTimers();
  return { overlaps, endMs: nowMs, gapsMs: consumers.map(({ longestGapMs }) => longestGapMs) };
}

it('runs interrupted last attempts alone, after one wait for each slow queue, while quick queues continue', async () => {
  const slowQueue = fc.record({
    durationMs: fc.integer({ min: 3_000, max: 40_000 }),
    fromMs: fc.integer({ min: 0, max: 40_000 }),
  });
  const crashedQueue = fc.record({
    durationMs: fc.constantFrom(stepMs, 20_000),
    suspects: fc.integer({ min: 1, max: 10 }),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(slowQueue, { maxLength: 4 }), crashedQueue, async (slow, crashed) => {
      const queues = [{ durationMs: stepMs }, crashed, ...slow];
      const waitsMs = queues.reduce((sum, { durationMs }) => sum + durationMs + 1_000, 0);
      const limitMs = suspectsFromMs + 1.5 * waitsMs + 1_000 * crashed.suspects;
      const { overlaps, endMs, gapsMs } = await simulate(queues, limitMs);
      expect(overlaps).toBe(0);
      expect(endMs).toBeLessThan(limitMs);
      expect(gapsMs[0]).toBeLessThan(4_000);
    }),
    { numRuns: 40 },
  );
});

it('runs the last attempts of two queues that wait for the slow handlers of one another', async () => {
  const crashed = { durationMs: 20_000, suspects: 3, fromMs: 9_500 };
  const { overlaps, endMs } = await simulate([crashed, crashed, { durationMs: 15_000 }], 120_000);
  expect(overlaps).toBe(0);
  expect(endMs).toBeLessThan(120_000);
});

it('waits for its own slow handlers and for those of other queues at the same time', async () => {
  const { endMs } = await simulate(
    [{ durationMs: 60_000, suspects: 1 }, { durationMs: 40_000 }],
    200_000,
  );
  expect(endMs).toBeLessThan(65_000);
});

it('does not pause a queue of jobs that take seconds for the whole of a job that takes minutes', async () => {
  const queues = [{ durationMs: 4_000 }, { durationMs: 120_000 }, { durationMs: 1, suspects: 1 }];
  const { gapsMs, endMs } = await simulate(queues, 200_000);
  expect(gapsMs[0]).toBeLessThan(20_000);
  expect(endMs).toBeLessThan(135_000);
});

it('starves no slow queue under an endless stream of interrupted last attempts', async () => {
  const queues = [{ durationMs: 15_000 }, { durationMs: 1, suspects: Number.POSITIVE_INFINITY }];
  const { gapsMs } = await simulate(queues, holdUpLimitMs + 40_000);
  expect(gapsMs[0]).toBeLessThan(holdUpLimitMs + 20_000);
});
