import type { Config } from './config.ts';
import { DatabaseService } from './database-service.ts';
import { type DatabaseSettings, urlSettingOf } from './databases/database-settings.ts';
import { ConnectionUse } from './db/connection-use.ts';
import { type OpenPools, openPools } from './db/database.ts';
import { migrate, reasonAgainstUse } from './db/migrate.ts';
import { StatementRunner } from './db/statement.ts';
import { whenUp } from './db/when-up.ts';
import { Health } from './health.ts';
import { DatabaseMetrics } from './metrics/database-metrics.ts';
import { type Metric, withLabel } from './metrics/metric.ts';
import { QueueMetrics } from './metrics/queue-metrics.ts';

export interface ServerDatabaseOptions extends Config {
  /** Called for failures that the server survives. */
  warn(details: object, message: string): void;
  info(message: string): void;
}

/** How long a request may wait for a database before the server counts as unable to use it. */
const unansweredLimitMs = 4_000;

/** A database with its connections, as a server uses it. */
export class ServerDatabase {
  readonly name: string;
  readonly service: DatabaseService;
  readonly #url: string;
  readonly #pools: OpenPools;
  readonly #options: ServerDatabaseOptions;
  readonly #health: Health;
  readonly #metrics: DatabaseMetrics | undefined;
  readonly #queueMetrics: QueueMetrics | undefined;
  readonly #closing = new AbortController();
  #opening: Promise<void> | undefined;

  constructor(settings: DatabaseSettings, options: ServerDatabaseOptions) {
    const { name, url } = settings;
    const areSeveral = options.databases !== undefined;
    const warn = (details: object, message: string) =>
      options.warn({ ...details, ...(areSeveral && { database: name }) }, message);
    const pools = openPools({
      connectionString: url,
      poolSize: options.poolSize,
      statementTimeoutMs: options.statementTimeoutMs,
      onIdleError: (error) => {
        if (!this.#closing.signal.aborted) {
          warn({ err: error }, 'An idle database connection broke.');
        }
      },
    });
    const use = new ConnectionUse(pools.requests);
    this.name = name;
    this.#url = url;
    this.#pools = pools;
    this.#options = { ...options, warn };
    this.service = new DatabaseService(settings, pools, {
      ...options,
      warn,
      directUrl: settings.directUrl ?? url,
      directUrlSetting:
        options.databases === undefined && options.directDatabaseUrl !== undefined
          ? 'TRUNKLINE_DIRECT_DATABASE_URL'
          : urlSettingOf(options),
    });
    this.#health = new Health([
      async () =>
        use.maxMs > unansweredLimitMs
          ? `The database has not answered a request for ${Math.round(use.maxMs / 1000)} s.`
          : undefined,
      // Thousands of requests may wait for the others.
      () => reasonAgainstUse(pools.polling),
    ]);
    this.#metrics =
      options.admin &&
      new DatabaseMetrics(pools.requests, () => this.service.commitHorizonLagSeconds);
    // The connection for polling is never taken for long, whatever requests and maintenance do.
    this.#queueMetrics =
      options.admin &&
      new QueueMetrics(new StatementRunner(pools.polling), options.admin.metricsQueueLimit);
  }

  /** Opens a migrated database. */
  async open(): Promise<void> {
    await this.#pools.prepare();
    await this.service.open();
  }

  /**
   * Migrates and opens a database that may be down. Resolves after the first try, and goes on trying.
   *
   * @param onUp called when it is migrated
   */
  async openWhenUp(onUp: () => Promise<void>): Promise<void> {
    const { info, warn } = this.#options;
    const { ended } = await whenUp(
      async () => {
        await migrate(this.#url, info);
        await this.#pools.prepare();
        await onUp();
        // Last, because it must not be done twice.
        await this.service.open();
      },
      this.#closing.signal,
      (error) =>
        warn({ err: error }, 'A database cannot be used. The server tries again by itself.'),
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
    return this.#withName((await this.#queueMetrics?.collect()) ?? []);
  }

  /** Called when the service is closed. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#opening;
    await this.#pools.end();
  }

  #withName(metrics: Metric[]): Metric[] {
    return this.#options.databases === undefined
      ? metrics
      : withLabel(metrics, 'database', this.name);
  }
}
