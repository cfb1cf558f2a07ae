import type { PoolClient, QueryResultRow } from 'pg';
import type { MetricStatements } from '../../admin/metrics/metric.ts';
import { scrapeLimitMs } from '../../admin/metrics/shared-query.ts';
import { describeError } from '../../core/errors/describe-error.ts';
import { emitWarning } from '../../core/standard-error.ts';
import { PostgresPool } from '../../postgres/connections/postgres-client.ts';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { createKysely } from '../../postgres/statements/typed-database.ts';

/** A database that has not even ended a statement this long after its timeout is gone, as after a failover. */
const answerMarginMs = 2_000;

const needsMigration =
  'The schema trunkline is missing, or is older than the library. Check databaseUrl, and call migrate().';

/** What to do, by SQLSTATE. */
const advice: Record<string, string> = {
  '3F000': needsMigration,
  '42P01': needsMigration,
  '42883': needsMigration,
  '42501': 'Grant the role trunkline_report to the login of databaseUrl.',
};

/**
 * The connections of `createMetrics`. They open on demand, and an idle one does not keep the process alive. Nothing
 * stays in a session, so they work behind a pooler.
 */
export class MetricsDatabase {
  readonly statements: MetricStatements;
  /** They run once a minute, so their connection closes at once. A late result still serves the next scrape. */
  readonly slowStatements: MetricStatements;
  readonly #pools: PostgresPool[] = [];
  readonly #busy = new Set<PoolClient>();
  readonly #failingStatements = new Set<string>();
  readonly #reportedCauses = new Set<string | undefined>();
  #closed: Promise<unknown> | undefined;

  constructor(databaseUrl: string) {
    this.statements = this.#open(databaseUrl, { timeoutMs: scrapeLimitMs, idleMs: 90_000 });
    this.slowStatements = this.#open(databaseUrl, { timeoutMs: 120_000, idleMs: 1 });
  }

  /** Does not wait for running statements, since the database may be gone. */
  async close(): Promise<void> {
    this.#closed ??= Promise.all(this.#pools.map((pool) => pool.end()));
    for (const client of this.#busy) {
      client.connection.stream.destroy();
    }
    await this.#closed;
  }

  #open(
    connectionString: string,
    { timeoutMs, idleMs }: { timeoutMs: number; idleMs: number },
  ): MetricStatements {
    const pool = new PostgresPool({
      connectionString,
      application_name: 'trunkline metrics',
      max: 1,
      allowExitOnIdle: true,
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
      idleTimeoutMillis: idleMs,
      connectionTimeoutMillis: scrapeLimitMs,
      query_timeout: timeoutMs + answerMarginMs,
    });
    // Without a listener, losing an idle connection would end the process.
    pool.on('error', () => {});
    this.#pools.push(pool);
    // The database enforces the limits, so that an abandoned scrape keeps neither a backend nor its locks.
    const begin = `begin isolation level read committed, read only;
      set local statement_timeout = ${timeoutMs};
      set local idle_in_transaction_session_timeout = ${scrapeLimitMs};
      set local search_path = pg_catalog, pg_temp`;
    const run = async <Row extends QueryResultRow>(
      text: string,
      values: unknown[],
    ): Promise<Row[]> => {
      try {
        const rows = await this.#query<Row>(pool, begin, { text, values });
        this.#noteSuccess(text);
        return rows;
      } catch (error) {
        this.#noteFailure(text, error);
        throw error;
      }
    };
    return { run, typed: createKysely(run) };
  }

  async #query<Row extends QueryResultRow>(
    pool: PostgresPool,
    begin: string,
    statement: { text: string; values: unknown[] },
  ): Promise<Row[]> {
    const client = await pool.connect();
    this.#busy.add(client);
    try {
      await client.query(begin);
      const { rows } = await client.query<Row>(statement);
      await client.query('commit');
      client.release();
      return rows;
    } catch (error) {
      // This closes the connection, which ends the transaction.
      client.release(error as Error);
      throw error;
    } finally {
      this.#busy.delete(client);
    }
  }

  #noteSuccess(statement: string): void {
    this.#failingStatements.delete(statement);
    if (this.#failingStatements.size === 0) {
      this.#reportedCauses.clear();
    }
  }

  /** Collectors swallow errors, so this warns of them: once for each cause, until all statements work again. */
  #noteFailure(statement: string, error: unknown): void {
    this.#failingStatements.add(statement);
    const sqlState = isDatabaseError(error) ? error.code : undefined;
    const remedy = advice[sqlState ?? ''];
    const cause = remedy ?? sqlState;
    if (this.#closed === undefined && !this.#reportedCauses.has(cause)) {
      this.#reportedCauses.add(cause);
      const sentences = ['Cannot read metrics from the database.', remedy, describeError(error)];
      emitWarning(sentences.filter(Boolean).join(' '), 'TrunklineMetrics');
    }
  }
}
