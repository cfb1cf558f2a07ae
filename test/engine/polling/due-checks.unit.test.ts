import { describe, expect, it, vi } from 'vitest';
import type { WaitingPollsOptions } from '../../../src/engine/polling/waiting-polls.ts';
import {
  due,
  intervalMs,
  maxIntervalMs,
  setUp,
  track,
  untilIdle,
  useFakeTimers,
} from './polls-in-fake-time.ts';

useFakeTimers();

describe('The due check', () => {
  it('runs only while a poll waits', async () => {
    const { poll, checkDueMessages } = setUp();
    await vi.advanceTimersByTimeAsync(10 * intervalMs);
    expect(checkDueMessages).not.toHaveBeenCalled();

    track(poll({ waitMs: 10 * intervalMs }));
    await vi.advanceTimersByTimeAsync(10 * intervalMs);
    const whileWaiting = checkDueMessages.mock.calls.length;
    expect(whileWaiting).toBeGreaterThanOrEqual(7);
    expect(whileWaiting).toBeLessThanOrEqual(14);

    await vi.advanceTimersByTimeAsync(10 * intervalMs);
    expect(checkDueMessages).toHaveBeenCalledTimes(whileWaiting);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('asks about all queues with waiting polls in one query', async () => {
    const { poll, checkDueMessages } = setUp();
    track(poll({ queueId: 'one' }));
    track(poll({ queueId: 'two' }));
    track(poll({ queueId: 'two' }));
    await vi.advanceTimersByTimeAsync(maxIntervalMs);
    expect(checkDueMessages.mock.calls[0]?.[0].queues.map(({ id }) => id)).toEqual(['one', 'two']);
  });

  it('wakes a poll for a message that is there', async () => {
    const { poll, queue } = setUp({ checkDueMessages: async () => due([['queue', -3]]) });
    const answer = track(poll());
    await untilIdle();
    queue.messages = 1;
    await vi.advanceTimersByTimeAsync(maxIntervalMs);
    expect(answer.value).toEqual(['message']);
  });

  it('wakes a poll at the moment when a message becomes due', async () => {
    // Between the first due check, 7.5 to 12.5 seconds from now, and the second.
    const dueInMs = 14_000;
    const dueAtMs = performance.now() + dueInMs;
    const { poll, queue } = setUp({
      intervalMs: 10_000,
      checkDueMessages: async () => due([['queue', dueAtMs - performance.now()]]),
    });
    const answer = track(poll());
    setTimeout(() => {
      queue.messages = 1;
    }, dueInMs);
    await vi.advanceTimersByTimeAsync(dueInMs - 1);
    expect(answer.value).toBeUndefined();
    await vi.advanceTimersByTimeAsync(2);
    expect(answer.value).toEqual(['message']);
  });

  it('wakes all polls of a queue that is gone', async () => {
    const gone = new Error('The queue is gone.');
    const { poll } = setUp({ checkDueMessages: async () => due() });
    let isGone = false;
    const attempt = async () => {
      if (isGone) {
        throw gone;
      }
      return [];
    };
    const ends = Promise.allSettled([poll({ attempt }), poll({ attempt }), poll({ attempt })]);
    await untilIdle();
    isGone = true;
    await vi.advanceTimersByTimeAsync(maxIntervalMs);
    expect((await ends).map(({ status }) => status)).toEqual(Array(3).fill('rejected'));
  });

  it('goes on after a failure', async () => {
    const failure = new Error('The database is away.');
    const checkDueMessages = vi
      .fn<WaitingPollsOptions['checkDueMessages']>()
      .mockRejectedValueOnce(failure)
      .mockResolvedValue(due([['queue', 0]]));
    const { poll, queue, onError } = setUp({ checkDueMessages });
    const answer = track(poll());
    await untilIdle();
    queue.messages = 1;
    await vi.advanceTimersByTimeAsync(2 * maxIntervalMs);
    expect(onError).toHaveBeenCalledWith(failure);
    expect(answer.value).toEqual(['message']);
  });

  it('runs once at a time, also when polls come and go meanwhile', async () => {
    const checkDueMessages = vi.fn<WaitingPollsOptions['checkDueMessages']>(async ({ queues }) => {
      await new Promise((resolve) => setTimeout(resolve, 50));
      return due(queues.map(({ id }) => [id, null]));
    });
    const { poll } = setUp({ checkDueMessages });
    for (let round = 0; round < 5; round += 1) {
      // Waits until a due check is under way, and gives up during it.
      const client = new AbortController();
      const before = checkDueMessages.mock.calls.length;
      const answer = poll({ signal: client.signal });
      while (checkDueMessages.mock.calls.length === before) {
        await vi.advanceTimersByTimeAsync(1);
      }
      client.abort();
      await answer;
    }
    track(poll());
    await vi.advanceTimersByTimeAsync(10 * intervalMs);
    checkDueMessages.mockClear();
    await vi.advanceTimersByTimeAsync(20 * intervalMs);
    // Each takes 50 ms and the pause after it at least 75.
    expect(checkDueMessages.mock.calls.length).toBeLessThanOrEqual(16);
  });

  describe('with many queues', () => {
    const queueIds = Array.from({ length: 2_000 }, (_, index) => `queue-${index}`);

    function pollAll(options: Partial<WaitingPollsOptions> = {}) {
      const all = setUp(options);
      const answers = new Map(queueIds.map((queueId) => [queueId, track(all.poll({ queueId }))]));
      return { ...all, answers };
    }

    /** Lets each have been looked at once, as a new one. */
    async function setUpMany(options: Partial<WaitingPollsOptions> = {}) {
      const all = pollAll(options);
      await untilIdle();
      while (all.checkDueMessages.mock.calls.length < 4) {
        await vi.advanceTimersByTimeAsync(intervalMs);
      }
      all.checkDueMessages.mockClear();
      return all;
    }

    it('asks about some of many queues at a time, and about each in turn', async () => {
      const { checkDueMessages } = await setUpMany();
      await vi.advanceTimersByTimeAsync(4 * maxIntervalMs);
      const asked = checkDueMessages.mock.calls.map(([{ queues }]) => queues.map(({ id }) => id));
      expect(Math.max(...asked.map((ids) => ids.length))).toBe(500);
      expect(new Set(asked.flat())).toEqual(new Set(queueIds));
    });

    it('asks at once about queues with a new poll, and about changed ones', async () => {
      const { checkDueMessages, poll, polls } = await setUpMany();
      polls.onCommit('queue-1234');
      polls.onCommit('not here');
      track(poll({ queueId: 'new' }));
      await vi.advanceTimersByTimeAsync(maxIntervalMs);
      const [{ queues } = { queues: [] }] = checkDueMessages.mock.calls[0] ?? [];
      const ids = queues.map(({ id }) => id);
      expect(ids.slice(0, 2).toSorted()).toEqual(['new', 'queue-1234']);
      expect(ids.length).toBeLessThanOrEqual(502);
      expect(ids).not.toContain('not here');
    });

    it('asks again about a queue with a new poll when a check failed', async () => {
      const { checkDueMessages, poll } = await setUpMany();
      checkDueMessages.mockRejectedValueOnce(new Error('The database is away.'));
      track(poll({ queueId: 'new' }));
      await vi.advanceTimersByTimeAsync(2 * maxIntervalMs);
      const asked = checkDueMessages.mock.calls.map(([{ queues }]) => queues[0]?.id);
      expect(asked.slice(0, 2)).toEqual(['new', 'new']);
    });

    it('wakes a poll when a message becomes due long before the next turn of its queue', async () => {
      vi.spyOn(Math, 'random').mockReturnValue(0.5);
      // After its first turn by more than a second, and before the second, which is after five pauses.
      const dueAtMs = performance.now() + 1_700;
      const { queue, answers } = pollAll({
        intervalMs: 400,
        checkDueMessages: async ({ queues, withinMs }) => {
          const dueInMs = dueAtMs - performance.now();
          return due(
            queues.map(({ id }) => [id, id === 'queue-3' && dueInMs <= withinMs ? dueInMs : null]),
          );
        },
      });
      await vi.advanceTimersByTimeAsync(1_699);
      expect(answers.get('queue-3')?.value).toBeUndefined();
      queue.messages = 1;
      await vi.advanceTimersByTimeAsync(2);
      expect(answers.get('queue-3')?.value).toEqual(['message']);
    });
  });
});
