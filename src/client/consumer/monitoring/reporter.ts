import type { EventEmitter } from 'node:events';
import { ReceiptHandleExpiredError } from '../../../core/errors/error.ts';
import { emitWarning } from '../../../core/standard-error.ts';
import {
  type DeadLetterError,
  HandlerAbortedError,
  NotStartedError,
} from '../../handlers/errors.ts';
import type { Message } from '../../requests/message.ts';
import { warnOnce } from '../../shared/warn-once.ts';
import type { Delivery } from '../delivery.ts';
import type { ConsumerEvents, FailedCall } from '../events.ts';
import { isRefusal } from '../refusal.ts';
import type { CallOptions } from '../source.ts';
import { describeDuration, framesToLog, LimitedLog, minuteMs, print, reasonOf } from './log.ts';

const maxNamedMessages = 20;

/** An outage makes every call fail again and again, so it gets one line a minute and one at its end. */
interface Outage {
  sinceMs: number;
  errors: number;
  printedAtMs?: number;
}

export interface Failure {
  error: unknown;
  /** Whether the message was dead-lettered. */
  isFinal: boolean;
}

/** What a Worker needs to know of its consumers. Its listeners, like a consumer's, take failures off standard error. */
export interface Observer {
  listens(event: 'error'): boolean;
  error(error: unknown, during: FailedCall): void;
  /** Whether listeners wait for the outcome of a message whose handler has rejected. */
  awaits(message: Message): boolean;
  /** Must follow every rejection. There is no failure if the job was postponed, interrupted or canceled. */
  conclude(message: Message, failure?: Failure): void;
  /** The delete of a handled message has committed. */
  deleted(message: Message): void;
  /** A request to dead-letter a job also succeeds if its key has been sent again, and then discards it. */
  isDeadLettered(message: Message, options: CallOptions): Promise<boolean>;
  /** A job that a consumer takes for canceled may have gone to another receive, as after a failover. */
  isReceivedAgain(message: Message, options: CallOptions): Promise<boolean>;
}

