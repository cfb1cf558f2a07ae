import { TrunklineError } from '../../core/errors/error.ts';
import type { Executor } from '../../core/executor.ts';
import type { Message, ReceiveResult } from '../requests/message.ts';
import type { ReceiveMessagesRequest } from '../requests/requests.ts';
import type { Waiters } from './waiters.ts';

export interface LongPollOptions {
  queueName: string;
  /** Ends pauses early when a commit changes the queue. */
  waiters: Waiters | undefined;
  waitTimeSeconds: number;
  /** Longest pause between two receives, in milliseconds. */
  maximumPauseMs: number;
  signal: AbortSignal | undefined;
  /** Asked when the time is up. If it returns true, the poll waits as long again. */
  renew?: (() => boolean) | undefined;
}

/** Runs one receive. A caller that has drained the queue after `unchangedSinceMs` may skip the statement. */
export type ReceiveOnce = (unchangedSinceMs?: number) => Promise<ReceiveResult>;

/**
 * A hidden member of a request to `receiveMessages`. It lets a consumer run its own statement, while that method's
 * checks, tracing and overrides still apply.
 */
export const consumerReceiveKey: unique symbol = Symbol.for('trunkline.consumerReceive');

export interface ConsumerReceive extends Pick<LongPollOptions, 'renew'> {
  /** Gets the request and the executor as an override has passed them on. */
  receiveOnce(
    request: ReceiveMessagesRequest,
    executor: Executor,
    unchangedSinceMs: number | undefined,
  ): Promise<ReceiveResult>;
}

/** Pauses begin short, so that a message that comes right after the first receive is found soon. */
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
  receiveOnce: ReceiveOnce,
  { queueName, waiters, waitTimeSeconds, maximumPauseMs, signal, renew }: LongPollOptions,
): Promise<Message[]> {
  let deadlineMs = performance.now() + waitTimeSeconds * 1000;
  const checkIntervalMs = Math.min(maximumPauseMs, longestWaitMs);
  let paused: PromiseWithResolvers<void> | undefined;
  const endPause = (): void => paused?.resolve();
  let isOverLimit = false;
  let limitedForMs = 0;
  // At the in-flight limit or the rate limit, new messages do not help.
  const leave = waiters?.join(queueName, () => isOverLimit || limitedForMs > 0 || endPause());
  signal?.addEventListener('abort', endPause);
  try {
    for (let pauseMs = firstPauseMs; ; pauseMs *= pauseGrowth) {
      // Created first, because a commit during the receive may be too late for its snapshot.
      paused = Promise.withResolvers();
      limitedForMs = 0;
      const coveredSinceMs = waiters?.coveredSinceMs(queueName, checkIntervalMs);
      const sinceMs =
        coveredSinceMs ??
        (pauseMs === firstPauseMs ? waiters?.unchangedSinceMs(queueName) : undefined);
      const result = await receiveOnce(sinceMs).catch(ignoreOverLimit);
      const found = result?.messages ?? [];
      isOverLimit = result === undefined;
      limitedForMs = result?.report?.limitedForMs ?? 0;
      if (found.length > 0) {
        waiters?.onReceived(queueName, found.some(hasWaited));
      }
      let leftMs = deadlineMs - performance.now();
      if (leftMs <= 0 && !signal?.aborted && renew?.()) {
        leftMs = waitTimeSeconds * 1000;
        deadlineMs = performance.now() + leftMs;
      }
      if (found.length > 0 || leftMs <= 0 || signal?.aborted) {
        return found;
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
      await paused.promise;
      clearTimeout(timer);
      leaveChecks?.();
      if (signal?.aborted) {
        return [];
      }
    }
  } finally {
    signal?.removeEventListener('abort', endPause);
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
