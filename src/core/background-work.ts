import type { Executor } from './executor.ts';
import { perPool } from './pools/per-pool.ts';

/**
 * Work on an application's pool that no caller waits for. It should end before the pool is closed: Prisma reconnects
 * for a late statement, and postgres.js for a queued one, which keeps the process alive.
 */
export class Background {
  readonly #pending = new Set<Promise<unknown>>();

  get size(): number {
    return this.#pending.size;
  }

  track<Result>(work: Promise<Result>): Promise<Result> {
    this.#pending.add(work);
    return work.finally(() => this.#pending.delete(work));
  }

  tracked(executor: Executor): Executor {
    return { query: (text, values) => this.track(Promise.resolve(executor.query(text, values))) };
  }

  /** Waits only for work that has already started, since other consumers may go on using the pool. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#pending);
  }
}

export function backgroundOf(database: object): Background {
  return perPool(database, 'background', () => new Background());
}
