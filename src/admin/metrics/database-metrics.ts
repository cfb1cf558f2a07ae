import type { Pool } from 'pg';
import { Gauge, Registry } from 'prom-client';
import type { Metric } from './metric.ts';

export const commitHorizonLag = {
  name: 'trunkline_commit_horizon_lag_seconds',
  help: 'How long an open transaction that wrote to Trunkline has held back the commit horizon.',
};

/** What a server process measures of its connections to a database. */
export class DatabaseMetrics {
  readonly #registry = new Registry();

  /** @param pool of the connections for requests */
  constructor(pool: Pool, commitHorizonLagSeconds: () => number) {
    const registers = [this.#registry];
    new Gauge({
      name: 'trunkline_pool_connections',
      help: 'Database connections for requests.',
      labelNames: ['state'],
      registers,
      collect() {
        this.set({ state: 'active' }, pool.totalCount - pool.idleCount);
        this.set({ state: 'idle' }, pool.idleCount);
      },
    });
    new Gauge({
      name: 'trunkline_pool_connections_limit',
      help: 'Database connections for requests, at most.',
      registers,
    }).set(pool.options.max);
    new Gauge({
      name: 'trunkline_pool_waiting_statements',
      help: 'Statements of requests that wait for a database connection.',
      registers,
      collect() {
        this.set(pool.waitingCount);
      },
    });
    new Gauge({
      ...commitHorizonLag,
      registers,
      collect() {
        this.set(commitHorizonLagSeconds());
      },
    });
  }

  async collect(): Promise<Metric[]> {
    return await this.#registry.getMetricsAsJSON();
  }
}
