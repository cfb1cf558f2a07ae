import { describe, expect, it, vi } from 'vitest';
import {
  intervalMs,
  maxIntervalMs,
  setUp,
  track,
  untilIdle,
  useFakeTimers,
} from './polls-in-fake-time.ts';

useFakeTimers();

interface Circumstances {
  wakes?: number;
  waitMs?: number;
}

describe('A poll', () => {
  it('returns the messages of its first attempt', async () => {
    const { poll, queue, onWait } = setUp();
    queue.messages = 1;
    expect(await poll()).toEqual(['message']);
    expect(onWait).not.toHaveBeenCalled();
  });

  it('returns empty when its time is up, and not before', async () => {
    const { poll, polls } = setUp();
    const answer = track(poll({ waitMs: 1_000 }));
    await vi.advanceTimersByTimeAsync(999);
    expect(answer.value).toBeUndefined();
    await vi.advanceTimersByTimeAsync(1);
    expect(answer.value).toEqual([]);
    expect(polls.isEmpty).toBe(true);
  });

  it('returns when its time is up though it is woken during every attempt', async () => {
    const { poll, polls } = setUp();
    const attempt = async () => {
      await vi.advanceTimersByTimeAsync(100);
      polls.wake('queue');
      return performance.now() < 60_000 ? [] : ['much too late'];
    };
    expect(await poll({ waitMs: 1_000, attempt })).toEqual([]);
  });

  it('fails with the error of its attempt, and leaves the queue of polls', async () => {
    const { poll, polls } = setUp();
    const failure = new Error('failure');
    await expect(poll({ attempt: () => Promise.reject(failure) })).rejects.toBe(failure);
    expect(polls.isEmpty).toBe(true);
  });
});

describe('A poll of a queue that was found empty', () => {
  it('leaves the first look to the next due check, also for a moment after the last poll', async () => {
    const { poll, polls, queue, checkDueMessages } = setUp();
    track(poll({ waitMs: 1_000 }));
    await vi.advanceTimersByTimeAsync(1_001);
    checkDueMessages.mockClear();
    const answer = track(poll());
    await vi.advanceTimersByTimeAsync(maxIntervalMs);
    expect(queue.attempts).toBe(1);
    expect(checkDueMessages.mock.calls[0]?.[0].queues).toEqual([{ id: 'queue', version: '1' }]);
    queue.messages = 1;
    polls.wake('queue');
    await untilIdle();
    expect(answer.value).toEqual(['message']);
  });

  it.each([
    ['the queue was woken since', { wakes: 1 }],
    ['it waits for a short time only', { waitMs: 5_000 }],
  ])('looks itself when %s', async (_, { wakes = 0, ...options }: Circumstances) => {
    const { poll, polls, queue } = setUp();
    await Promise.all([poll({ waitMs: 1_000 }), vi.advanceTimersByTimeAsync(1_000)]);
    for (let wake = 0; wake < wakes; wake += 1) {
      polls.wake('queue');
    }
    queue.messages = 1;
    expect(await poll(options)).toEqual(['message']);
  });
});

