import { isFull, type Pool, perPool } from './pools.ts';

/** About what a new connection costs, since it has to log in and compile the functions. */
const connectionCostMs = 100;
/** Waiting is forgiven at this rate, so that statements which seldom overlap never open a connection. */
const forgivenPerMs = 0.1;
/** Near the database, each connection helps less than the one before, so the wait for the next quadruples. */
const growthWaitMs = { first: 25, longest: 2_000 };
/** The first statements log in and compile, so even the shortest of them says little about the distance. */
const coldStatements = 30;
/** Statements hang if they take this many times as long as usual. On a slow machine, all of them are slow. */
const hangFactor = 4;
/** Shorter than the lock timeout, which would pass for progress. */
const longestHangMs = 500;
/** The weight of the latest statement in the usual duration. */
const smoothing = 0.2;

/** Returns the instance that a pool's consumers and idle checks share. */
export function reuseOf(pool: Pool): ConnectionReuse {
  return perPool(pool, ConnectionReuse, () => new ConnectionReuse(pool));
}

/**
 * Lets a statement wait for the connection of another, instead of opening one. The pool grows when statements keep
 * having to wait, and promptly if the running ones hang.
 */
export class ConnectionReuse {
  readonly #pool: Pool;
  readonly #waiting: (() => void)[] = [];
  #running = 0;
  /** For how long any statement has been waiting since the pool last grew. A short burst of many adds little. */
  #waitedMs = 0;
  #countedAtMs = 0;
  #startedAtMs = 0;
  #finished = 0;
  /** How often the pool has grown since a statement last ended. */
  #growths = 0;
  #shortestMs = Number.POSITIVE_INFINITY;
  #usualMs = longestHangMs / hangFactor;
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
      this.#noteDuration(performance.now() - startedAtMs);
      return result;
    } finally {
      this.#running -= 1;
      this.#growths = 0;
      if (this.#waiting.length > 0) {
        this.#update(() => this.#resume(1));
      }
    }
  }

  #noteStart(): void {
    this.#running += 1;
    this.#startedAtMs = performance.now();
  }

  #noteDuration(durationMs: number): void {
    this.#finished += 1;
    this.#shortestMs = Math.min(this.#shortestMs, durationMs);
    this.#usualMs += (Math.min(durationMs, longestHangMs) - this.#usualMs) * smoothing;
  }

  #resume(count: number): void {
    for (const resolve of this.#waiting.splice(0, count)) {
      this.#noteStart();
      resolve();
    }
  }

  /** Adds up the waiting so far, makes a change, and opens the next connection or sets the timer for it. */
  #update(change?: () => void): void {
    const nowMs = performance.now();
    const addedMs = (nowMs - this.#countedAtMs) * (this.#waiting.length > 0 ? 1 : -forgivenPerMs);
    this.#waitedMs = Math.max(this.#waitedMs + addedMs, 0);
    this.#countedAtMs = nowMs;
    change?.();
    clearTimeout(this.#timer);
    if (this.#waiting.length === 0) {
      return;
    }
    const leftMs = Math.min(
      this.#worthAfterMs - this.#waitedMs,
      this.#startedAtMs + this.#hangsAfterMs - nowMs,
    );
    if (leftMs <= 0) {
      this.#update(() => this.#grow());
    } else {
      // After this process has stalled, timers fire before the responses that have arrived are read.
      this.#timer = setTimeout(() => setImmediate(() => this.#update()), Math.ceil(leftMs));
    }
  }

  /** The farther away the database is, the more each connection helps. */
  get #worthAfterMs(): number {
    const roundTripMs = this.#finished < coldStatements ? 1 : Math.max(this.#shortestMs, 1);
    const nearMs = Math.min(growthWaitMs.first * 4 ** this.#running, growthWaitMs.longest);
    return Math.max(nearMs / roundTripMs, connectionCostMs);
  }

  /** This halves while nothing ends, or a heartbeat would wait as long again for each statement ahead of it. */
  get #hangsAfterMs(): number {
    const firstMs = Math.min(this.#usualMs * hangFactor, longestHangMs);
    return Math.max(firstMs / 2 ** this.#growths, connectionCostMs);
  }

  #grow(): void {
    this.#waitedMs = 0;
    this.#growths += 1;
    // A full pool opens nothing, and its statements may need the overflow connection.
    this.#resume(isFull(this.#pool) ? this.#waiting.length : 1);
  }
}
