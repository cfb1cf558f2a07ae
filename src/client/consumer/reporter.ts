import type { EventEmitter } from 'node:events';
import { ReceiptHandleExpiredError } from '../error.ts';
import type { Message } from '../message.ts';
import { type DeadLetterError, HandlerAbortedError, NotStartedError } from './errors.ts';
import type { ConsumerEvents, FailedCall } from './events.ts';
import { describeDuration, framesOf, LimitedLog, print, reasonOf } from './log.ts';
import { isRefusal } from './refusal.ts';

/** An outage makes all of these fail again and again, with a series of errors that say the same. */
const callsToSource: readonly FailedCall[] = [
  'receive',
  'heartbeat',
  'delete',
  'release',
  'maintenance',
];

/** Emits a consumer's events. A failure that no listener takes goes to standard error instead. */
export class Reporter {
  lastReceiveAt: Date | undefined;
  readonly #events: EventEmitter<ConsumerEvents>;
  readonly #source: { readonly queueName?: string };
  readonly #visibilityTimeout: number;
  #failingSinceMs: number | undefined;
  // Each kind has its own limit, so that a flood of retries cannot hide a dead letter.
  readonly #failures = new LimitedLog(() => `failed messages of ${this.#queue}`, print);
  readonly #deadLetters = new LimitedLog(() => `dead letters of ${this.#queue}`, print);
  readonly #losses = new LimitedLog(() => `lost messages of ${this.#queue}`, print);
  readonly #interruptions = new LimitedLog(() => `interrupted messages of ${this.#queue}`, print);
  readonly #errors = new LimitedLog(
    () => `errors of ${this.#queue}`,
    (line) => process.emitWarning(line, 'TrunklineConsumer'),
  );

  constructor(
    events: EventEmitter<ConsumerEvents>,
    source: { readonly queueName?: string },
    visibilityTimeout: number,
  ) {
    this.#visibilityTimeout = visibilityTimeout;
    this.#events = events;
    this.#source = source;
  }

  /** Returns whether anyone listens. What a listener throws is thrown later, so that it does not fail the message. */
  tell<Event extends keyof ConsumerEvents>(
    event: Event,
    ...details: ConsumerEvents[Event]
  ): boolean {
    try {
      return this.#events.emit<keyof ConsumerEvents>(event, ...details);
    } catch (error) {
      queueMicrotask(() => {
        throw error;
      });
      return true;
    }
  }

  get isReceiveFailing(): boolean {
    return this.#failingSinceMs !== undefined;
  }

  noteReceive(): void {
    const sinceMs = this.#failingSinceMs;
    this.lastReceiveAt = new Date();
    this.#failingSinceMs = undefined;
    if (sinceMs !== undefined && this.#events.listenerCount('error') === 0) {
      this.#errors.write(
        () =>
          `The consumer of ${this.#queue} has recovered after ${describeDuration(performance.now() - sinceMs)}.`,
      );
    }
  }

  failed(message: Message, error: unknown, retryInSeconds: number): void {
    if (!this.tell('failed', message, error, { retryInSeconds })) {
      const { messageId, receiveCount } = message;
      this.#failures.write(
        () =>
          `Message ${messageId} of ${this.#queue} failed on receive ${receiveCount}: ${reasonOf(error, message)}${framesOf(error)}`,
      );
    }
  }

  stale(message: Message): void {
    if (!this.tell('stale', message)) {
      this.#losses.write(
        () =>
          `Message ${message.messageId} of ${this.#queue} was lost, and may be handled again: its visibility timeout ended, or something else deleted it. If handlers block the event loop, raise the Consumer's option visibilityTimeout (${this.#visibilityTimeout} s). The queue's own attribute does not apply.`,
      );
    }
  }

  /** No event says why the message was released, and nothing else would reveal a job that every deploy interrupts. */
  interrupted({ messageId, sentAt }: Message, durationMs: number): void {
    this.#interruptions.write(
      () =>
        `Message ${messageId} of ${this.#queue} was interrupted by a stop after running for ${describeDuration(durationMs)}, and returns to the queue. It is ${describeDuration(Date.now() - Number(sentAt))} old.`,
    );
  }

  /** The handler failed after its message was lost, and no event has its error, so that is always printed. */
  failedStale(message: Message, cause: unknown): void {
    this.stale(message);
    const isOnlyLoss = [cause, Object(cause).cause].some(
      (each) =>
        each instanceof HandlerAbortedError ||
        each instanceof NotStartedError ||
        each instanceof ReceiptHandleExpiredError,
    );
    if (!isOnlyLoss) {
      this.#failures.write(
        () =>
          `Message ${message.messageId} of ${this.#queue} failed after it was lost: ${reasonOf(cause, message)}${framesOf(cause)}`,
      );
    }
  }

  deadLettered(message: Message, error: DeadLetterError): void {
    if (!this.tell('deadLettered', message, error)) {
      this.#deadLetters.write(
        () =>
          `Message ${message.messageId} of ${this.#queue} was dead-lettered: ${reasonOf(error, message)}`,
      );
    }
  }

  /** No event can report these messages, because the receive does not return them. */
  deadLetteredByReceive(): void {
    this.#deadLetters.write(
      () =>
        `Messages of ${this.#queue} were dead-lettered because they had no attempts left, as happens after crashes.`,
    );
  }

  error(error: unknown, during: FailedCall): void {
    this.#nameMissingQueue(error);
    if (during === 'receive') {
      this.#failingSinceMs ??= performance.now();
    }
    if (this.#events.listenerCount('error') > 0) {
      this.tell('error', error, { during });
    } else {
      this.#errors.write(
        () => `A consumer's ${during} failed for ${this.#queue}: ${reasonOf(error)}`,
        callsToSource.includes(during) && !isRefusal(error) ? 'outage' : undefined,
      );
    }
  }

  /** Says how many lines were left out so far, at the end of a session. */
  flush(): void {
    this.#failingSinceMs = undefined;
    for (const log of [
      this.#failures,
      this.#deadLetters,
      this.#losses,
      this.#interruptions,
      this.#errors,
    ]) {
      log.flush();
    }
  }

  get #queue(): string {
    const { queueName } = this.#source;
    return queueName === undefined ? 'an unnamed queue' : `the queue ${queueName}`;
  }

  /** SQS does not say which queue is missing. */
  #nameMissingQueue(error: unknown): void {
    const { name, code, message } = Object(error);
    const { queueName } = this.#source;
    const isMissing = name === 'QueueDoesNotExist' || code === 'QueueDoesNotExist';
    if (isMissing && queueName && !String(message).includes(` ${queueName}`)) {
      Reflect.set(Object(error), 'message', `${message} Its name is ${queueName}.`);
    }
  }
}
