import { Semaphore } from '../shared/semaphore.ts';
import { type Pool, perPool } from './pools.ts';

/** More would help a distant database, but slow down an overloaded one, and a client cannot tell them apart. */
export const maxActiveStatements = 3;
/** About what a new connection costs, since it has to log in and compile the functions. */
const connectionCostMs = 100;
/** Waiting is forgiven at this rate, so that statements which seldom overlap never open a connection. */
const forgivenPerMs = 0.1;
/** Longer than a hiccup, which more connections would only prolong, and shorter than the lock timeout. */
const hangMs = 500;
/** The quickest of this many statements estimates a round trip, so that a hiccup does not count. */
const timedStatements = 6;
/** With shorter round trips, more connections gain little. */
const distantMs = 15;
/** A burst of this size delays the others by only a few round trips. It exceeds a consumer's default concurrency. */
const maxSmallBurst = 20;
/** In a pool of this size, failures that skip the line gain no connections, and time out sooner. */
const maxSmallPool = 2 * maxActiveStatements;

export interface TurnOptions {
  /** After one of its statements has hung, the next ones neither wait nor make others wait, until one is quick. */
  caller?: object;
  /** Puts the statement ahead of those that are not urgent. */
  isUrgent?: boolean;
  /**
   * Marks statements that can come by the hundred. They skip the line only while they would block it, because they
   * can then fill the application's pool.
   */
  burstOf?: 'failures' | 'stops';
}

interface Waiter {
  burst: object | undefined;
  resume(hasTurn: boolean): void;
}

/** Returns the instance that a pool's consumers and idle checks share. */
export function reuseOf(pool: Pool): ConnectionReuse {
  return perPool(pool, ConnectionReuse, () => new ConnectionReuse(pool));
}

