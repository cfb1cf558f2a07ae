import type { Pool } from 'pg';
import { isDatabaseError } from '../statements/is-database-error.ts';
import { isConnectionFailure } from '../statements/sqlstate.ts';
import { noteStatementError } from './lost-connections.ts';
import { PostgresPool } from './postgres-client.ts';
import { sessionOptions, takesSessionSettings } from './session-settings.ts';

export interface DatabaseOptions {
  connectionString: string;
  /** Who uses the connections, for the database's list of them. */
  name?: string;
  /** Connections for requests, at most. A request waits for a free one; a waiting poll holds none. */
  poolSize: number;
  /** After this time the database ends a statement of a request. */
  statementTimeoutMs: number;
  /** Called for a connection that broke while idle. The pool replaces it by itself. */
  onIdleError: (error: Error) => void;
}

/** Background work has connections of its own, so it goes on while requests use all of theirs. */
export interface Pools {
  requests: Pool;
  /** For the due checks of queues that long polls wait for. */
  polling: Pool;
  maintenance: Pool;
}

export interface OpenPools extends Pools {
  /**
   * Finds out whether sessions may begin with settings. Called once, before anything else uses the pools.
   *
   * @throws when the database cannot be reached
   */
  prepare(): Promise<void>;
  end(): Promise<void>;
}

/**
 * How long an unused connection stays. A new one costs as much as ten messages, because PostgreSQL reads the catalogue
 * and plans all statements again. With several databases each is used less often.
 */
const idleTimeoutMs = 60_000;

/** How long a request waits for a connection before it fails with a retryable error. */
const acquireTimeoutMs = 5_000;

/**
 * A statement of maintenance may take so many times longer than one of a request. That is far more than the largest
 * takes, because its work would never be done if each run of it were ended. Maintenance has one connection, so its
 * statements may wait for each other.
 */
const maintenanceTimeoutFactor = 12;
const maintenanceAcquireTimeoutMs = 30_000;

/**
 * When the database has not even ended a statement this long after its timeout, no answer will come: the database is
 * gone without having closed the connection, as after a failover. The pool then destroys the connection and opens
 * another.
 */
const answerMarginMs = 2_000;

/**
 * After this time without data on a connection, the operating system asks the other side whether it is still there,
 * ten times in ten seconds.
 */
const keepAliveDelayMs = 10_000;

/** Opens the commit watcher's pool. The watcher sets up its own session and deadlines. */
export function openWatcherPool(connectionString: string): Pool {
  return new PostgresPool({
    connectionString,
    max: 1,
    // PostgreSQL would end the watcher's idle session after a minute, and log an error.
    idleTimeoutMillis: 30_000,
    connectionTimeoutMillis: acquireTimeoutMs,
    application_name: 'trunkline watcher',
  });
}

/** Opens pools, which connect when they are used. */
export function openPools(options: DatabaseOptions): OpenPools {
  const { connectionString, name = 'trunkline', poolSize, statementTimeoutMs } = options;
  // When the database vanishes without a word, its idle connections are dead too, and each would cost a request.
  const retireSiblings = (error: unknown): void => {
    if (isConnectionFailure(error) && !isDatabaseError(error)) {
      for (const pool of Object.values(pools)) {
        pool.retireIdle();
      }
    }
  };
  const open = (use: string, size: number, timeoutMs: number, waitMs: number): PostgresPool => {
    const pool = new PostgresPool({
      connectionString,
      options: sessionOptions(timeoutMs),
      max: size,
      idleTimeoutMillis: idleTimeoutMs,
      connectionTimeoutMillis: waitMs,
      query_timeout: timeoutMs + answerMarginMs,
      keepAlive: true,
      keepAliveInitialDelayMillis: keepAliveDelayMs,
      application_name: `${name}${use}`,
    });
    pool.on('error', options.onIdleError);
    pool.on('error', retireSiblings);
    pool.on('release', retireSiblings);
    pool.on('release', (error) => noteStatementError(pool, error));
    return pool;
  };
  const pools = {
    requests: open('', poolSize, statementTimeoutMs, acquireTimeoutMs),
    polling: open(' polling', 1, statementTimeoutMs, acquireTimeoutMs),
    maintenance: open(
      ' maintenance',
      1,
      statementTimeoutMs * maintenanceTimeoutFactor,
      maintenanceAcquireTimeoutMs,
    ),
  };
  return {
    ...pools,
    async prepare() {
      if (!(await takesSessionSettings(connectionString))) {
        for (const { options: used } of [pools.requests, pools.polling, pools.maintenance]) {
          used.options = undefined;
        }
      }
    },
    async end() {
      await Promise.all(Object.values(pools).map((pool: Pool) => pool.end()));
    },
  };
}
