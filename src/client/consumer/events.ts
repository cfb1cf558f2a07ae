import type { DeadLetterError } from '../handlers/errors.ts';
import type { Message } from '../requests/message.ts';

/** What a consumer was doing when it met an error that fails no message. */
export type FailedCall =
  | 'receive'
  | 'heartbeat'
  | 'backoff'
  | 'delete'
  | 'dead-letter'
  | 'record-error'
  | 'release'
  | 'transaction'
  | 'maintenance'
  | 'handler';

/** Events of a consumer, with the arguments of their listeners. */
export interface ConsumerEvents {
  /** Messages were received and are about to be handled. */
  received: [messages: readonly Message[]];
  /** A receive waited its time and found nothing, and no last attempt is waiting to start. */
  empty: [];
  /** A handler resolved. */
  handled: [message: Message, details: { durationMs: number }];
  /** A handler rejected, or its transaction could not commit. The message is visible again after the delay. */
  failed: [message: Message, error: unknown, details: { retryInSeconds: number }];
  /** A handled message is gone from the queue. */
  deleted: [message: Message];
  /** A message is in the dead-letter queue. After a failed last attempt, the error's `cause` is what was thrown. */
  deadLettered: [message: Message, error: DeadLetterError];
  /** A message was given back unfinished. It is visible at once, or after the delay of a `RetryLaterError`. */
  released: [message: Message];
  /** A message was no longer the consumer's when its handler ended. Another receive may have it. */
  stale: [message: Message];
  /** A call failed; the consumer goes on. Without a listener it becomes a warning of the process. */
  error: [error: unknown, details: { during: FailedCall }];
  /** The consumer has stopped; `abandoned` handlers ignored their signal and are still running. */
  stopped: [details: { abandoned: number }];
}
