import { Pool } from 'pg';
import { beforeEach, expect, it, vi } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { Waiters, waitersOf } from '../../../src/client/watcher/waiters.ts';

const queue = { id: '1', name: 'jobs' };
const wake = vi.fn();
let waiters: Waiters;

beforeEach(() => {
  vi.useFakeTimers();
  wake.mockClear();
  waiters = new Waiters(undefined, { query: vi.fn() }, false);
  return () => vi.useRealTimers();
});

function commit(times = 1) {
  for (let count = 0; count < times; count += 1) {
    waiters.onCommit(queue);
  }
}

it('gives other processes a head start after three commits without a message', () => {
  waiters.join(queue.name, wake);
  commit(4);
  expect(wake).toHaveBeenCalledTimes(3);
  vi.advanceTimersByTime(5);
  expect(wake).toHaveBeenCalledTimes(4);
});

it('wakes at once again after a message', () => {
  waiters.join(queue.name, wake);
  commit(3);
  waiters.onReceived(queue.name, false);
  commit(3);
  expect(wake).toHaveBeenCalledTimes(6);
});

it('does not count commits that find no poll waiting', () => {
  waiters.join(queue.name, wake)();
  commit(10);
  waiters.join(queue.name, wake);
  commit();
  expect(wake).toHaveBeenCalledTimes(1);
});

it('wakes at once for its own send', () => {
  waiters.join(queue.name, wake);
  commit(3);
  waiters.onOwnCommit(queue.name);
  expect(wake).toHaveBeenCalledTimes(4);
});

it("lets an idle check wait for the connection of a consumer's statement", async () => {
  const pool = new Pool();
  const connect = () => new Promise((_, reject) => setTimeout(reject, 50, new Error('Refused')));
  const query = vi.fn(async () => ({ rows: [] }));
  Object.assign(pool, { connect, query });
  const source = new DatabaseSource(new Trunkline(pool), queue.name);
  source.ping(new AbortController()).catch(() => {});
  const leave = waitersOf(pool, { watchesCommits: false })?.idleChecks(10).add(queue.name, wake);
  await vi.advanceTimersByTimeAsync(40);
  expect(query).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(15);
  expect(query).toHaveBeenCalledOnce();
  leave?.();
});
