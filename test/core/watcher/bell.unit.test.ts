import { beforeEach, expect, it, vi } from 'vitest';
import { Bell } from '../../../src/core/watcher/bell.ts';

const onCommit = vi.fn();
let bell: Bell;

beforeEach(() => {
  vi.useFakeTimers();
  onCommit.mockClear();
  bell = new Bell(onCommit);
  return () => vi.useRealTimers();
});

function read(
  cursor = '{[1,)}',
  { hasUnseen = false, queues = [{ id: '7', name: 'known' }] } = {},
) {
  const ring = bell.beforeRead();
  bell.afterRead({
    cursor,
    queues,
    pauseMs: 0,
    ...(ring && { bell: { wasHeard: true, hasUnseen } }),
  });
  return ring;
}

async function sleptMs(maximumMs = 500) {
  const startedAtMs = performance.now();
  let endedAtMs = Number.NaN;
  void bell.sleep(maximumMs).then(() => {
    endedAtMs = performance.now();
  });
  await vi.advanceTimersByTimeAsync(0);
  if (Number.isNaN(endedAtMs)) {
    await vi.advanceTimersToNextTimerAsync();
  }
  return endedAtMs - startedAtMs;
}

it('sleeps through the rings of known queues, for at most the longest pause', async () => {
  read()?.('7');
  expect(onCommit.mock.calls).toEqual([[{ id: '7', name: 'known' }]]);
  expect([await sleptMs(60_000), await sleptMs(20)]).toEqual([500, 20]);
});

it('wakes together with the other periodic tasks while it finds nothing', async () => {
  await vi.advanceTimersByTimeAsync(120);
  read();
  expect(await sleptMs()).toBe(500);
  read('{[1,)}', { queues: [] });
  expect(await sleptMs()).toBe(380);
});

it('reads once for a queue that no read names', async () => {
  read()?.('8');
  expect(await sleptMs()).toBe(0);
  read()?.('8');
  expect(await sleptMs()).toBe(500);
});

it('rereads at doubling intervals after an empty ring, while a delta is unseen', async () => {
  read()?.('');
  const sleeps = [await sleptMs()];
  for (const hasUnseen of [true, true, true, true, false]) {
    read('{[1,)}', { hasUnseen });
    sleeps.push(await sleptMs());
  }
  expect(sleeps).toEqual([0, 2, 2, 4, 8, 500]);
});

it.each([
  ['200 deltas', 20, 0, true],
  ['400 deltas', 40, 0, false],
  ['20 collisions', 0, 2, false],
])('decides whether to listen at %s a second', async (_, deltas, collisions, listens) => {
  let ring = read();
  for (let step = 1; step <= 30; step += 1) {
    for (let count = 0; count < collisions; count += 1) {
      ring?.('');
    }
    await vi.advanceTimersByTimeAsync(100);
    ring = read(`{[${1 + step * deltas},)}`);
  }
  expect(ring !== undefined).toBe(listens);
});

it('vouches for no commit while its reads hang or its cursor overflows', async () => {
  read();
  expect(bell.completeSinceMs).toBe(0);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(bell.completeSinceMs).toBe(Number.POSITIVE_INFINITY);
  const gaps = Array.from({ length: 100 }, (_, index) => `[${2 * index},${2 * index + 1}),`);
  read(`{${gaps.join('')}[201,)}`);
  expect(bell.completeSinceMs).toBe(performance.now());
});
