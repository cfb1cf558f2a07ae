import { afterEach, beforeEach, vi } from 'vitest';
import {
  WaitingPolls,
  type WaitingPollsOptions,
} from '../../../src/engine/polling/waiting-polls.ts';
import type { DueMessages } from '../../../src/postgres/stores/due-messages.ts';

/** Waiting polls without a database, in time that tests move. */

export function useFakeTimers(): void {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.restoreAllMocks();
    vi.useRealTimers();
  });
}

export const intervalMs = 100;
/** An interval with the most that it is varied by. */
export const maxIntervalMs = intervalMs * 1.25;

/** A queue that is nothing but a number of messages, and polls of it. */
export function setUp(options: Partial<WaitingPollsOptions> = {}) {
  const checkDueMessages = vi.fn<WaitingPollsOptions['checkDueMessages']>(async ({ queues }) =>
    due(queues.map(({ id }) => [id, null])),
  );
  const onError = vi.fn();
  const onWait = vi.fn();
  const polls = new WaitingPolls({
    checkDueMessages,
    onError,
    onWait,
    intervalMs,
    ...options,
  });
  const queue = { messages: 0, attempts: 0 };

  async function take(): Promise<string[]> {
    queue.attempts += 1;
    if (queue.messages === 0) {
      return [];
    }
    queue.messages -= 1;
    return ['message'];
  }

  async function poll(
    options: {
      queueId?: string;
      waitMs?: number;
      signal?: AbortSignal;
      version?: string;
      attempt?: () => Promise<string[]>;
    } = {},
  ): Promise<string[]> {
    const { queueId = 'queue', version = '1', waitMs = 20_000, attempt = take } = options;
    const signal = options.signal ?? new AbortController().signal;
    const deadlineMs = performance.now() + waitMs;
    if (await polls.staysEmpty({ id: queueId, version }, deadlineMs, signal)) {
      return [];
    }
    const joined = polls.join({ id: queueId, version });
    try {
      return await joined.until(attempt, deadlineMs, signal);
    } finally {
      joined.leave();
    }
  }

  return { polls, queue, poll, checkDueMessages, onError, onWait };
}

/** What a due check returns. */
export function due(dueInMs: Iterable<[string, number | null]> = []): DueMessages {
  return new Map(dueInMs);
}

/** Lets everything happen that needs no time. */
export async function untilIdle(): Promise<void> {
  await vi.advanceTimersByTimeAsync(0);
}

export function track<Result>(promise: Promise<Result>): { value: Result | undefined } {
  const tracked: { value: Result | undefined } = { value: undefined };
  void promise.then((value) => {
    tracked.value = value;
  });
  return tracked;
}
