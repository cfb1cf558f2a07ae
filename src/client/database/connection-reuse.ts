import { perPool } from '../../core/pools/per-pool.ts';
import type { Pool } from '../../core/pools/pg-pool.ts';

/** More would help a distant database, but slow down an overloaded one, and a client cannot tell them apart. */
export const maxActiveStatements = 3;
/** About what a new connection costs, since it has to log in and compile the functions. */
const connectionCostMs = 100;
/** Waiting is forgiven at this rate, so that statements which seldom overlap never open a connection. */
const forgivenPerMs = 0.1;
/** Longer than a hiccup, which more connections would only prolong, and shorter than the lock timeout. */
const hangMs = 500;

export interface TurnOptions {
  /** After one of its statements has hung, the next ones neither wait nor make others wait, until one is quick. */
  caller?: object;
  /** Puts the statement ahead of those that are not urgent. */
  isUrgent?: boolean;
}

/** Returns the instance that a pool's consumers and idle checks share. */
export function reuseOf(pool: Pool): ConnectionReuse {
  return perPool(pool, ConnectionReuse, () => new ConnectionReuse(pool));
}

/** Lets a statement wait for the connection of another. Only a few run at once, apart from those that hang. */
export class ConnectionReuse {
  readonly #pool: Pool;
  readonly #urgent: (() => void)[] = [];
  readonly #ordinary: (() => void)[] = [];
  /** The running statements that count toward the limit. */
  readonly #active = new Set<object>();
  readonly #hangingCallers = new WeakSet<object>();
  /** For how long any statement has been waiting since the pool last grew. A short burst of many adds little. */
  #waitedMs = 0;
  #countedAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** @param work checks out a connection, and has released it when it ends */
  async run<Result>(work: () => Promise<Result>, options: TurnOptions = {}): Promise<Result> {
    const { caller = {}, isUrgent } = options;
    const turn = {};
    const takesTurn = !this.#hangingCallers.has(caller);
    if (takesTurn && !this.#hasWaiting && this.#hasRoom(0)) {
      this.#active.add(turn);
    } else if (takesTurn) {
      const line = isUrgent ? this.#urgent : this.#ordinary;
      await new Promise((resolve) => {
        this.#update(() => line.push(() => resolve(this.#active.add(turn))));
      });
    }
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
      this.#update(() => this.#active.delete(turn));
    }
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
    clearTimeout(this.#timer);
    for (let resumed = 0; this.#hasWaiting; resumed += 1) {
      if (!this.#hasRoom(resumed) && !this.#tryToGrow()) {
        return;
      }
      (this.#urgent.shift() ?? this.#ordinary.shift())?.();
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
