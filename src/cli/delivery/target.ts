import { type Message, RetryLaterError } from '../../client/index.ts';

export interface Delivery {
  queue: { name: string; arn: string };
  messages: readonly [Message, ...Message[]];
  /** Aborts at the deadline, with an error that says so. */
  signal: AbortSignal;
  /** Fails one message of a batch. */
  fail(message: Message, error: Error): void;
}

/** Where `push` or `relay` takes messages. */
export interface Target {
  /** It appears in the log, so it must hold no secret. */
  name: string;
  isBatched: boolean;
  /** Rejects as a consumer's handler does, and at the latest when the signal aborts. */
  deliver(delivery: Delivery): Promise<void>;
}

/** A failure that may be due to a deploy, or to a message that crashes the application. */
export class OutageError extends Error {}

/** The target is up, and wants this message later. */
export class ThrottledError extends RetryLaterError {}

/** Returns the error for a failure that uses no attempt. */
export function postponed(reason: string, delaySeconds = 1): RetryLaterError {
  return Object.assign(new RetryLaterError(delaySeconds), { message: reason });
}
