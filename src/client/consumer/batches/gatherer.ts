import type { Delivery } from '../delivery.ts';
import type { ConsumerSettings } from '../options.ts';
import type { Demand, Outcome, Plan, Planner } from '../plans.ts';

/** Gathers one batch at a time, while there is a slot for it, until it is full or has waited long enough. */
export class Gatherer implements Planner {
  readonly #size: number;
  readonly #receiveLimit: number;
  readonly #onBatch: (batch: Delivery[]) => void;
  readonly #gathered: Delivery[] = [];
  #waitMs: number;
  #timer: NodeJS.Timeout | undefined;
  #expectsMore = false;

  constructor(
    { batchSize, batchWaitMs }: ConsumerSettings,
    receiveLimit: number,
    onBatch: (batch: Delivery[]) => void,
  ) {
    this.#size = Math.floor(batchSize);
    this.#waitMs = batchWaitMs;
    this.#receiveLimit = receiveLimit;
    this.#onBatch = onBatch;
  }

  next({ freeSlots, running }: Demand): Plan | undefined {
    if (freeSlots <= 0 || running.length > 0) {
      return undefined;
    }
    const count = Math.min(this.#size - this.#gathered.length, this.#receiveLimit);
    const isLongPoll = !this.#expectsMore;
    this.#expectsMore = false;
    return { count, freeSlots: count, isLongPoll };
  }

  onReceived({ count }: Plan, outcome: Outcome | undefined): void {
    this.#expectsMore ||= outcome === undefined || outcome.received >= count;
  }

  onGroupUnblocked(): void {
    this.#expectsMore = true;
  }

  add(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      // A response that missed its deadline can bring more than there is room for.
      if (this.#gathered.push(delivery) >= this.#size) {
        this.#flush();
      }
    }
    // A crash during the wait would cost an attempt without a handler call, which may happen only to a first delivery.
    if (this.#waitMs === 0 || deliveries.some(({ message }) => message.receiveCount > 1)) {
      this.#flush();
    } else if (this.#gathered.length > 0) {
      this.#timer ??= setTimeout(() => this.#flush(), this.#waitMs);
    }
  }

  /** Starts what has been gathered, and whatever still arrives, without waiting for more. */
  close(): void {
    this.#waitMs = 0;
    this.#flush();
  }

  #flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#gathered.length > 0) {
      this.#onBatch(this.#gathered.splice(0));
    }
  }
}
