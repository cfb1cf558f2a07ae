import { expect, it, onTestFinished, vi } from 'vitest';
import { type CommitFeed, SharedFeed } from '../../../src/core/watcher/commit-feed.ts';
import { type CommitListener, CommitWatcher } from '../../../src/core/watcher/commit-watcher.ts';

it('ignores a busy queue until it is polled, and then reports what it may have skipped', async () => {
  const queue = { id: '7', name: 'busy' };
  const read = vi
    .fn<CommitFeed['read']>(async () => ({ cursor: '2', queues: [], pauseMs: 1 }))
    .mockResolvedValueOnce({ cursor: '1', queues: [queue], pauseMs: 1 });
  const listener = { isWaiting: () => true, isInterestedIn: vi.fn(() => false), onCommit: vi.fn() };
  const watcher = new CommitWatcher({ read });
  onTestFinished(() => watcher.unwatch(listener));
  watcher.watch(listener);
  await expect
    .poll(() => read.mock.lastCall)
    .toEqual(['2', ['7'], expect.any(Boolean), expect.any(Function)]);
  expect(listener.onCommit).not.toHaveBeenCalled();
  listener.isInterestedIn.mockReturnValue(true);
  await expect.poll(() => read.mock.lastCall).toEqual(['2', [], true, expect.any(Function)]);
  expect(listener.onCommit.mock.calls).toEqual([[queue, false]]);
});

it('blocks only while a polled queue has changed recently', async () => {
  let reported = { id: '7', name: 'unrelated' };
  const read = vi.fn<CommitFeed['read']>(async () => ({
    cursor: '1',
    queues: [reported],
    pauseMs: 0,
  }));
  const listener: CommitListener = {
    isWaiting: () => true,
    isInterestedIn: ({ name }) => name === 'polled',
    onCommit: () => {},
  };
  const watcher = new CommitWatcher({ read });
  onTestFinished(() => watcher.unwatch(listener));
  watcher.watch(listener);
  await expect.poll(() => read.mock.lastCall?.[2]).toBe(false);
  expect(read.mock.calls.filter(([, , mayBlock]) => mayBlock)).toHaveLength(50);
  reported = { id: '8', name: 'polled' };
  await expect.poll(() => read.mock.lastCall?.[2]).toBe(true);
});

it('gives up on a read that gets no response', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const feed = new SharedFeed({ query: () => new Promise(() => {}) });
  await Promise.all([
    expect(feed.read('{[1,)}', [])).rejects.toThrow('no response'),
    vi.advanceTimersByTimeAsync(5_000),
  ]);
});
