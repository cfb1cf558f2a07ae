import { beforeEach, expect, it, vi } from 'vitest';
import {
  ConnectionReuse,
  maxActiveStatements as limit,
  type TurnOptions,
} from '../../../src/client/database/connection-reuse.ts';
import type { Pool } from '../../../src/core/pools/pg-pool.ts';

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

/** A pool that only counts, and opens a connection whenever none is idle. */
function openPool({ max = 10, idleCount = 0 } = {}) {
  const pool = { options: { max }, totalCount: idleCount, idleCount, waitingCount: 0 };
  const reuse = new ConnectionReuse(pool as Pool);
  let started = 0;
  const run = (durationMs: number, options?: TurnOptions) =>
    reuse.run(async () => {
      started += 1;
      pool.totalCount += pool.idleCount === 0 && pool.totalCount < max ? 1 : 0;
      pool.idleCount = Math.max(pool.idleCount - 1, 0);
      await new Promise((resolve) => setTimeout(resolve, durationMs));
      pool.idleCount += 1;
    }, options);
  function runMany(statements: number, durationMs: number): void {
    for (let count = 0; count < statements; count += 1) {
      void run(durationMs);
    }
  }
  return { pool, reuse, run, runMany, started: () => started };
}

it('keeps one connection for statements that overlap now and then', async () => {
  const { pool, run, started } = openPool();
  for (let count = 0; count < 100; count += 1) {
    void Promise.all([run(2), run(2), run(2)]);
    await vi.advanceTimersByTimeAsync(100);
  }
  expect([pool.totalCount, started()]).toEqual([1, 300]);
});

it('opens no connection for a short burst of many statements', async () => {
  const { pool, runMany, started } = openPool();
  runMany(30, 2);
  await vi.advanceTimersByTimeAsync(1_000);
  expect([pool.totalCount, started()]).toEqual([1, 30]);
});

it.each([2, 20, 300])('grows only to the limit if statements take %i ms', async (durationMs) => {
  const { pool, runMany, started } = openPool();
  runMany(500, durationMs);
  await vi.advanceTimersByTimeAsync(500 * durationMs);
  expect([pool.totalCount, started()]).toEqual([limit, 500]);
});

it('leaves the other idle connections alone, so that they close', async () => {
  const { pool, runMany } = openPool({ idleCount: 10 });
  runMany(50, 20);
  await vi.advanceTimersByTimeAsync(150);
  expect(pool.idleCount).toBe(10 - limit);
});

it('opens one connection for each 100 ms of waiting', async () => {
  const { runMany, started } = openPool();
  runMany(10, 60_000);
  await vi.advanceTimersByTimeAsync(195);
  expect(started()).toBe(2);
});

it('starts urgent statements first and in order, once the running ones hang', async () => {
  const { reuse, runMany } = openPool({ idleCount: 10 });
  runMany(30, 60_000);
  const order: string[] = [];
  for (const name of ['first', 'second']) {
    void reuse.run(async () => order.push(name), { isUrgent: true });
  }
  await vi.advanceTimersByTimeAsync(495);
  expect(order).toEqual([]);
  await vi.advanceTimersByTimeAsync(10);
  expect(order).toEqual(['first', 'second']);
});

it('reads the responses that arrived during a stall before it takes statements for hanging', async () => {
  const { pool, runMany } = openPool({ idleCount: limit });
  // Each response is read just after the timer of its statement has fired.
  runMany(30, 500);
  await vi.advanceTimersByTimeAsync(750);
  expect(pool.totalCount).toBe(limit);
});

it('lets nothing wait for callers whose statements keep hanging', async () => {
  const { run } = openPool();
  for (const caller of [{}, {}, {}, {}, {}, {}]) {
    void (async () => {
      for (let count = 0; count < 20; count += 1) {
        await run(750, { caller });
      }
    })();
  }
  await vi.advanceTimersByTimeAsync(3_000);
  let finished = 0;
  void (async () => {
    for (; finished < 1_000; finished += 1) {
      await run(1);
    }
  })();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(finished).toBe(1_000);
});

it('keeps taking turns on a small pool that only its own statements fill', async () => {
  const { runMany, started } = openPool({ max: 2, idleCount: 2 });
  runMany(20, 60_000);
  await vi.advanceTimersByTimeAsync(50);
  expect(started()).toBe(2);
});

it('leaves the waiting to a pool that others have filled', async () => {
  const { pool, run, started } = openPool();
  pool.totalCount = 10;
  for (let count = 0; count < 20; count += 1) {
    void run(60_000);
    pool.waitingCount += 1;
  }
  expect(started()).toBe(20);
});
