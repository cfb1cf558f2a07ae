import { isFull, type Pool } from '../../../pools.ts';

/** About what a new connection costs, since it has to log in and compile the functions. */
const connectionCostMs = 100;
/** Waiting is forgiven at this rate, so that statements which seldom overlap never open a connection. */
const forgivenPerMs = 0.1;
/** A new connection gets this long to help, or a short stall of the database would fill the pool. */
const growthIntervalMs = 50;

/**
 * Lets a statement wait for the connection of another, instead of opening one. The pool grows by one connection
 * whenever the statements together have waited as long as that costs.
 */
export class ConnectionReuse {
  readonly #pool: Pool;
  readonly #waiting: (() => void)[] = [];
  #running = 0;
  #waitedMs = 0;
  #countedAtMs = 0;
  #grownAtMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** @param work checks out a connection, and has released it when it ends */
  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    const pool = this.#pool;
    if (this.#running > 0 && pool.idleCount <= pool.waitingCount && !isFull(pool)) {
      await new Promise<void>((resolve) => this.#update(() => this.#waiting.push(resolve)));
    } else {
      this.#running += 1;
    }
    try {
      return await work();
    } finally {
      this.#running -= 1;
      if (this.#waiting.length > 0) {
        this.#update(() => this.#startNext());
      }
    }
  }

  #startNext(): void {
    this.#running += 1;
    this.#waiting.shift()?.();
  }

  /** Adds up the waiting so far, makes a change, and sets the timer for the next connection. */
  #update(change: () => void): void {
    const nowMs = performance.now();
    const addedMs = (nowMs - this.#countedAtMs) * (this.#waiting.length - forgivenPerMs);
    this.#waitedMs = Math.max(this.#waitedMs + addedMs, 0);
    this.#countedAtMs = nowMs;
    change();
    clearTimeout(this.#timer);
    if (this.#waiting.length > 0) {
      const leftMs = Math.max(connectionCostMs - this.#waitedMs, 0) / this.#waiting.length;
      const delayMs = Math.max(leftMs, this.#grownAtMs + growthIntervalMs - nowMs);
      this.#timer = setTimeout(() => this.#update(() => this.#grow()), delayMs);
    }
  }

  #grow(): void {
    this.#waitedMs = 0;
    this.#grownAtMs = performance.now();
    this.#startNext();
  }
}