describe('A wake', () => {
  it('wakes one waiting poll of its queue', async () => {
    const { poll, polls, queue } = setUp();
    const answers = [track(poll()), track(poll()), track(poll({ queueId: 'other' }))];
    await untilIdle();
    queue.attempts = 0;
    queue.messages = 1;
    polls.wake('queue');
    await untilIdle();
    expect(answers.map(({ value }) => value)).toEqual([['message'], undefined, undefined]);
    // The finder's, and that of the next one, whose turn it made.
    expect(queue.attempts).toBe(2);
  });

  it.each([
    { hasRateLimit: false, wakes: 0 },
    { hasRateLimit: true, wakes: 1 },
  ])('follows a short receive only under a rate limit: %o', async ({ hasRateLimit, wakes }) => {
    const { polls } = setUp();
    const wake = vi.spyOn(polls, 'wake');
    const poll = polls.join({ id: 'queue', version: '1', hasRateLimit });
    const { signal } = new AbortController();
    await poll.until(
      async () => ['message'],
      performance.now() + 1_000,
      signal,
      () => true,
    );
    poll.leave();
    expect(wake).toHaveBeenCalledTimes(wakes);
  });

  it('wakes no second poll when the first finds nothing', async () => {
    const { poll, polls, queue } = setUp();
    const answers = Array.from({ length: 500 }, () => track(poll()));
    await untilIdle();
    queue.attempts = 0;
    polls.wake('queue');
    await untilIdle();
    expect(queue.attempts).toBe(1);
    expect(answers.every(({ value }) => value === undefined)).toBe(true);
  });

  it('wakes polls one after the other as long as they find something', async () => {
    const { poll, polls, queue } = setUp();
    const answers = Array.from({ length: 10 }, () => track(poll()));
    await untilIdle();
    queue.attempts = 0;
    queue.messages = 4;
    polls.wake('queue');
    await untilIdle();
    expect(answers.filter(({ value }) => value !== undefined)).toHaveLength(4);
    expect(queue.attempts).toBe(5);
  });

  it('is not lost when it comes during an attempt', async () => {
    const { poll, polls, queue } = setUp();
    let isFirst = true;
    const answer = track(
      poll({
        async attempt() {
          if (isFirst) {
            isFirst = false;
            // The statement has looked already and found nothing; its answer is on the way.
            queue.messages = 1;
            polls.wake('queue');
            return [];
          }
          queue.messages -= 1;
          return ['message'];
        },
      }),
    );
    await untilIdle();
    expect(answer.value).toEqual(['message']);
  });

  it('does nothing for a queue that nobody polls', () => {
    const { polls } = setUp();
    polls.wake('queue');
    expect(polls.isEmpty).toBe(true);
  });
});

describe('A client that hangs up', () => {
  it('ends its poll, which is not woken again', async () => {
    const { poll, polls, queue } = setUp();
    const client = new AbortController();
    const gone = track(poll({ signal: client.signal }));
    const other = track(poll());
    await untilIdle();
    client.abort();
    await untilIdle();
    expect(gone.value).toEqual([]);
    queue.messages = 1;
    polls.wake('queue');
    await untilIdle();
    expect(other.value).toEqual(['message']);
  });

  it('passes on a wake that it just got', async () => {
    const { poll, polls, queue } = setUp();
    const client = new AbortController();
    const gone = track(poll({ signal: client.signal }));
    const other = track(poll());
    await untilIdle();
    queue.messages = 1;
    polls.wake('queue');
    client.abort();
    await untilIdle();
    expect(gone.value).toEqual([]);
    expect(other.value).toEqual(['message']);
    expect(queue.messages).toBe(0);
  });

  it('does not begin to wait when it hung up before', async () => {
    const { poll, onWait } = setUp();
    expect(await poll({ signal: AbortSignal.abort() })).toEqual([]);
    expect(onWait).not.toHaveBeenCalled();
  });
});

describe('Closing', () => {
  it('returns all waiting polls empty at once, and later ones after one attempt', async () => {
    const { poll, polls, queue } = setUp();
    const answers = [track(poll()), track(poll()), track(poll({ queueId: 'other' }))];
    await untilIdle();
    polls.close();
    await untilIdle();
    expect(answers.map(({ value }) => value)).toEqual([[], [], []]);
    queue.attempts = 0;
    expect(await poll()).toEqual([]);
    expect(queue.attempts).toBe(1);
  });

  it('ends the due check on close', async () => {
    const { poll, polls, checkDueMessages } = setUp();
    track(poll());
    await untilIdle();
    polls.close();
    await vi.advanceTimersByTimeAsync(10 * intervalMs);
    expect(checkDueMessages).not.toHaveBeenCalled();
  });

  it('ends a poll on close that is woken during every attempt', async () => {
    const { poll, polls } = setUp();
    polls.close();
    let attempts = 0;
    const attempt = async () => {
      attempts += 1;
      polls.wake('queue');
      return attempts < 100 ? [] : ['much too late'];
    };
    expect(await poll({ attempt })).toEqual([]);
  });
});
