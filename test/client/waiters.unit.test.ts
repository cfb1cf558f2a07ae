import { beforeEach, expect, it, vi } from 'vitest';
import { Waiters } from '../../src/client/watcher/waiters.ts';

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
