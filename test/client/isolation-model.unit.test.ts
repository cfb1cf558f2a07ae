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
const repeat = (count: number, kind: 'last' | 'suspect' | 'once' | 'looping') =>
  Array(count).fill(kind);

const queuesOf = (...kinds: NonNullable<Queue['returning']>) =>
  fc.array(
    fc.record({
      durationMs: fc.constantFrom(200, 1_500, 8_000),
      latencyMs: fc.integer({ min: 1, max: 30 }),
      returning: fc.array(fc.constantFrom(...kinds), { maxLength: 6 }),
      atMs: fc.integer({ min: 0, max: 10_000 }),
    }),
    { minLength: 1, maxLength: 4 },
  );

it('runs every returning message, and no last attempt beside a message from a crash', async () => {
  await fc.assert(
    fc.asyncProperty(queuesOf('spare', 'last', 'suspect', 'once', 'looping'), async (queues) => {
      expect(await simulate(queues)).toMatchObject({ left: 0, endangered: 0 });
    }),
    { numRuns: 30 },
  );
});

it('runs the last attempts of a crash loop alone', async () => {
  await fc.assert(
    fc.asyncProperty(queuesOf('spare', 'last', 'suspect', 'looping'), async (queues) => {
      expect((await simulate(queues)).accompanied).not.toContain('looping');
    }),
    { numRuns: 30 },
  );
});

it('stops no quick queue for long after a single crash', async () => {
  const returning = fc.array(fc.constantFrom('last', 'suspect', 'once'), { maxLength: 6 });
  await fc.assert(
    fc.asyncProperty(returning, queuesOf('last', 'suspect', 'once'), async (returning, others) => {
      const queues = [
        { ...quick, returning, atMs: 15_000 },
        { ...slow, returning: repeat(2, 'once') },
      ];
      const { gapsMs } = await simulate([...queues, ...others]);
      expect(gapsMs[0]).toBeLessThan(sliceMs + 3_000);
    }),
    { numRuns: 5 },
  );
});

it('runs the last attempts of quick jobs alone after a single crash', async () => {
  const { accompanied } = await simulate([quick, { ...quick, returning: repeat(10, 'once') }]);
  expect(accompanied).not.toContain('once');
});

it.each<{ beside: string; queues: Queue[]; concurrency?: number; byMs: number }>([
  {
    beside: 'slow first attempts',
    queues: [{ ...quick, returning: repeat(20, 'once') }, slow],
    byMs: 13_000,
  },
  {
    beside: 'the backlog of their own slow queue',
    queues: [{ ...slow, returning: repeat(4, 'once'), atMs: 0 }],
    byMs: 95_000,
  },
  {
    beside: 'overlapping slow last attempts',
    queues: [
      { ...quick, returning: repeat(20, 'once') },
      { ...slow, backlog: 'last' },
      { durationMs: 17_000, backlog: 'last' },
    ],
    byMs: 37_000,
  },
  {
    beside: "slow jobs that want all of a worker's permits",
    queues: [{ ...quick, returning: repeat(20, 'once') }, slow, slow],
    concurrency: 4,
    byMs: 15_000,
  },
  {
    beside: 'slow first attempts, in a crash loop',
    queues: [{ ...quick, returning: repeat(20, 'looping') }, slow],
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
    { ...slow, returning: repeat(3, 'once'), atMs: 0 },
    { ...quick, returning: ['once'], latencyMs: 30 },
  ]);
  expect(lastStartsMs[1]).toBeLessThan(33_000);
});

it.each([undefined, 3])(
  'lets others run between the last attempts of a crash loop (concurrency: %s)',
  async (concurrency) => {
    const series = { durationMs: 8_000, returning: repeat(5, 'looping'), atMs: 0 };
    const { gapsMs } = await simulate([quick, quick, series], concurrency);
    expect(Math.max(...gapsMs)).toBeLessThan(11_000);
  },
);
