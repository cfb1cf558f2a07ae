import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Consumer, DatabaseSource, Trunkline } from '../../../../src/client/index.ts';
import type { Tracing } from '../../../../src/client/requests/tracing.ts';
import { Waiters } from '../../../../src/client/watcher/waiters.ts';
import { alignedPauseMs } from '../../../../src/core/timers.ts';

const report = JSON.stringify({
  deleted: [],
  hasMore: false,
  limitsInFlight: false,
  limitsRate: false,
  waitUntil: null,
});

beforeEach(() => {
  vi.useFakeTimers();
  // Unlike a returned function, this runs after the consumer has stopped.
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
});

/** A consumer of a queue that stays empty, in a database that answers at once until it hangs. */
function openConsumer(tracing?: Tracing) {
  const database = {
    isHanging: false,
    transaction: vi.fn(),
    async query(text: string) {
      if (database.isHanging) {
        await new Promise(() => {});
      }
      const name = text.includes('pg_proc') ? '_find_commits' : 'jobs';
      return { rows: [text.includes('_for_consumer') ? { message_id: null, report } : { name }] };
    },
  };
  const trunkline = new Trunkline(database, { watchCommits: false, ...(tracing && { tracing }) });
  const source = new DatabaseSource(trunkline, 'jobs');
  const options = { source, maintenance: false, requestTimeoutMs: 1_000, handler: async () => {} };
  const [onEmpty, onError] = [vi.fn(), vi.fn()];
  const consumer = new Consumer(options).on('empty', onEmpty).on('error', onError);
  const polls = vi.spyOn(Waiters.prototype, 'join');
  // On real timers, a stop that waits for a hanging database would go on during the tests of other files.
  onTestFinished(async () => {
    await Promise.all([consumer.stop(), vi.advanceTimersByTimeAsync(60_000)]);
  });
  return { database, trunkline, source, consumer, onEmpty, onError, polls };
}

it('keeps one long poll open, and reports it as empty every waitTimeSeconds', async () => {
  const { consumer, onEmpty, onError, polls } = openConsumer();
  consumer.start();
  await vi.advanceTimersByTimeAsync(100_100);
  expect([polls, onEmpty, onError].map(({ mock }) => mock.calls.length)).toEqual([1, 5, 0]);
  expect(Date.now() - Number(consumer.lastReceiveAt)).toBeLessThan(200);
});

it('stops from the empty event of such a poll', async () => {
  const { consumer } = openConsumer();
  consumer.on('empty', () => void consumer.stop()).start();
  await vi.advanceTimersByTimeAsync(20_100);
  await vi.waitFor(() => expect(consumer.state).toBe('stopped'));
});

it('still gives up on a receive that hangs', async () => {
  const { database, consumer, onError } = openConsumer();
  consumer.start();
  await vi.advanceTimersByTimeAsync(40_100);
  database.isHanging = true;
  await vi.advanceTimersByTimeAsync(23_000);
  expect(onError.mock.calls[0]?.[0]).toMatchObject({ name: 'TimeoutError' });
});

it.each(['receive', 'receiveMessages', 'tracing'])(
  'returns from every long poll if the application supplies %s',
  async (supplied) => {
    const tracing = { receive: (_: string, work: () => unknown) => work() } as Tracing;
    const { trunkline, source, consumer, polls } = openConsumer(
      supplied === 'tracing' ? tracing : undefined,
    );
    if (supplied === 'receive') {
      source.receive = source.receive.bind(source);
    } else if (supplied === 'receiveMessages') {
      trunkline.receiveMessages = trunkline.receiveMessages.bind(trunkline);
    }
    consumer.start();
    await vi.advanceTimersByTimeAsync(40_100);
    expect(polls).toHaveBeenCalledTimes(3);
  },
);

it.each([
  { nowMs: 1_120.5, intervalMs: 500, pauseMs: 380 },
  { nowMs: 1_120.5, intervalMs: 1_000, pauseMs: 880 },
  { nowMs: 1_120.5, intervalMs: 1_000, earlyMs: 500, pauseMs: 380 },
  { nowMs: 1_499.5, intervalMs: 500, pauseMs: 500 },
  { nowMs: 1_500.2, intervalMs: 2.5, pauseMs: 2.5 },
])('pauses for $pauseMs of $intervalMs ms at $nowMs', ({ nowMs, intervalMs, earlyMs, pauseMs }) => {
  vi.spyOn(performance, 'now').mockReturnValue(nowMs);
  expect(alignedPauseMs(intervalMs, earlyMs)).toBe(pauseMs);
});
