import type { Pool, PoolClient } from 'pg';
import { DatabaseMetrics } from '../admin/metrics/database-metrics.ts';
import { healthMetrics } from '../admin/metrics/health-metrics.ts';
import { type Metric, withLabel } from '../admin/metrics/metric.ts';
import { QueueMetrics } from '../admin/metrics/queue-metrics.ts';
import { scheduleMetrics } from '../admin/metrics/schedule-metrics.ts';
import { topicMetrics } from '../admin/topics/topic-metrics.ts';
import type { Config } from '../config/config.ts';
import { type DatabaseSettings, urlSettingOf } from '../config/database-settings.ts';
import { DatabaseRuntime } from '../engine/database-runtime.ts';
import { findDatabaseProblem } from '../migrator/installed/compatibility.ts';
import { migrate } from '../migrator/migrate.ts';
import {
  type ReportFailure,
  reportIfUnreachable,
  warnThrough,
} from '../postgres/connections/failure.ts';
import { type OpenPools, openPools } from '../postgres/connections/pools.ts';
import { retryUntilUp } from '../postgres/connections/retry-until-up.ts';
import { StatementRunner } from '../postgres/statements/statement.ts';
import { Health } from './health.ts';

export interface MonitoredDatabaseOptions extends Config {
  /** Called for failures that the server survives. */
  warn(details: object, message: string): void;
  info(message: string): void;
  reportFailure: ReportFailure;
}

/** How long a request may wait for a database before the server counts as unable to use it. */
const unansweredLimitMs = 4_000;

/** What a standalone server adds to a database's runtime: its own pools, a health check and metrics. */
export class MonitoredDatabase {
  readonly name: string;
  readonly runtime: DatabaseRuntime;
  readonly #url: string;
  readonly #pools: OpenPools;
  readonly #areSeveral: boolean;
  readonly #info: (message: string) => void;
  readonly #warnOfFailure: MonitoredDatabaseOptions['warn'];
  readonly #health: Health;
  readonly #metrics: DatabaseMetrics | undefined;
  readonly #scheduleMetrics: (() => Promise<Metric[]>) | undefined;
  readonly #topicMetrics: (() => Promise<Metric[]>) | undefined;
  readonly #healthMetrics: (() => Promise<Metric[]>) | undefined;
  readonly #queueMetrics: QueueMetrics | undefined;
  readonly #closing = new AbortController();
  #opening: Promise<void> | undefined;

  constructor(settings: DatabaseSettings, options: MonitoredDatabaseOptions) {
    const { name, url } = settings;
    const areSeveral = options.databases !== undefined;
    const { reportFailure } = options;
    const named = (warn: MonitoredDatabaseOptions['warn']) => (details: object, message: string) =>
      warn({ ...details, ...(areSeveral && { database: name }) }, message);
    const warnOfFailure = named(warnThrough(reportFailure));
    const pools = openPools({
      connectionString: url,
      poolSize: options.poolSize,
      statementTimeoutMs: options.statementTimeoutMs,
      onIdleError: (error) => {
        if (!this.#closing.signal.aborted) {
          warnOfFailure({ err: error }, 'An idle database connection was lost.');
        }
      },
    });
    const use = new ConnectionUse(pools.requests);
    reportSilence(pools.maintenance, reportFailure);
    this.name = name;
    this.#url = url;
    this.#pools = pools;
    this.#areSeveral = areSeveral;
    this.#info = options.info;
    this.#warnOfFailure = warnOfFailure;
    this.runtime = new DatabaseRuntime(settings, pools, {
      ...options,
      warn: named(options.warn),
      warnOfFailure,
      directUrl: settings.directUrl ?? url,
      directUrlSetting:
        settings.directUrl !== undefined && urlSettingOf(options) === 'DATABASE_URL'
          ? 'TRUNKLINE_DIRECT_DATABASE_URL'
          : urlSettingOf(options),
    });
    this.#health = new Health([
      async () =>
        use.maxMs > unansweredLimitMs
          ? `The database has not responded to a request for ${Math.round(use.maxMs / 1000)} s.`
          : undefined,
      // Thousands of requests may wait for the others.
      () =>
        findDatabaseProblem(pools.polling, { urlSetting: urlSettingOf(options) }).catch(
          (error: unknown) => {
            reportIfUnreachable(reportFailure, error);
            throw error;
          },
        ),
    ]);
    this.#metrics =
      options.admin &&
      new DatabaseMetrics(pools.requests, () => this.runtime.commitHorizonLagSeconds);
    // The connection for polling is never taken for long, whatever requests and maintenance do.
    this.#queueMetrics =
      options.admin &&
      new QueueMetrics(new StatementRunner(pools.polling), options.admin.metricsQueueLimit);
    this.#scheduleMetrics = options.admin && scheduleMetrics(new StatementRunner(pools.polling));
    this.#topicMetrics =
      options.admin &&
      topicMetrics(new StatementRunner(pools.polling), options.admin.metricsQueueLimit);
    // These take longer with many queues, and must not delay long polls or the health check.
    this.#healthMetrics =
      options.admin &&
      healthMetrics(new StatementRunner(pools.maintenance), options.admin.metricsQueueLimit);
  }

  /** Opens a migrated database. */
  async open(): Promise<void> {
    await this.#pools.prepare();
    await this.runtime.open();
  }

  /**
   * Migrates and opens a database that may be down. Resolves after the first try, and goes on trying.
   *
   * @param onUp called when it is migrated
   */
  async openWhenUp(onUp: () => Promise<void>): Promise<void> {
    const { ended } = await retryUntilUp(
      async () => {
        await migrate(this.#url, this.#info, { isRollingOnly: true, signal: this.#closing.signal });
        await this.#pools.prepare();
        await onUp();
        // Last, because it must not be done twice.
        await this.runtime.open();
      },
      this.#closing.signal,
      (error) =>
        this.#warnOfFailure({ err: error }, 'A database is unavailable. The server will retry.'),
    );
    this.#opening = ended;
  }

  /** @throws {Error} with the reason why the server cannot use the database */
  async checkHealth(): Promise<void> {
    await this.#health.check();
  }

  async collectMetrics(): Promise<Metric[]> {
    return this.#withName((await this.#metrics?.collect()) ?? []);
  }

  async collectQueueMetrics(): Promise<Metric[]> {
    const metrics = await Promise.all([
      this.#queueMetrics?.collect(),
      this.#healthMetrics?.(),
      this.#topicMetrics?.(),
      this.#scheduleMetrics?.(),
    ]);
    return this.#withName(metrics.flatMap((found) => found ?? []));
  }

  /** Closes the database of a node that has left the cluster, while the server keeps running. */
  async leave(): Promise<void> {
    this.runtime.database.polls.close();
    await this.runtime.close();
    await this.close();
  }

  /** Called when the runtime is closed. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#opening;
    await this.#pools.end();
  }

  #withName(metrics: Metric[]): Metric[] {
    return this.#areSeveral ? withLabel(metrics, 'database', this.name) : metrics;
  }
}

/**
 * Maintenance runs a statement every two seconds even on an idle server, so its one connection shows that the database
 * hangs, minutes before that statement times out.
 */
function reportSilence(maintenance: Pool, report: ReportFailure): void {
  let timer: NodeJS.Timeout | undefined;
  maintenance.on('acquire', () => {
    timer = setTimeout(report, unansweredLimitMs, {
      type: 'silence',
      durationMs: unansweredLimitMs,
    }).unref();
  });
  maintenance.on('release', () => clearTimeout(timer));
}

/** Measures for how long statements that are running on a pool have waited for their results. */
class ConnectionUse {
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
