import type { EventEmitter } from 'node:events';
import { ReceiptHandleExpiredError } from '../error.ts';
import type { Message } from '../message.ts';
import { backoffSeconds } from './backoff.ts';
import { BatchHandling } from './batches/handling.ts';
import type { Calls } from './calls.ts';
import type { Deletions } from './deletions.ts';
import { Delivery } from './delivery.ts';
import { type ConsumerEvents, reportFailure, tell } from './events.ts';
import {
  DeadLetterError,
  HandlerFailure,
  type Handling,
  type Hooks,
  RetryLaterError,
  toHandling,
} from './handling.ts';
import { Heartbeat } from './heartbeat.ts';
import { type ConsumerOptions, type ConsumerSettings, isBatched } from './options.ts';
import type { FailureOutcome, MinimalSource } from './source.ts';

const minHeartbeatTimeoutMs = 1_000;

/** Takes each received message to its outcome: deleted, dead-lettered, retried, released or stale. */
export class Processor<Transaction> {
  readonly #source: MinimalSource;
  readonly #settings: ConsumerSettings;
  readonly #events: EventEmitter<ConsumerEvents>;
  readonly #calls: Calls;
  readonly #handling: Handling | BatchHandling<Transaction>;
  readonly #heartbeat: Heartbeat;
  readonly #deletions: Deletions;
  /** Deliveries that are being handled or waiting for their turn. */
  readonly #unfinished = new Set<Delivery>();
  #isAborted = false;

