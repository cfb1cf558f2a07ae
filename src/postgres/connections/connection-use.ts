import type { Pool, PoolClient } from 'pg';

/** Measures for how long statements that are running on a pool have waited for their results. */
export class ConnectionUse {
  /** Since when each connection is in use, in the order in which they were acquired. */
  readonly #sinceMs = new Map<PoolClient, number>();

  constructor(pool: Pool) {
    pool.on('acquire', (client) => this.#sinceMs.set(client, performance.now()));
    pool.on('release', (_error, client) => this.#sinceMs.delete(client));
  }

  /** For how long the statement that began first has waited; 0 when none is running. */
  get maxMs(): number {
    const [oldestMs] = this.#sinceMs.values();
    return oldestMs === undefined ? 0 : performance.now() - oldestMs;
  }
}
