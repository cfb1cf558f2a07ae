import { isFull, type Pool } from '../../../pools.ts';

/** About what a new connection costs, since it has to log in and compile the functions. */
const connectionCostMs = 100;
/** Waiting is forgiven at this rate, so that statements which seldom overlap never open a connection. */
const forgivenPerMs = 0.1;
/** Near the database, each connection helps less than the one before, so the time until the next quadruples. */
const growthIntervalMs = { first: 25, longest: 2_000 };

/**
 * Lets a statement wait for the connection of another, instead of opening one. The pool grows when the statements
 * together have waited as long as a connection costs, and promptly if the running ones hang.
 */
export class ConnectionReuse {
  readonly #pool: Pool;
  readonly #waiting: (() => void)[] = [];
  #running = 0;
  #waitedMs = 0;
  #countedAtMs = 0;
  #startedAtMs = 0;
  #grownAtMs = Number.NEGATIVE_INFINITY;
  /** The shortest statement so far. The farther away the database is, the more each connection helps. */
  #roundTripMs: number | undefined;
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
      this.#noteStart();
    }
    try {
      const startedAtMs = performance.now();
      const result = await work();
      this.#roundTripMs = Math.min(this.#roundTripMs ?? Infinity, performance.now() - startedAtMs);
      return result;
    } finally {
      this.#running -= 1;
      if (this.#waiting.length > 0) {
        this.#update(() => this.#resume(1));
      }
    }
  }

  #noteStart(): void {
    this.#running += 1;
    this.#startedAtMs = performance.now();
  }

  #resume(count: number): void {
    for (const resolve of this.#waiting.splice(0, count)) {
      this.#noteStart();
      resolve();
    }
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
      const { first, longest } = growthIntervalMs;
      const intervalMs = Math.min(first * 4 ** this.#running, longest);
      const worthAtMs = Math.max(
        nowMs + (connectionCostMs - this.#waitedMs) / this.#waiting.length,
        this.#grownAtMs + intervalMs / Math.max(this.#roundTripMs ?? 1, 1),
      );
      const growsAtMs = Math.min(worthAtMs, this.#startedAtMs + connectionCostMs);
      const grow = (): void => this.#update(() => this.#grow());
      // A timer would never fire while statements keep ending.
      if (growsAtMs <= nowMs) {
        grow();
      } else {
        this.#timer = setTimeout(grow, growsAtMs - nowMs);
      }
    }
  }

  #grow(): void {
    this.#waitedMs = 0;
    this.#grownAtMs = performance.now();
    // A full pool opens nothing, and its statements may need the overflow connection.
    this.#resume(isFull(this.#pool) ? this.#waiting.length : 1);
  }
}