  constructor(
    options: ConsumerOptions<Transaction>,
    settings: ConsumerSettings,
    events: EventEmitter<ConsumerEvents>,
    calls: Calls,
    deletions: Deletions,
  ) {
    const { source } = options;
    const { visibilityTimeout, heartbeatIntervalMs: intervalMs } = settings;
    const heartbeatTimeoutMs = Math.min(
      calls.timeoutMs,
      Math.max(intervalMs, minHeartbeatTimeoutMs),
    );
    this.#source = source;
    this.#settings = settings;
    this.#events = events;
    this.#calls = calls;
    const hooks: Hooks = {
      // The delete locks the message, and a heartbeat would block on it.
      beforeDelete: (delivery) => this.#heartbeat.remove(delivery),
      afterFailure: (delivery) => this.#heartbeat.add(delivery),
      onTransactionError: (error) => reportFailure(events, error, 'transaction'),
    };
    this.#handling = isBatched(options)
      ? new BatchHandling(options, settings, hooks)
      : toHandling(options, settings, hooks);
    this.#heartbeat = new Heartbeat({
      source: {
        changeVisibility: (changes) =>
          calls.run((call) => source.changeVisibility(changes, call), heartbeatTimeoutMs),
      },
      visibilityTimeout,
      intervalMs,
      onError(error) {
        if (!calls.isClosed) {
          reportFailure(events, error, 'heartbeat');
        }
      },
    });
    this.#deletions = deletions;
  }

  get runningHandlers(): number {
    const running = [...this.#unfinished].filter(({ stage }) => stage === 'running');
    // The deliveries of a batch share this callback.
    return new Set(running.map(({ onAbandon }) => onAbandon)).size;
  }

  /** Keeps messages hidden until they have been processed. */
  async accept(messages: readonly Message[], requestedAtMs: number): Promise<Delivery[]> {
    if (messages.length === 0) {
      return [];
    }
    const { visibilityTimeout } = this.#settings;
    const nowMs = performance.now();
    // The timeout began at some point since the request. If that may be long ago, a heartbeat settles the question.
    const isUncertain = nowMs - requestedAtMs > (visibilityTimeout * 1000) / 2;
    const receivedAtMs = isUncertain ? nowMs : requestedAtMs;
    const deliveries = messages.map(
      (message) =>
        new Delivery(message, receivedAtMs, visibilityTimeout, this.#source.visibilityLimit),
    );
    if (this.#isAborted) {
      await this.giveBack(deliveries);
      return [];
    }
    for (const delivery of deliveries) {
      this.#unfinished.add(delivery);
      this.#heartbeat.add(delivery);
    }
    tell(this.#events, 'received', messages);
    if (isUncertain) {
      await this.#heartbeat.extend(deliveries);
    }
    return deliveries;
  }

  /**
   * Handles deliveries in order, or as a batch. If one stays in the queue, gives back those behind it. Never rejects.
   *
   * @param onHandled may be called when all that remains is to wait for the delete
   */
  async process(sequence: readonly Delivery[], onHandled: () => void): Promise<void> {
    const handling = this.#handling;
    if (handling instanceof BatchHandling) {
      return await this.#processBatch(handling, sequence);
    }
    for (const [index, delivery] of sequence.entries()) {
      // Without an exchange, a receive that overtook the delete would find the message's group still blocked.
      const mayOverlap = delivery.fifoGroup === undefined || this.#source.canExchange === true;
      const isGone = await this.#handle(handling, delivery, mayOverlap ? onHandled : undefined);
      this.#heartbeat.remove(delivery);
      if (!isGone) {
        await this.giveBack(
          sequence.slice(index + 1).filter((later) => this.#unfinished.has(later)),
        );
        return;
      }
    }
  }

  /** Makes messages visible again whose handlers have not started, without using an attempt if the source can. */
  async giveBack(deliveries: readonly Delivery[]): Promise<void> {
    await this.#release(deliveries, (held) => this.#releaseUnused(held, 0));
  }

  /** Aborts the signals of running handlers, and starts no others. */
  abort(): void {
    this.#isAborted = true;
    for (const delivery of this.#unfinished) {
      delivery.abort('consumer stopped');
    }
  }

  /** Stops waiting for handlers, and releases their messages. */
  async abandon(): Promise<void> {
    const deliveries = [...this.#unfinished];
    for (const delivery of deliveries) {
      delivery.abandon();
    }
    await Promise.all([
      this.giveBack(deliveries.filter(({ stage }) => stage === 'waiting')),
      this.#release(deliveries.filter(({ stage }) => stage !== 'waiting')),
    ]);
  }

  async #processBatch(
    handling: BatchHandling<Transaction>,
    batch: readonly Delivery[],
  ): Promise<void> {
    const startedAtMs = performance.now();
    const failures = await handling.run(batch, async (handled) => {
      await Promise.all(handled.map((delivery) => this.#succeed(delivery, startedAtMs)));
      for (const delivery of handled) {
        this.#heartbeat.remove(delivery);
      }
    });
    // One at a time, so that a failed batch does not take every connection of the application's pool.
    for (const [delivery, thrown] of failures.counted) {
      if (this.#unfinished.delete(delivery)) {
        await this.#fail(delivery, thrown);
      }
    }
    await this.giveBack(batch.filter((delivery) => this.#unfinished.has(delivery)));
    for (const delivery of batch) {
      this.#heartbeat.remove(delivery);
    }
  }

  /** Returns whether the message has left the queue. */
  async #handle(
    handling: Handling,
    delivery: Delivery,
    onHandled: (() => void) | undefined,
  ): Promise<boolean> {
    const startedAtMs = performance.now();
    try {
      await handling.run(delivery);
    } catch (error) {
      return this.#unfinished.delete(delivery) && (await this.#fail(delivery, error));
    }
    return await this.#succeed(delivery, startedAtMs, onHandled);
  }

  async #succeed(
    delivery: Delivery,
    startedAtMs: number,
    onHandled?: () => void,
  ): Promise<boolean> {
    const { message } = delivery;
    if (!this.#unfinished.delete(delivery)) {
      return false;
    }
    tell(this.#events, 'handled', message, { durationMs: performance.now() - startedAtMs });
    onHandled?.();
    try {
      const isDeleted = this.#handling.isTransactional || (await this.#deletions.delete(message));
      tell(this.#events, isDeleted ? 'deleted' : 'stale', message);
      return isDeleted;
    } catch (error) {
      reportFailure(this.#events, error, 'delete');
      return false;
    }
  }

  async #fail(delivery: Delivery, thrown: unknown): Promise<boolean> {
    this.#heartbeat.remove(delivery);
    const { message } = delivery;
    const error = thrown instanceof HandlerFailure ? thrown.cause : thrown;
    const isMoved =
      error instanceof DeadLetterError ? await this.#deadLetter(message, error) : undefined;
    if (isMoved) {
      return true;
    }
    const nowMs = performance.now();
    if (
      isMoved === false ||
      thrown instanceof ReceiptHandleExpiredError ||
      delivery.isLost(nowMs)
    ) {
      tell(this.#events, 'stale', message);
    } else if (error instanceof RetryLaterError) {
      await this.#release([delivery], () => this.#postpone(delivery, error.delaySeconds));
    } else if (delivery.abortReason === 'consumer stopped') {
      await (delivery.stage === 'waiting' ? this.giveBack([delivery]) : this.#release([delivery]));
    } else {
      return await this.#retry(delivery, error);
    }
    return false;
  }

  /** Returns whether the attempt was the last, and the message has left the queue. */
  async #retry(delivery: Delivery, error: unknown): Promise<boolean> {
    const { message } = delivery;
    const seconds = await this.#allowedDelay(delivery, this.#backoffSeconds(message, error));
    // After the call, the next attempt could begin before this event.
    tell(this.#events, 'failed', message, error, { retryInSeconds: seconds });
    const outcome = await this.#failAtSource(message, error, seconds);
    if (outcome === 'stale') {
      tell(this.#events, 'stale', message);
    } else if (outcome === 'dead_lettered') {
      const reason = new DeadLetterError('The last attempt failed.', { cause: error });
      tell(this.#events, 'deadLettered', message, reason);
    } else if (outcome === undefined) {
      // Once the message is visible, a receive may dead-letter it, so the error has to be there first.
      await this.#recordError(message, error);
      if (!delivery.isLost(performance.now())) {
        await this.#makeVisible([delivery], seconds);
      }
    }
    return outcome === 'dead_lettered';
  }

  /** Shortens a delay to the source's limit. Only the source knows whether that was raised. */
  async #allowedDelay(delivery: Delivery, wantedSeconds: number): Promise<number> {
    const nowMs = performance.now();
    const seconds = delivery.extensionSeconds(nowMs, wantedSeconds);
    if (
      delivery.needsRaisedLimit(nowMs, seconds) &&
      seconds > 0 &&
      !(await this.#makeVisible([delivery], seconds))
    ) {
      delivery.fallBackToSqsLimit();
    }
    return Math.max(0, delivery.extensionSeconds(performance.now(), seconds));
  }

  /** Returns undefined if the source has no such call, and `retrying` if the call failed. */
  async #failAtSource(
    message: Message,
    error: unknown,
    retryInSeconds: number,
  ): Promise<FailureOutcome | undefined> {
    const request = {
      message,
      retryInSeconds,
      ...(this.#settings.recordErrors && { failure: { error } }),
    };
    try {
      return await this.#calls.run(async (call) => await this.#source.fail?.(request, call));
    } catch (failure) {
      // The visibility timeout brings the message back.
      reportFailure(this.#events, failure, 'release');
      return 'retrying';
    }
  }

  async #postpone(delivery: Delivery, delaySeconds: number): Promise<void> {
    await this.#releaseUnused([delivery], await this.#allowedDelay(delivery, delaySeconds));
  }

  /** A failed call is repeated, because it would cost the messages an attempt, and a release fences its handles. */
  async #releaseUnused(deliveries: readonly Delivery[], delaySeconds: number): Promise<void> {
    const messages = deliveries.map(({ message }) => message);
    const report = (error: unknown): void => reportFailure(this.#events, error, 'release');
    try {
      const count = await this.#calls.retry(
        async (call) => await this.#source.release?.(messages, delaySeconds, call),
        report,
      );
      if (count === undefined) {
        await this.#makeVisible(deliveries, delaySeconds);
      }
    } catch (error) {
      report(error);
    }
  }

  async #recordError(message: Message, error: unknown): Promise<void> {
    if (!this.#settings.recordErrors) {
      return;
    }
    try {
      await this.#calls.run(async (call) => await this.#source.recordError?.(message, error, call));
    } catch (failure) {
      reportFailure(this.#events, failure, 'record-error');
    }
  }

  async #release(
    deliveries: readonly Delivery[],
    release = (held: readonly Delivery[]): Promise<unknown> => this.#makeVisible(held, 0),
  ): Promise<void> {
    const held: Delivery[] = [];
    for (const delivery of deliveries) {
      this.#unfinished.delete(delivery);
      this.#heartbeat.remove(delivery);
      // On a standard queue, an old receipt handle would expose a message that another consumer is now handling.
      if (delivery.isLost(performance.now())) {
        tell(this.#events, 'stale', delivery.message);
      } else {
        held.push(delivery);
      }
    }
    if (held.length > 0) {
      await release(held);
    }
    for (const { message } of held) {
      tell(this.#events, 'released', message);
    }
  }

  /** Returns whether the source accepted every change. */
  async #makeVisible(deliveries: readonly Delivery[], visibilityTimeout: number): Promise<boolean> {
    const changes = deliveries.map(({ message }) => ({ message, visibilityTimeout }));
    try {
      const outcomes = await this.#calls.run((call) =>
        this.#source.changeVisibility(changes, call),
      );
      return !outcomes.includes(false);
    } catch (error) {
      // A retry could hit the next receive of the message. The visibility timeout brings it back anyway.
      reportFailure(this.#events, error, 'release');
      return false;
    }
  }

  /** Returns false when the message was no longer the consumer's, and undefined when it could not be moved. */
  async #deadLetter(message: Message, error: DeadLetterError): Promise<boolean | undefined> {
    try {
      const isMoved = await this.#calls.run(
        async (call) => await this.#source.deadLetter?.(message, error.message, call),
      );
      if (isMoved) {
        tell(this.#events, 'deadLettered', message, error);
      }
      return isMoved;
    } catch (failure) {
      reportFailure(this.#events, failure, 'dead-letter');
      return undefined;
    }
  }

  #backoffSeconds({ receiveCount }: Message, error: unknown): number {
    const { backoff, visibilityTimeout } = this.#settings;
    try {
      return backoffSeconds(backoff, receiveCount, error);
    } catch (backoffError) {
      reportFailure(this.#events, backoffError, 'backoff');
      return visibilityTimeout;
    }
  }
}