/** Lets a statement wait for the connection of another. Only a few run at once, apart from those that hang. */
export class ConnectionReuse {
  readonly #pool: Pool;
  readonly #urgent: Waiter[] = [];
  readonly #ordinary: Waiter[] = [];
  /** The running statements that count toward the limit. */
  readonly #active = new Set<object>();
  /** Keeps the statements that skip the line from filling the pool's own queue, where heartbeats cannot pass them. */
  readonly #skipping: Semaphore;
  readonly #hangingCallers = new WeakSet<object>();
  /** How many statements of each burst are waiting or running. */
  readonly #burstSizes = new Map<object, number>();
  readonly #latestDurationsMs: number[] = Array(timedStatements).fill(0);
  /** For how long any statement has been waiting since the pool last grew. A short burst of many adds little. */
  #waitedMs = 0;
  #countedAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(pool: Pool) {
    this.#pool = pool;
    this.#skipping = new Semaphore(Math.max(pool.options.max, maxActiveStatements));
  }

  /** @param work checks out a connection, and has released it when it ends */
  async run<Result>(work: () => Promise<Result>, options: TurnOptions = {}): Promise<Result> {
    const { caller = {}, isUrgent, burstOf } = options;
    const burst = this.#findBurst(burstOf, caller);
    // A consumer's receives stay behind its own failures, which would otherwise pile up until they time out.
    if (burst === undefined && !isUrgent && this.#shouldSkip(this.#burstSizes.get(caller) ?? 0)) {
      await this.#skipping.acquire();
      this.#skipping.release();
    }
    const turn = {};
    const burstSize = this.#count(burst, 1);
    const takesTurn = !this.#shouldSkip(burstSize) && !this.#hangingCallers.has(caller);
    if (takesTurn && !this.#hasWaiting && this.#hasRoom(0)) {
      this.#active.add(turn);
    } else if (takesTurn) {
      const line = isUrgent ? this.#urgent : this.#ordinary;
      await new Promise((resolve) => {
        const resume = (hasTurn: boolean): void => resolve(hasTurn && this.#active.add(turn));
        this.#update(() => line.push({ burst, resume }));
      });
    }
    const hasSkipped = burst !== undefined && !this.#active.has(turn);
    if (hasSkipped) {
      await this.#skipping.acquire();
    }
    const startedAtMs = performance.now();
    let hangs = false;
    let immediate: NodeJS.Immediate | undefined;
    const timer = setTimeout(() => {
      // After this process has stalled, timers fire before the responses that have arrived are read.
      immediate = setImmediate(() => {
        hangs = true;
        this.#hangingCallers.add(caller);
        this.#update(() => this.#active.delete(turn));
      });
    }, hangMs);
    try {
      return await work();
    } finally {
      clearTimeout(timer);
      clearImmediate(immediate);
      this.#hangingCallers[hangs ? 'add' : 'delete'](caller);
      this.#latestDurationsMs.shift();
      this.#latestDurationsMs.push(performance.now() - startedAtMs);
      this.#count(burst, -1);
      this.#update(() => this.#active.delete(turn));
      if (hasSkipped) {
        this.#skipping.release();
      }
    }
  }

  /** Failures count for each consumer. Stops count together, because a worker stops all of its consumers at once. */
  #findBurst(burstOf: TurnOptions['burstOf'], caller: object): object | undefined {
    if (burstOf === 'stops') {
      return this;
    }
    return burstOf === 'failures' && this.#pool.options.max > maxSmallPool ? caller : undefined;
  }

  /** Changes the size of a burst, and returns it. */
  #count(burst: object | undefined, change: number): number {
    if (burst === undefined) {
      return 0;
    }
    const size = (this.#burstSizes.get(burst) ?? 0) + change;
    if (size > 0) {
      this.#burstSizes.set(burst, size);
    } else {
      this.#burstSizes.delete(burst);
    }
    return size;
  }

  #shouldSkip(burstSize: number): boolean {
    if (burstSize <= maxSmallBurst) {
      return false;
    }
    const roundTripMs = Math.min(...this.#latestDurationsMs);
    return roundTripMs >= distantMs && (burstSize / maxActiveStatements) * roundTripMs > hangMs;
  }

  get #hasWaiting(): boolean {
    return this.#urgent.length + this.#ordinary.length > 0;
  }

  /** @param resumed how many of the active statements have yet to ask the pool for their connection */
  #hasRoom(resumed: number): boolean {
    const { totalCount, idleCount, waitingCount, options } = this.#pool;
    const active = this.#active.size;
    const spare = idleCount - waitingCount - resumed;
    // A pool that others have filled opens nothing, and the statements may need the overflow connection.
    const isLeftToPool = totalCount - spare - active >= options.max;
    return active === 0 || isLeftToPool || (active < maxActiveStatements && spare > 0);
  }

  /** Adds up the waiting so far, makes a change, and resumes the statements that may run. */
  #update(change?: () => void): void {
    const nowMs = performance.now();
    const addedMs = (nowMs - this.#countedAtMs) * (this.#hasWaiting ? 1 : -forgivenPerMs);
    this.#waitedMs = Math.min(Math.max(this.#waitedMs + addedMs, 0), connectionCostMs);
    this.#countedAtMs = nowMs;
    change?.();
    for (const [burst, size] of this.#burstSizes) {
      if (this.#shouldSkip(size)) {
        this.#letSkip(burst);
      }
    }
    clearTimeout(this.#timer);
    for (let resumed = 0; this.#hasWaiting; resumed += 1) {
      if (!this.#hasRoom(resumed) && !this.#tryToGrow()) {
        return;
      }
      (this.#urgent.shift() ?? this.#ordinary.shift())?.resume(true);
    }
  }

  #letSkip(burst: object): void {
    for (const waiter of this.#ordinary.splice(0)) {
      if (waiter.burst === burst) {
        waiter.resume(false);
      } else {
        this.#ordinary.push(waiter);
      }
    }
  }

  /** Allows a new connection, or sets the timer for when the waiting will have cost as much. */
  #tryToGrow(): boolean {
    if (this.#active.size >= maxActiveStatements) {
      return false;
    }
    const leftMs = connectionCostMs - this.#waitedMs;
    if (leftMs > 0) {
      this.#timer = setTimeout(() => this.#update(), Math.ceil(leftMs));
      return false;
    }
    this.#waitedMs = 0;
    return true;
  }
}
