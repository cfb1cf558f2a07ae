import { TimeoutError } from '../../../core/timers.ts';
import {
  DeadLetterError,
  NotStartedError,
  RetryLaterError,
  unwrapFailure,
} from '../../handlers/errors.ts';
import { UnstartedWorkError } from '../../handlers/finish-handler.ts';
import type { Delivery } from '../delivery.ts';
import type { HandlerCall } from './handler-call.ts';

/** Most batches have no failure, so a batch makes its collections when it needs them. */
const noFailures: ReadonlyMap<Delivery, unknown> = new Map();

/**
 * The messages that share a ticket, and what has become of each. A handler of single messages gets batches of one, or
 * the messages of a FIFO group one after another.
 */
export class Batch {
  readonly #deliveries: readonly Delivery[];
  readonly #isTransactional: boolean;
  /** The messages for each call that is still to be made. */
  readonly #parts: (readonly Delivery[])[];
  /** What the last call threw, for messages that are to be part of another. */
  #thrown: Map<Delivery, unknown> | undefined;
  #failures: Map<Delivery, unknown> | undefined;
  /** Messages that go back without having failed. Most of them are behind a failure in their FIFO group. */
  #skipped: Set<Delivery> | undefined;

  constructor(
    deliveries: readonly Delivery[],
    { isBatched, isTransactional }: { isBatched: boolean; isTransactional: boolean },
  ) {
    this.#deliveries = deliveries;
    this.#isTransactional = isTransactional;
    this.#parts =
      isBatched || deliveries.length === 1 ? [deliveries] : deliveries.map((each) => [each]);
  }

  get hasMoreCalls(): boolean {
    return this.#parts.length > 0;
  }

  /** What each failed message's handler threw. */
  get failures(): ReadonlyMap<Delivery, unknown> {
    return this.#failures ?? noFailures;
  }

  get skipped(): Delivery[] {
    return this.#skipped ? this.#deliveries.filter((each) => this.isHeldBack(each)) : [];
  }

  /** Returns the messages for the next call. Lost ones are left out, so that the gate does not refuse the others. */
  next(): readonly Delivery[] | undefined {
    for (let part = this.#parts.shift(); part !== undefined; part = this.#parts.shift()) {
      const nowMs = performance.now();
      for (const delivery of part) {
        if (!delivery.isLost(nowMs)) {
          continue;
        }
        // A message that has been in a call keeps the attempt, or one that makes every call too slow would never end.
        if (this.#thrown?.has(delivery)) {
          const cause = unwrapFailure(this.#thrown.get(delivery));
          this.fail(
            delivery,
            new Error('The message was lost before it could be handled again.', { cause }),
          );
        } else {
          this.skip(delivery);
        }
      }
      const open = this.open(part);
      if (open.length > 0) {
        return open;
      }
    }
    return undefined;
  }

  /** Returns those that nothing keeps from succeeding. */
  open(deliveries: readonly Delivery[]): readonly Delivery[] {
    return this.#failures || this.#skipped
      ? deliveries.filter((delivery) => this.#isOpen(delivery))
      : deliveries;
  }

  isHeldBack(delivery: Delivery): boolean {
    return this.#skipped?.has(delivery) === true;
  }

  /** A message keeps its first failure. */
  fail(delivery: Delivery, thrown: unknown): void {
    if (this.#isOpen(delivery)) {
      this.#failures ??= new Map();
      this.#failures.set(delivery, thrown);
      this.holdBackAfter(delivery);
    }
  }

  skip(delivery: Delivery): void {
    if (this.#isOpen(delivery)) {
      this.#skipped ??= new Set();
      this.#skipped.add(delivery);
      this.holdBackAfter(delivery);
    }
  }

  /** The later messages of a FIFO group must not overtake one that stays in the queue. Their own failures do not count. */
  holdBackAfter(delivery: Delivery): void {
    const group = delivery.fifoGroup;
    if (group !== undefined) {
      for (const later of this.#deliveries.slice(this.#deliveries.indexOf(delivery) + 1)) {
        if (later.fifoGroup === group) {
          this.#failures?.delete(later);
          this.#skipped ??= new Set();
          this.#skipped.add(later);
        }
      }
    }
  }

  /** Decides which messages a failed call is blamed on. It may plan further calls, each smaller than that one. */
  onFailedCall(
    { deliveries, abortReason, hasStarted, removed, locked }: HandlerCall,
    thrown: unknown,
  ): void {
    const rest = this.open(deliveries);
    for (const delivery of hasStarted ? rest : []) {
      this.#thrown ??= new Map();
      this.#thrown.set(delivery, thrown);
    }
    const isCutShort = abortReason === 'handler timed out' || abortReason === 'consumer stopped';
    const error = unwrapFailure(thrown);
    const mayBeOneMessage =
      !(error instanceof UnstartedWorkError) &&
      (this.#isTransactional
        ? !(error instanceof RetryLaterError || thrown instanceof TimeoutError)
        : error instanceof DeadLetterError);
    const nowMs = performance.now();
    if (thrown instanceof NotStartedError && rest.some((delivery) => delivery.isLost(nowMs))) {
      this.#parts.unshift(rest);
    } else if (thrown instanceof NotStartedError) {
      for (const delivery of rest) {
        this.skip(delivery);
      }
    } else if (removed.length > 0) {
      for (const delivery of removed) {
        this.fail(delivery, thrown);
      }
      // The others are not to blame for a message that was canceled.
      this.#parts.unshift(rest);
    } else if (locked.length > 0) {
      // Their cancel may still roll back, so they keep their attempt.
      for (const delivery of locked) {
        this.skip(delivery);
      }
      this.#parts.unshift(rest);
    } else if (!isCutShort && this.#isTransactional && rest.length < deliveries.length) {
      this.#parts.unshift(rest);
    } else if (!isCutShort && mayBeOneMessage && deliveries.length > 1) {
      // Halving finds the message that caused the error, so that the others neither lose an attempt nor are dead-lettered.
      const half = Math.floor(rest.length / 2);
      this.#parts.unshift(rest.slice(0, half), rest.slice(half));
    } else {
      for (const delivery of rest) {
        this.fail(delivery, thrown);
      }
    }
  }

  #isOpen(delivery: Delivery): boolean {
    return !this.#failures?.has(delivery) && !this.#skipped?.has(delivery);
  }
}
