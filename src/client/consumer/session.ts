import type { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { endsWithin, pauseAfterFailure } from '../waits.ts';
import { Gatherer } from './batches/gatherer.ts';
import { Calls } from './calls.ts';
import { Deletions } from './deletions.ts';
import type { Delivery } from './delivery.ts';
import { Dispatcher } from './dispatcher.ts';
import { type ConsumerEvents, reportFailure } from './events.ts';
import { abortGraceMs } from './handling.ts';
import { maintainUntilStopped } from './maintenance.ts';
import { type ConsumerOptions, type ConsumerSettings, isBatched } from './options.ts';
import { ExchangePlanner, type Outcome, type Plan, type Planner, PollPlanner } from './plans.ts';
import { Processor } from './processor.ts';
import { Receiver } from './receiver.ts';
import { Slots } from './slots.ts';
import type { ExchangeReport, MinimalSource } from './source.ts';

/** How long a stop waits for the messages of abandoned handlers to be released, and for background statements. */
const cleanupTimeoutMs = 1_000;
/** How long a deletion waits for a receive to take it along, and a long poll for the handlers of busy FIFO groups. */
const lingerMs = 10;
/** How long receives wait for a handler that may crash the process, and in total for all that were running in a crash. */
const probationMs = { each: 1_000, total: 10_000 };

/** A consumer from one start to the next stop. Starts receives and deletes whenever something has changed. */
export class Session<Transaction> {
  readonly #source: MinimalSource;
  readonly #settings: ConsumerSettings;
  readonly #events: EventEmitter<ConsumerEvents>;
  readonly #calls: Calls;
  readonly #receiver: Receiver;
  readonly #planner: Planner;
  readonly #gatherer: Gatherer | undefined;
  readonly #slots: Slots;
  readonly #dispatcher: Dispatcher;
  readonly #processor: Processor<Transaction>;
  readonly #deletions: Deletions;
  readonly #stopping = new AbortController();
  readonly #maintaining: Promise<void> | undefined;
  readonly #isFifo: boolean;
  readonly #canExchange: boolean;
  /** The running receives, and what ends the wait of each long poll. */
  readonly #receives = new Map<Plan, AbortController | undefined>();
  /** While there are any, no receive starts. */
  #holds = 0;
  #failures = 0;
  #isScheduled = false;
  #isWaitingForPermit = false;
  #flushTimer: NodeJS.Timeout | undefined;
  /** Puts off a long poll, which would be in the way of the exchange that continues a busy FIFO group. */
  #lingerTimer: NodeJS.Timeout | undefined;
  #onDrained: (() => void) | undefined;

  constructor(
    options: ConsumerOptions<Transaction>,
    settings: ConsumerSettings,
    events: EventEmitter<ConsumerEvents>,
  ) {
    const { source } = options;
    const { signal } = this.#stopping;
    const calls = new Calls(settings.requestTimeoutMs);
    this.#source = source;
    this.#settings = settings;
    this.#events = events;
    this.#calls = calls;
    this.#isFifo = source.queueName?.endsWith('.fifo') === true;
    // An exchange returns only the first message of each FIFO group.
    this.#canExchange = source.canExchange === true && !isBatched(options);
    this.#receiver = new Receiver(source, settings, events, calls, signal);
    this.#gatherer = isBatched(options)
      ? new Gatherer(settings, source.receiveLimit, (batch) => this.#startBatch(batch))
      : undefined;
    this.#planner = this.#canExchange
      ? new ExchangePlanner(settings)
      : (this.#gatherer ?? new PollPlanner(source, settings, this.#isFifo));
    this.#deletions = new Deletions(
      {
        delete: (messages) =>
          calls
            .retry(
              (call) => source.delete(messages, call),
              (error) => reportFailure(events, error, 'delete'),
            )
            .finally(() => this.#canExchange && this.#unblockGroup()),
      },
      () => this.#schedule(),
    );
    this.#processor = new Processor(options, settings, events, calls, this.#deletions);
    this.#slots = new Slots(
      settings.concurrency,
      options.transactionalHandler !== undefined || options.transactionalBatchHandler !== undefined
        ? options.source.transactions
        : undefined,
    );
    this.#dispatcher = new Dispatcher(this.#slots, this.#processor, {
      onSlotFreed: () => {
        this.#unblockGroup();
        this.#schedule();
      },
      onSettled: () => this.#schedule(),
    });
    this.#advance();
    if (settings.maintenance) {
      this.#maintaining = maintainUntilStopped(source, calls, signal, (error) =>
        reportFailure(events, error, 'maintenance'),
      );
    }
  }

  /** Returns the number of handlers that are still running. */
  async stop(timeoutMs: number): Promise<number> {
    this.#stopping.abort();
    this.#endWaits();
    this.#dispatcher.closeBuffer();
    this.#gatherer?.close();
    const drained = new Promise<void>((resolve) => {
      this.#onDrained = resolve;
    });
    this.#schedule();
    let abandoned = 0;
    let released: Promise<unknown> | undefined;
    if (!(await endsWithin(drained, timeoutMs))) {
      this.#processor.abort();
      if (!(await endsWithin(drained, abortGraceMs))) {
        abandoned = this.#processor.runningHandlers;
        released = this.#processor.abandon();
      }
    }
    await endsWithin(
      Promise.allSettled([released, this.#maintaining, this.#source.settle?.()]),
      cleanupTimeoutMs,
    );
    this.#calls.close();
    // Lets the canceled calls report their errors before `stopped` is emitted.
    await nextTurn();
    return abandoned;
  }

  /** Handlers that end in one turn of the event loop share their delete and the next receive. */
  #schedule(): void {
    if (!this.#isScheduled) {
      this.#isScheduled = true;
      setImmediate(() => {
        this.#isScheduled = false;
        this.#advance();
      });
    }
  }

  #advance(): void {
    this.#dispatcher.startBuffered();
    for (let plan = this.#nextPlan(); plan !== undefined; plan = this.#nextPlan()) {
      void this.#receive(plan);
    }
    this.#waitForPermit();
    this.#flushDeletions();
    if (this.#receives.size === 0 && this.#dispatcher.isIdle) {
      this.#onDrained?.();
    }
  }

  #nextPlan(): Plan | undefined {
    const { concurrency, isAdaptive } = this.#settings;
    // While deletes do not keep up, more messages would only fill the memory and be handled twice.
    // A batch keeps its slot until it is deleted.
    const isBehind = this.#gatherer === undefined && this.#deletions.flushed > concurrency;
    if (this.#stopping.signal.aborted || this.#holds > 0 || isBehind) {
      return undefined;
    }
    const { buffer } = this.#dispatcher;
    const plan = this.#planner.next({
      freeSlots: this.#slots.free,
      target: isAdaptive ? buffer.target(this.#slots.toBuffer) : 0,
      buffered: buffer.length,
      running: [...this.#receives.keys()],
    });
    return plan?.isLongPoll && this.#lingerTimer !== undefined ? undefined : plan;
  }

  async #receive(plan: Plan): Promise<void> {
    const { count, freeSlots, isLongPoll } = plan;
    const wait = isLongPoll ? new AbortController() : undefined;
    this.#receives.set(plan, wait);
    let deletions = this.#canExchange && !isLongPoll ? this.#deletions.take() : [];
    let report: ExchangeReport | undefined;
    const exchange = {
      finished: deletions.map(({ message }) => message),
      freeSlots,
      onReport: (given: ExchangeReport): void => {
        report = given;
        for (const [index, { resolve }] of deletions.entries()) {
          resolve(given.deleted[index] === true);
        }
        deletions = [];
      },
    };
    const requestedAtMs = performance.now();
    let outcome: Outcome | undefined;
    try {
      const received = await this.#receiver.receive({
        count,
        wait,
        exchange: this.#canExchange ? exchange : undefined,
        onMessages: async (messages) => {
          if (!isLongPoll) {
            this.#dispatcher.buffer.recordRoundTrip(performance.now() - requestedAtMs);
          }
          const deliveries = await this.#processor.accept(messages, requestedAtMs);
          this.#dispatch(deliveries, freeSlots, report?.waitUntil);
        },
      });
      outcome = { received, hasMore: report?.hasMore === true };
      this.#failures = 0;
    } catch (error) {
      this.#pauseAfter(error);
    }
    this.#deletions.flush(deletions);
    this.#receives.delete(plan);
    this.#planner.onReceived(plan, outcome);
    if (this.#isFifo && this.#canExchange && !isLongPoll && outcome?.received) {
      clearTimeout(this.#lingerTimer);
      this.#lingerTimer = setTimeout(() => {
        this.#lingerTimer = undefined;
        this.#schedule();
      }, lingerMs);
    }
    this.#schedule();
  }

  #dispatch(
    deliveries: Delivery[],
    freeSlots: number,
    waitUntil: ExchangeReport['waitUntil'] | undefined,
  ): void {
    if (this.#gatherer !== undefined) {
      this.#gatherer.add(deliveries);
      return;
    }
    if (waitUntil) {
      this.#hold(Promise.all(deliveries.map((delivery) => this.#until(delivery, waitUntil))));
    }
    this.#dispatcher.dispatch(deliveries, this.#canExchange ? freeSlots : deliveries.length);
  }

  #startBatch(batch: Delivery[]): void {
    this.#dispatcher.start(batch);
    // The long poll for this batch must not bring messages that would have no slot.
    if (this.#slots.free <= 0) {
      this.#endLosslessWaits();
    }
  }

  async #until(delivery: Delivery, stage: 'started' | 'ended'): Promise<void> {
    const { concurrency, requestTimeoutMs } = this.#settings;
    const { each, total } = probationMs;
    const ended = new Promise<void>((resolve) => {
      delivery.onEnd = resolve;
    });
    const started = new Promise<void>((resolve) => {
      delivery.onStart = resolve;
    });
    await endsWithin(Promise.race([started, ended]), requestTimeoutMs, { ref: false });
    if (stage === 'ended') {
      await endsWithin(ended, Math.min(each, total / concurrency), { ref: false });
    }
  }

  /** Deletes what no receive is about to take along. */
  #flushDeletions(): void {
    const isExchangeDue =
      this.#canExchange &&
      !this.#stopping.signal.aborted &&
      [...this.#receives.values()].some((wait) => wait === undefined || wait.signal.aborted);
    if (isExchangeDue && this.#deletions.gathered > 0) {
      this.#flushTimer ??= setTimeout(() => {
        this.#flushTimer = undefined;
        this.#deletions.flush();
      }, lingerMs + this.#dispatcher.buffer.roundTripMs);
    } else {
      clearTimeout(this.#flushTimer);
      this.#flushTimer = undefined;
      this.#deletions.flush();
    }
  }

  #unblockGroup(): void {
    if (this.#isFifo) {
      this.#planner.onGroupUnblocked();
      this.#endLosslessWaits();
    }
  }

  #endLosslessWaits(): void {
    // Ending such a long poll loses nothing, since it only cuts short the pause between two statements.
    if (this.#source.canExchange === true) {
      this.#endWaits();
    }
  }

  #endWaits(): void {
    for (const wait of this.#receives.values()) {
      wait?.abort();
    }
  }

  #waitForPermit(): void {
    const { signal } = this.#stopping;
    if (!signal.aborted && (this.#isWaitingForPermit || this.#holds > 0)) {
      return;
    }
    const isLongPolling = [...this.#receives.values()].some(Boolean);
    const waiting = this.#slots.waitForPermit(isLongPolling ? 0 : this.#settings.batchSize, signal);
    this.#isWaitingForPermit = waiting !== undefined;
    void waiting
      ?.catch((error: unknown) => this.#pauseAfter(error))
      .then(() => {
        this.#isWaitingForPermit = false;
        this.#schedule();
      });
  }

  #pauseAfter(error: unknown): void {
    const { signal } = this.#stopping;
    if (error !== signal.reason) {
      reportFailure(this.#events, error, 'receive');
    }
    this.#hold(pauseAfterFailure(this.#failures, signal));
    this.#failures += 1;
  }

  #hold(until: Promise<unknown>): void {
    this.#holds += 1;
    void until.then(() => {
      this.#holds -= 1;
      this.#schedule();
    });
  }
}
