import fc from 'fast-check';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Delivery } from '../../src/client/consumer/delivery.ts';
import { Isolation } from '../../src/client/consumer/isolation.ts';
import type { ExchangeReport } from '../../src/client/consumer/source.ts';
import { holdUpLimitMs, Turn } from '../../src/client/consumer/turn.ts';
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
const quick = { durationMs: stepMs };

interface Queue {
  /** How long each message of its endless backlog takes. */
  durationMs: number;
  /** When its backlog begins. */
  fromMs?: number;
  /** How long its last handler took before the simulation. */
  latestMs?: number;
  /** How many interrupted last attempts come to its front, and how long each takes. */
  suspects?: number;
  suspectMs?: number;
  /** The least time between its receives, as when other jobs hold all of a worker's permits. */
  receiveEveryMs?: number;
}

function openConsumer(pool: object, queue: Queue) {
  const calls = new Set<{
    deliveries: Delivery[];
    isRunning: true;
    startedAtMs: number;
    ms: number;
  }>();
  const isolation = new Isolation({
    pool,
    queueName: 'jobs',
    startTimeoutMs: 1_000,
    stopping: new AbortController().signal,
    calls,
    endWaits() {},
    onSuspect() {},
    onPauseChanged() {},
  });
  if (queue.latestMs !== undefined) {
    isolation.recordHandler(queue.latestMs);
  }
  const { durationMs, fromMs = 0, suspectMs = stepMs, receiveEveryMs = 0 } = queue;
  const state = { calls, suspects: queue.suspects ?? 0, longestGapMs: 0 };
  let [isHeld, nextReceiveMs, lastStartMs] = [false, fromMs, fromMs];

  function receive(nowMs: number) {
    const isSuspect = state.suspects > 0 && nowMs >= suspectsFromMs;
    const isReceived = !isSuspect || !(isolation.isActive || isolation.isBusy);
    const message = { receiveCount: isSuspect ? 2 : 1 } as Message;
    const deliveries = isReceived ? [new Delivery(message, performance.now(), 43_200)] : [];
    const report = {
      waitUntil: isSuspect ? 'ended' : null,
      hasLastAttempt: isSuspect && isReceived,
    };
    const wait = isolation.onReceived(deliveries, report as ExchangeReport);
    isHeld = wait !== undefined;
    void wait?.then(() => {
      isHeld = false;
    });
    nextReceiveMs = nowMs + receiveEveryMs;
    if (isReceived) {
      const ms = isSuspect ? suspectMs : durationMs;
      calls.add({ deliveries, isRunning: true, startedAtMs: performance.now(), ms });
      state.suspects -= Number(isSuspect);
      lastStartMs = nowMs;
    }
  }

  function step(nowMs: number) {
    for (const call of calls) {
      if (call.startedAtMs + call.ms <= performance.now()) {
        calls.delete(call);
        isolation.recordHandler(call.ms);
        isolation.onEnd(call.deliveries);
      }
    }
    // A spare ticket lets the consumer find the suspects while its own handlers run.
    const tickets = nowMs < suspectsFromMs ? 2 : 3;
    if (nowMs >= nextReceiveMs && calls.size < tickets && !isHeld && !isolation.isPaused) {
      receive(nowMs);
    }
    state.longestGapMs = Math.max(state.longestGapMs, nowMs - lastStartMs);
  }
  return Object.assign(state, { step, isolation });
}

/** Runs the queues on one pool until the last suspect has started, and checks that each runs alone. */
async function simulate(queues: Queue[], limitMs: number) {
  const pool = {};
  const startMs = performance.now();
  const consumers = queues.map((queue) => openConsumer(pool, queue));
  let nowMs = 0;
  while (nowMs < limitMs && consumers.some(({ suspects }) => suspects > 0)) {
    for (const consumer of consumers) {
      consumer.step(nowMs);
    }
    const all = consumers.flatMap(({ calls }) => [...calls].flatMap((call) => call.deliveries));
    if (all.some(({ message }) => message.receiveCount > 1)) {
      expect(all).toHaveLength(1);
    }
    await vi.advanceTimersByTimeAsync(stepMs);
    nowMs = performance.now() - startMs;
  }
  vi.clearAllTimers();
  return { endMs: nowMs, gapsMs: consumers.map(({ longestGapMs }) => longestGapMs) };
}

it('runs interrupted last attempts after one wait for each slow queue, while quick queues continue', async () => {
  const slowQueue = fc.record({
    durationMs: fc.integer({ min: 3_000, max: 40_000 }),
    fromMs: fc.integer({ min: 0, max: 40_000 }),
  });
  const crashedQueue = fc.record({
    durationMs: fc.constantFrom(stepMs, 20_000),
    suspects: fc.integer({ min: 1, max: 10 }),
    suspectMs: fc.constantFrom(stepMs, 4_000),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(slowQueue, { maxLength: 4 }), crashedQueue, async (slow, crashed) => {
      const queues = [quick, crashed, ...slow];
      const waitsMs = queues.reduce((sum, { durationMs }) => sum + durationMs + 1_000, 0);
      const runsMs = crashed.suspects * (crashed.suspectMs + 1_000);
      // Each slow queue can take as much time from the series as the series takes from it.
      const limitMs = suspectsFromMs + 1.5 * waitsMs + runsMs * (1 + slow.length);
      const { endMs, gapsMs } = await simulate(queues, limitMs);
      expect(endMs).toBeLessThan(limitMs);
      expect(gapsMs[0]).toBeLessThan(4_000 + crashed.suspectMs);
    }),
    { numRuns: 40 },
  );
});

