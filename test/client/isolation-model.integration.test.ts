import fc from 'fast-check';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { sliceMs } from '../../src/client/consumer/turn.ts';
import { type Queue, simulate } from './simulated-pool.ts';

beforeEach(() => {
  vi.useFakeTimers();
  vi.spyOn(console, 'error').mockImplementation(() => {});
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const quick = { durationMs: 200 };
const slow = { durationMs: 30_000 };
const interrupted = (count: number) => Array(count).fill('both');
const returning = fc.array(fc.constantFrom('spare', 'last', 'suspect', 'both'), { maxLength: 6 });

const queuesOf = (...attempts: number[]) =>
  fc.array(
    fc.record({
      durationMs: fc.constantFrom(200, 1_500, 8_000),
      latencyMs: fc.integer({ min: 1, max: 30 }),
      attempts: fc.constantFrom(...attempts),
      returning,
      atMs: fc.integer({ min: 0, max: 10_000 }),
    }),
    { minLength: 1, maxLength: 4 },
  );

it('runs every returning message, and no last attempt beside a message from a crash', async () => {
  await fc.assert(
    fc.asyncProperty(queuesOf(2, 3), async (queues) => {
      expect(await simulate(queues)).toMatchObject({ left: 0, endangered: 0 });
    }),
    { numRuns: 30 },
  );
});

it('runs the last of three attempts alone after a crash', async () => {
  await fc.assert(
    fc.asyncProperty(queuesOf(3), async (queues) => {
      expect((await simulate(queues)).accompanied).not.toContain('both');
    }),
    { numRuns: 30 },
  );
});

it('stops no quick queue for long if the interrupted jobs have two attempts', async () => {
  await fc.assert(
    fc.asyncProperty(returning, queuesOf(2), async (returning, others) => {
      const queues = [
        { ...quick, returning, atMs: 15_000 },
        { ...slow, returning: interrupted(2) },
      ];
      const { gapsMs } = await simulate([...queues, ...others]);
      expect(gapsMs[0]).toBeLessThan(sliceMs + 3_000);
    }),
    { numRuns: 5 },
  );
});

it('runs the last of two attempts alone if the jobs are quick', async () => {
  const { accompanied } = await simulate([quick, { ...quick, returning: interrupted(10) }]);
  expect(accompanied).not.toContain('both');
});

it.each<{ beside: string; queues: Queue[]; concurrency?: number; byMs: number }>([
  {
    beside: 'slow first attempts',
    queues: [{ ...quick, returning: interrupted(20) }, slow],
    byMs: 13_000,
  },
  {
    beside: 'the backlog of their own slow queue',
    queues: [{ ...slow, returning: interrupted(4), atMs: 0 }],
    byMs: 95_000,
  },
  {
    beside: 'overlapping slow last attempts',
    queues: [
      { ...quick, returning: interrupted(20) },
      { ...slow, attempts: 1 },
      { durationMs: 17_000, attempts: 1 },
    ],
    byMs: 37_000,
  },
  {
    beside: 'those, if some receives miss them',
    queues: [
      { ...quick, returning: interrupted(3), isContended: true },
      { ...slow, attempts: 1 },
      { durationMs: 17_000, attempts: 1 },
    ],
    byMs: 37_000,
  },
  {
    beside: "slow jobs that want all of a worker's permits",
    queues: [{ ...quick, returning: interrupted(60) }, slow, slow],
    concurrency: 4,
    byMs: 28_000,
  },
  {
    beside: 'slow first attempts, if they must run alone',
    queues: [{ ...quick, returning: interrupted(20), attempts: 3 }, slow],
    byMs: 37_000,
  },
])(
  'starts interrupted last attempts in time beside $beside',
  async ({ queues, concurrency, byMs }) => {
    expect((await simulate(queues, concurrency)).lastStartsMs[0]).toBeLessThan(byMs);
  },
);

it("does not make one queue's last attempt wait for the whole series of another", async () => {
  const { lastStartsMs } = await simulate([
    { ...slow, returning: interrupted(3), atMs: 0 },
    { ...quick, returning: ['both'], latencyMs: 30 },
  ]);
  expect(lastStartsMs[1]).toBeLessThan(33_000);
});

it.each([undefined, 3])(
  'lets others run between attempts that run alone (concurrency: %s)',
  async (concurrency) => {
    const series = { durationMs: 8_000, returning: interrupted(5), attempts: 3, atMs: 0 };
    const { gapsMs } = await simulate([quick, quick, series], concurrency);
    expect(Math.max(...gapsMs)).toBeLessThan(11_000);
  },
);

it('uses the second of two tickets while interrupted last attempts use the first', async () => {
  const { started, lastStartsMs } = await simulate([
    { ...slow, concurrency: 2, returning: interrupted(3), atMs: 0 },
  ]);
  expect(started[0]).toBeGreaterThanOrEqual(6);
  expect(lastStartsMs[0]).toBeLessThan(65_000);
});

it('stops no queue whose messages from the crash wait through a series of slow last attempts', async () => {
  const { gapsMs } = await simulate([
    {
      durationMs: 1_500,
      concurrency: 1,
      attempts: 5,
      returning: ['suspect', 'suspect'],
      atMs: 8_000,
    },
    { durationMs: 61_000, returning: interrupted(5), atMs: 0 },
  ]);
  expect(gapsMs[0]).toBeLessThan(sliceMs + 3_000);
});

it('ends the pause once another process has taken the last attempt', async () => {
  const { gapsMs } = await simulate([
    { ...quick, returning: ['spare'], atMs: 10_000 },
    { ...quick, returning: interrupted(1), untilMs: 1_500 },
    slow,
  ]);
  expect(gapsMs[0]).toBeLessThan(2_000);
});
