interface Waiter {
  resolve(): void;
  reserve(): number;
}

const noReserve = (): number => 0;

/** A first-come, first-served semaphore whose limit can grow. */
export class Semaphore {
  #limit: number;
  #used = 0;
  readonly #waiters: Waiter[] = [];
  readonly #watchers = new Set<() => void>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  get limit(): number {
    return this.#limit;
  }

  get free(): number {
    return this.#limit - this.#used;
  }

  /** Whether anyone is blocked in `acquire`. */
  get hasWaiters(): boolean {
    return this.#waiters.length > 0;
  }

  /** Whether anyone is blocked in `acquire` or `changed`. */
  get isContended(): boolean {
    return this.hasWaiters || this.#watchers.size > 0;
  }

  /**
   * Returns a promise only if the caller has to wait.
   *
   * @param reserve returns how many permits the caller has to leave free. Others may pass it to take those.
   */
  acquire(reserve: () => number = noReserve): Promise<void> | undefined {
    if (this.free <= reserve()) {
      return new Promise((resolve) => this.#waiters.push({ resolve, reserve }));
    }
    this.#used += 1;
    return undefined;
  }

  release(): void {
    this.#used -= 1;
    this.#wake();
  }

  growTo(limit: number): void {
    if (limit > this.#limit) {
      this.#limit = limit;
      this.#wake();
    }
  }

  /** Resolves when a permit is released or added, or when the signal aborts. */
  changed(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const watcher = (): void => {
        this.#watchers.delete(watcher);
        signal?.removeEventListener('abort', watcher);
        resolve();
      };
      this.#watchers.add(watcher);
      signal?.addEventListener('abort', watcher);
      if (signal?.aborted) {
        watcher();
      }
    });
  }

  #wake(): void {
    while (this.free > 0) {
      const index = this.#waiters.findIndex(({ reserve }) => this.free > reserve());
      if (index < 0) {
        break;
      }
      this.#used += 1;
      this.#waiters.splice(index, 1)[0]?.resolve();
    }
    for (const watcher of this.#watchers) {
      watcher();
    }
  }
}
