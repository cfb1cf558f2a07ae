import { beforeEach, expect, it, vi } from 'vitest';
import { ConnectionReuse } from '../../src/client/consumer/database/pools/connection-reuse.ts';
import type { Pool } from '../../src/client/pools.ts';

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

/** A pool that only counts, and opens a connection whenever none is idle. */
function openPool(max = 10) {
  const pool = { options: { max }, totalCount: 0, idleCount: 0, waitingCount: 0 };
  const reuse = new ConnectionReuse(pool as Pool);
  let started = 0;
  const run = (durationMs: number) =>
    reuse.run(async () => {
      started += 1;
      pool.totalCount += pool.idleCount === 0 && pool.totalCount < max ? 1 : 0;
      pool.idleCount = Math.max(pool.idleCount - 1, 0);
      await new Promise((resolve) => setTimeout(resolve, durationMs));
      pool.idleCount += 1;
    });
  return { pool, run, started: () => started };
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
    const { pool, run } = openPool();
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

it('lets no statement wait long behind one that hangs', async () => {
  const { run, started } = openPool();
  void run(60_000);
  void run(1);
  await vi.advanceTimersByTimeAsync(100);
  expect(started()).toBe(2);
});

it('leaves the waiting to a pool that has become full', async () => {
  const { run, started } = openPool(2);
  for (let count = 0; count < 20; count += 1) {
    void run(60_000);
  }
  await vi.advanceTimersByTimeAsync(200);
  expect(started()).toBe(20);
});