const crashed = { ...quick, suspects: 1 };
const slowCrashed = { durationMs: 20_000, suspects: 3, fromMs: 9_500 };
const oneAfterAnother = (queue: Partial<Queue>) =>
  Array.from({ length: 12 }, (_, index) => ({
    durationMs: 90_000,
    fromMs: index * 60_000,
    ...queue,
  }));

it.each<{ beside: string; queues: Queue[]; byMs: number }>([
  {
    beside: "another queue's last attempts",
    queues: [slowCrashed, slowCrashed, { durationMs: 15_000 }],
    byMs: 70_000,
  },
  {
    beside: 'slow handlers of its own queue and of another',
    queues: [{ durationMs: 60_000, suspects: 1 }, { durationMs: 40_000 }],
    byMs: 65_000,
  },
  {
    beside: 'jobs that leave it a permit only every ten seconds',
    queues: [{ ...crashed, receiveEveryMs: 10_000 }, { durationMs: 45_000 }],
    byMs: 75_000,
  },
  {
    beside: 'many kinds of job that are known to be slow',
    queues: [crashed, ...oneAfterAnother({ latestMs: 90_000 })],
    byMs: 105_000,
  },
  {
    beside: 'many kinds of slow job that have not run yet',
    queues: [crashed, ...oneAfterAnother({})],
    byMs: 155_000,
  },
  {
    beside: 'such kinds and four more last attempts',
    queues: [{ ...crashed, suspects: 5 }, ...oneAfterAnother({})],
    byMs: 160_000,
  },
  {
    beside: 'many kinds of slow job that were quick last time',
    queues: [crashed, ...oneAfterAnother({ latestMs: 10 })],
    byMs: suspectsFromMs + holdUpLimitMs + 90_000,
  },
])('runs an interrupted last attempt in time beside $beside', async ({ queues, byMs }) => {
  expect((await simulate(queues, byMs)).endMs).toBeLessThan(byMs);
});

it('does not pause a queue of jobs that take seconds for the whole of a job that takes minutes', async () => {
  const queues = [{ durationMs: 4_000 }, { durationMs: 120_000 }, crashed];
  const { gapsMs, endMs } = await simulate(queues, 200_000);
  expect(gapsMs[0]).toBeLessThan(20_000);
  expect(endMs).toBeLessThan(135_000);
});

it.each([
  { durationMs: 3_000, suspectMs: 15_000 },
  { durationMs: 3_000, suspectMs: stepMs },
  { durationMs: 15_000, suspectMs: stepMs },
])(
  'starves no queue of $durationMs ms jobs under a long series of $suspectMs ms last attempts',
  async ({ durationMs, suspectMs }) => {
    const series = { ...quick, suspects: Number.POSITIVE_INFINITY, suspectMs };
    const { gapsMs } = await simulate([{ durationMs }, series], 120_000);
    expect(gapsMs[0]).toBeLessThan(3 * durationMs + suspectMs + 2_000);
  },
);

it('pauses the quick queues for a last attempt that starts beside a slow urgent message', () => {
  const pool = {};
  const [holder, other] = [openConsumer(pool, { durationMs: 60_000 }), openConsumer(pool, quick)];
  holder.step(0);
  vi.advanceTimersByTime(10_000);
  const suspect = new Delivery({ receiveCount: 2 } as Message, performance.now(), 60);
  const report = { waitUntil: 'ended', hasLastAttempt: true } as ExchangeReport;
  void holder.isolation.onReceived([suspect], report);
  expect(other.isolation.isPaused).toBe(true);
});

it('lets an idle queue continue if a slow job started just as the turn began, as at startup', () => {
  const consumers = ['holder', 'slow', 'idle'];
  const turn = new Turn(new Set(consumers), () => {});
  const paces = (slowMs: number) =>
    new Map(
      consumers.map((name) => [
        name,
        { runningMs: name === 'slow' ? slowMs : 0, latestMs: undefined },
      ]),
    );
  turn.take('holder', paces(0), false);
  vi.advanceTimersByTime(5_000);
  turn.take('holder', paces(4_990), false);
  expect(consumers.filter((name) => turn.isPaused(name))).toEqual(['slow']);
});

it("does not make one queue's last attempt wait for the whole series of another", () => {
  const turn = new Turn(new Set(['first', 'second']), () => {});
  turn.take('first', new Map(), true);
  turn.take('second', new Map(), false);
  expect(turn.holder).toBe('first');
  turn.open('first');
  turn.take('second', new Map(), false);
  expect([turn.holder, turn.isPaused('first')]).toEqual(['second', true]);
});

it('keeps a queue that has never run paused between quick last attempts', () => {
  const turn = new Turn(new Set(['holder', 'slow', 'new']), () => {});
  const paces = (runningMs: number) =>
    new Map([
      ['slow', { runningMs, latestMs: 60_000 }],
      ['new', { runningMs: 0, latestMs: undefined }],
    ]);
  turn.take('holder', paces(50_000), false);
  vi.advanceTimersByTime(40_000);
  turn.take('holder', paces(30_000), false);
  turn.take('holder', paces(0), true);
  turn.open('holder');
  expect(turn.isPaused('new')).toBe(true);
});
