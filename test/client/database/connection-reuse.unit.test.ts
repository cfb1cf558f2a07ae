import { beforeEach, expect, it, vi } from 'vitest';
import { ConnectionReuse } from '../../../src/client/database/connection-reuse.ts';
import type { Pool } from '../../../src/client/database/pools.ts';

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

/** A pool that only counts, and opens a connection whenever none is idle. */
function openPool(max = 10) {
  const pool = { options: { max }, totalCount: 0, idleCount: 0, waitingCount: 0 };
  const reuse = new ConnectionReuse(pool as Pool);
  let started = 0;
  const run = (durationMs: number, loginMs = 0) =>
    reuse.run(async () => {
      started += 1;
      const totalMs = durationMs + (pool.idleCount === 0 ? loginMs : 0);
      pool.totalCount += pool.idleCount === 0 && pool.totalCount < max ? 1 : 0;
      pool.idleCount = Math.max(pool.idleCount - 1, 0);
      await new Promise((resolve) => setTimeout(resolve, totalMs));
      pool.idleCount += 1;
    });
  /** Runs statements one after the other, which shows how long they usually take. */
  async function warmUp(durationMs: number): Promise<void> {
    for (let count = 0; count < 30; count += 1) {
      void run(durationMs);
      await vi.advanceTimersByTimeAsync(durationMs);
    }
    started = 0;
  }
  return { pool, run, warmUp, started: () => started };
}

it('keeps one connection for statements that overlap now and then', async () => {
  const { pool, run, started } = openPool();
  for (let count = 0; count < 100; count += 1) {
    void Promise.all([run(2), run(2), run(2)]);
    await vi.advanceTimersByTimeAsync(100);
  }
  expect([pool.totalCount, started()]).toEqual([1, 300]);
});

it.each([
  { roundTripMs: 2, connections: 3 },
  { roundTripMs: 20, connections: 10 },
])(
  'opens $connections connections in a busy second, $roundTripMs ms from the database',
  async ({ roundTripMs, connections }) => {
    const { pool, run, warmUp } = openPool();
    await warmUp(roundTripMs);
    for (let caller = 0; caller < 30; caller += 1) {
      void (async () => {
        for (let count = 0; count < 200; count += 1) {
          await run(roundTripMs);
        }
      })();
    }
    await vi.advanceTimersByTimeAsync(1_000);
    expect(pool.totalCount).toBe(connections);
  },
);

it('does not take a start on a busy machine for a distant database', async () => {
  const { pool, run, started } = openPool();
  for (let count = 0; count < 30; count += 1) {
    void run(60, 200);
  }
  await vi.advanceTimersByTimeAsync(2_000);
  expect([pool.totalCount, started()]).toEqual([3, 30]);
});

it('opens no connection for a short burst of many statements', async () => {
  const { pool, run, started } = openPool();
  for (let count = 0; count < 30; count += 1) {
    void run(2);
  }
  await vi.advanceTimersByTimeAsync(1_000);
  expect([pool.totalCount, started()]).toEqual([1, 30]);
});

it.each([
  { usualMs: 1, afterMs: 100 },
  { usualMs: 80, afterMs: 320 },
  { usualMs: 5_000, afterMs: 500 },
])(
  'takes statements for hanging after $afterMs ms if they usually take $usualMs ms',
  async ({ usualMs, afterMs }) => {
    const { pool, run, warmUp, started } = openPool();
    await warmUp(1);
    await warmUp(usualMs);
    Object.assign(pool, { totalCount: 3, idleCount: 3 });
    for (let count = 0; count < 10; count += 1) {
      void run(60_000);
    }
    await vi.advanceTimersByTimeAsync(afterMs - 5);
    expect(started()).toBe(3);
    await vi.advanceTimersByTimeAsync(10);
    expect(started()).toBe(4);
    await vi.advanceTimersByTimeAsync(Math.max(afterMs / 2, 100));
    expect(started()).toBe(5);
  },
);

it('lets a statement past six that hang on a new pool in 1.2 seconds', async () => {
  const { run, started } = openPool();
  for (let count = 0; count < 7; count += 1) {
    void run(60_000);
  }
  await vi.advanceTimersByTimeAsync(1_200);
  expect(started()).toBe(7);
});

it('reads the responses that arrived during a stall before it takes statements for hanging', async () => {
  const { pool, run, warmUp } = openPool();
  await warmUp(1);
  Object.assign(pool, { totalCount: 3, idleCount: 2 });
  void run(60_000);
  void run(60_000);
  void run(1);
  // This response is read just after the timer for the next connection has fired.
  pool.idleCount = 1;
  void run(100);
  await vi.advanceTimersByTimeAsync(150);
  expect(pool.totalCount).toBe(3);
});

it('lets no statement wait long behind one that hangs', async () => {
  const { run, started } = openPool();
  void run(60_000);
  void run(1);
  await vi.advanceTimersByTimeAsync(105);
  expect(started()).toBe(2);
});

it('leaves the waiting to a pool that has become full', async () => {
  const { run, warmUp, started } = openPool(2);
  await warmUp(1);
  for (let count = 0; count < 20; count += 1) {
    void run(60_000);
  }
  await vi.advanceTimersByTimeAsync(205);
  expect(started()).toBe(20);
});