/** Emits a consumer's events. A failure that no listener takes goes to standard error instead. */
export class Reporter {
  lastReceiveAt: Date | undefined;
  isReceiveFailing = false;
  readonly #events: EventEmitter<ConsumerEvents>;
  readonly #source: { readonly queueName?: string };
  readonly #visibilityTimeout: number;
  readonly #observer: Observer | undefined;
  #outage: Outage | undefined;
  /** The message and frames of the last printed failure, whose retries need no second stack trace. */
  #lastTrace = '';
  // Each kind has its own limit, so that a flood of retries cannot hide a dead letter.
  readonly #failures = new LimitedLog(() => `failed messages of ${this.#queue}`, print);
  readonly #deadLetters = new LimitedLog(() => `dead letters of ${this.#queue}`, print);
  readonly #losses = new LimitedLog(() => `lost or undeleted messages of ${this.#queue}`, print);
  readonly #interruptions = new LimitedLog(() => `interrupted messages of ${this.#queue}`, print);
  readonly #errors = new LimitedLog(
    () => `errors of ${this.#queue}`,
    (line) => emitWarning(line, 'TrunklineConsumer'),
  );

  constructor(
    events: EventEmitter<ConsumerEvents>,
    source: { readonly queueName?: string },
    visibilityTimeout: number,
    observer?: Observer,
  ) {
    this.#observer = observer;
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

  noteReceive(): void {
    this.lastReceiveAt = new Date();
    this.isReceiveFailing = false;
  }

  /** Other calls can succeed while receives fail, as when the queue is missing. */
  noteResponse(): void {
    if (this.isReceiveFailing) {
      return;
    }
    const outage = this.#outage;
    this.#outage = undefined;
    if (outage?.printedAtMs !== undefined) {
      const duration = describeDuration(performance.now() - outage.sinceMs);
      print(
        `The consumer of ${this.#queue} has recovered after ${duration}. Failed calls: ${outage.errors}.`,
      );
    }
  }

  /** For a `failed` event that had no listener. */
  printFailure(message: Message, error: unknown): void {
    const { messageId, receiveCount } = message;
    this.#failures.write(
      () =>
        `Message ${messageId} of ${this.#queue} failed on receive ${receiveCount}: ${reasonOf(error, message)}${this.#newFrames(message, error)}`,
    );
  }

  stale({ message, wasRemoved, reachedLimitMs }: Delivery): void {
    if (!this.tell('stale', message) && !wasRemoved) {
      const cause =
        reachedLimitMs === undefined
          ? `its visibility timeout ended, or something else deleted it. If handlers block the event loop, raise the Consumer's option visibilityTimeout (${this.#visibilityTimeout} s). The queue's own attribute does not apply.`
          : `it was hidden for ${describeDuration(reachedLimitMs)}, and the visibility limit allows no more. Split the work, or raise TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS, which is 12 hours by default. The limit of Amazon SQS cannot be raised.`;
      this.#losses.write(
        () =>
          `Message ${message.messageId} of ${this.#queue} was lost, and may be handled again: ${cause}`,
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

  /** The handler's message is gone, so nothing else would reveal that it hangs. */
  abandoned({ message }: Delivery, durationMs: number): void {
    this.#interruptions.write(
      () =>
        `Message ${message.messageId} of ${this.#queue} was canceled or removed, and its handler was abandoned after ignoring its signal for ${describeDuration(durationMs)}.`,
    );
  }

  /** Routed calls work, so nothing else would reveal that they cost more than the cluster saves. */
  routed(node: string): void {
    warnOnce(
      `${this.#queue} on ${node}`,
      () =>
        `The consumer of ${this.#queue} is connected to another Citus node, so all its calls are routed, which is slower and loads both nodes. Connect it to ${node}.`,
    );
  }

  shortenedDelay(wantedSeconds: number, limitSeconds: number): void {
    warnOnce(
      `shortened delay of ${this.#queue}`,
      () =>
        `A backoff or RetryLaterError asked for ${wantedSeconds} seconds in ${this.#queue}, but the retry comes ${describeDuration(limitSeconds * 1000)} after the receive. To wait longer, send a new message to a standard queue with sendAt, and let the handler resolve.`,
    );
  }

  /** The handler failed after its message was lost, and no event has its error, so that is printed. */
  failedStale(delivery: Delivery, cause: unknown): void {
    const { message } = delivery;
    this.stale(delivery);
    const isOnlyLoss = [cause, Object(cause).cause].some(
      (each) =>
        each instanceof HandlerAbortedError ||
        each instanceof NotStartedError ||
        each instanceof ReceiptHandleExpiredError,
    );
    // A canceled handler may throw anything in response to its signal.
    if (!isOnlyLoss && !delivery.wasRemoved && !this.#observer?.awaits(message)) {
      this.#failures.write(
        () =>
          `Message ${message.messageId} of ${this.#queue} failed after it was lost: ${reasonOf(cause, message)}${this.#newFrames(message, cause)}`,
      );
    }
  }

  deadLettered(message: Message, error: DeadLetterError): void {
    if (!this.tell('deadLettered', message, error) && !this.#observer?.awaits(message)) {
      this.#deadLetters.write(
        () =>
          `Message ${message.messageId} of ${this.#queue} was dead-lettered: ${reasonOf(error, message)}`,
      );
    }
  }

  /** No event can report these messages, because the receive does not return them. */
  deadLetteredByReceive(messageIds: readonly string[]): void {
    const names = messageIds.slice(0, maxNamedMessages).join(', ');
    const others = messageIds.length > maxNamedMessages ? ' and others' : '';
    this.#deadLetters.write(
      () =>
        `Messages of ${this.#queue} were dead-lettered because they had no attempts left, as happens after crashes${names && `: ${names}${others}`}.`,
    );
  }

  /** A delete was given up. The event does not name the message, so the line is always printed. */
  undeleted(message: Message, error: unknown): void {
    if (this.#events.listenerCount('error') > 0 || this.#observer?.listens('error')) {
      this.error(error, 'delete');
    }
    this.#losses.write(
      () =>
        `Message ${message.messageId} of ${this.#queue} was handled, but may be handled again because its delete failed: ${reasonOf(error)}`,
    );
  }

  /** @param isCall whether the error is that of a call to the source, which may be down */
  error(
    error: unknown,
    during: FailedCall,
    isCall: boolean = during !== 'handler' && during !== 'backoff',
  ): void {
    this.#nameMissingQueue(error);
    this.isReceiveFailing ||= during === 'receive';
    const toLine = (): string =>
      `A consumer's ${during} failed for ${this.#queue}: ${reasonOf(error)}`;
    const hasListener = this.#events.listenerCount('error') > 0;
    if (hasListener || this.#observer?.listens('error')) {
      this.#observer?.error(error, during);
      if (hasListener) {
        this.tell('error', error, { during });
      }
    } else if (!isCall || isRefusal(error)) {
      this.#errors.write(toLine);
    } else {
      const nowMs = performance.now();
      this.#outage ??= { sinceMs: nowMs, errors: 0 };
      this.#outage.errors += 1;
      const { printedAtMs = Number.NEGATIVE_INFINITY } = this.#outage;
      if (nowMs - printedAtMs >= minuteMs && this.#errors.write(toLine)) {
        this.#outage.printedAtMs = nowMs;
      }
    }
  }

  /** Says how many lines were left out so far, at the end of a session. */
  flush(): void {
    this.isReceiveFailing = false;
    this.#outage = undefined;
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

  #newFrames({ messageId }: Message, error: unknown): string {
    const frames = framesToLog(error);
    const isRepeated = this.#lastTrace === messageId + frames;
    this.#lastTrace = messageId + frames;
    return isRepeated ? '' : frames;
  }

  get #queue(): string {
    return `the queue ${this.#source.queueName}`;
  }

  /** SQS does not say which queue is missing. */
  #nameMissingQueue(error: unknown): void {
    const { name, code, message } = Object(error);
    const { queueName } = this.#source;
    const isMissing = name === 'QueueDoesNotExist' || code === 'QueueDoesNotExist';
    if (isMissing && !String(message).includes(` ${queueName}`)) {
      Reflect.set(Object(error), 'message', `${message} Its name is ${queueName}.`);
    }
  }
}
