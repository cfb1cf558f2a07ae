import { TrunklineError } from '../../core/errors/error.ts';
import type { Executor } from '../../core/executor.ts';
import type { Message } from '../requests/message.ts';
import type { ReceiveMessagesRequest } from '../requests/requests.ts';
import type { Waiters } from './waiters.ts';

export interface LongPollOptions {
  queueName: string;
  /** Ends pauses early when a commit changes the queue. */
  waiters: Waiters | undefined;
  waitTimeSeconds: number;
  /** Longest pause between two looks, in milliseconds. */
  maximumPauseMs: number;
  signal: AbortSignal | undefined;
  renew?: ReceiveOnce<Message>['renew'];
}

/**
 * Runs a receive. If the queue's rate allows no message, it calls `onLimited` with the time until it does. A caller
 * that has drained the queue after `unchangedSinceMs` may skip the receive.
 */
export interface ReceiveOnce<Item> {
  (onLimited?: (waitMs: number) => void, unchangedSinceMs?: number): Promise<Item[]>;
  /** Asked when the time of a long poll is up. If it returns true, the poll waits as long again. */
  renew?: (() => boolean) | undefined;
}

/** A hidden member of a request to `receiveMessages`, with which a consumer replaces the statement. */
export const lookKey: unique symbol = Symbol.for('trunkline.look');

export type LookFor = (request: ReceiveMessagesRequest, executor: Executor) => ReceiveOnce<Message>;

/** Pauses begin short, so that a message that comes right after the first look is found soon. */
const firstPauseMs = 20;
const pauseGrowth = 1.6;
const longestWaitMs = 20_000;

export const defaultMaximumPauseMs = 500;

/**
 * Receives until there is a message or the time is up, with jittered backoff. Polling finds what no commit announces,
 * such as expiring delays and visibility timeouts, and everything else while the watcher is down. The pool's shared
 * checks take over when the backoff ends, or immediately if `skipsBackoff`.
 */
export async function pollUntilFound(
  look: ReceiveOnce<Message>,
  { queueName, waiters, waitTimeSeconds, maximumPauseMs, signal, renew }: LongPollOptions,
): Promise<Message[]> {
  let deadlineMs = performance.now() + waitTimeSeconds * 1000;
  const checkIntervalMs = Math.min(maximumPauseMs, longestWaitMs);
  let endPause = (): void => {};
  let isOverLimit = false;
  let limitedForMs = 0;
  // At the in-flight limit or the rate limit, new messages do not help.
  const leave = waiters?.join(queueName, () => isOverLimit || limitedForMs > 0 || endPause());
  const onAbort = (): void => endPause();
  signal?.addEventListener('abort', onAbort);
  try {
    for (let pauseMs = firstPauseMs; ; pauseMs *= pauseGrowth) {
      // Created first, because a commit during the receive may be too late for its snapshot.
      const paused = new Promise<void>((resolve) => {
        endPause = resolve;
      });
      limitedForMs = 0;
      const coveredSinceMs = waiters?.coveredSinceMs(queueName, checkIntervalMs);
      const sinceMs =
        coveredSinceMs ??
        (pauseMs === firstPauseMs ? waiters?.unchangedSinceMs(queueName) : undefined);
      const found = await look((waitMs) => {
        limitedForMs = waitMs;
      }, sinceMs).catch(ignoreOverLimit);
      isOverLimit = found === undefined;
      if (found?.length) {
        waiters?.onReceived(queueName, found.some(hasWaited));
      }
      let leftMs = deadlineMs - performance.now();
      if (leftMs <= 0 && !signal?.aborted && renew?.()) {
        leftMs = waitTimeSeconds * 1000;
        deadlineMs = performance.now() + leftMs;
      }
      if (found?.length || leftMs <= 0 || signal?.aborted) {
        return found ?? [];
      }
      waiters?.watch();
      const leaveChecks =
        limitedForMs > maximumPauseMs ||
        pauseMs > maximumPauseMs ||
        coveredSinceMs !== undefined ||
        waiters?.skipsBackoff(queueName)
          ? waiters?.idleChecks(checkIntervalMs).add(queueName, endPause)
          : undefined;
      const backoffMs = Math.min(pauseMs, maximumPauseMs) * (0.75 + Math.random() / 2);
      let waitMs = leaveChecks ? leftMs : backoffMs;
      if (limitedForMs > 0) {
        // The minimum keeps many polls from racing for every single token.
        const untilTokenMs = Math.max(limitedForMs, firstPauseMs * (0.5 + Math.random()));
        waitMs = leaveChecks ? untilTokenMs : Math.min(untilTokenMs, maximumPauseMs);
      }
      const timer = setTimeout(endPause, Math.min(waitMs, leftMs));
      await paused;
      clearTimeout(timer);
      leaveChecks?.();
      if (signal?.aborted) {
        return [];
      }
    }
  } finally {
    signal?.removeEventListener('abort', onAbort);
    leave?.();
  }
}

/** Whether a message may have become visible without a commit, at the end of a delay or a timeout. */
function hasWaited({ receiveCount, sentAt, firstReceivedAt }: Message): boolean {
  return receiveCount > 1 || firstReceivedAt.getTime() - sentAt.getTime() >= 1_000;
}

/** A long poll of a queue with too many messages in flight gets no error, as on AWS. */
function ignoreOverLimit(error: unknown): undefined {
  if (error instanceof TrunklineError && error.code === 'OverLimit') {
    return undefined;
  }
  throw error;
}
