import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { chooseCluster } from './choose-cluster.ts';
import { type Cluster, databaseName, openCluster, passwordFile } from './cluster.ts';
import {
  anyPort,
  type Connection,
  connectionString,
  readConnection,
  writeConnectionFile,
} from './connection-file.ts';
import { EmbeddedPostgresError, explainError } from './embedded-postgres-error.ts';
import { untilUnused } from './other-server.ts';
import { logFile, type PostgresServer, StartFailure, startServer } from './postgres-server.ts';
import { findPackage } from './programs.ts';
import { quote } from './run-program.ts';

const maxAttempts = 20;

/** Processes of a killed PostgreSQL end within moments, unless a long statement keeps them. */
const conflict = /pre-existing shared memory block|lock file "postmaster\.pid"/;
const conflictPauseMs = 200;

const progressIntervalMs = 10_000;

export interface EmbeddedPostgresOptions {
  /** Created if it is missing. What it holds belongs to this module. */
  dataDirectory: string;
  log: (message: string) => void;
  /** PostgreSQL settings that replace the defaults, such as `{ fsync: 'off' }` for a test. */
  settings?: Record<string, string>;
  /** Ends a start that is still running, such as a long recovery: it then throws the signal's reason. */
  signal?: AbortSignal;
}

export interface EmbeddedPostgres {
  connectionString: string;
  /** Where the database is: the data directory, unless root's PostgreSQL cannot use it. */
  path: string;
  /** Resolves when PostgreSQL has ended by itself and cannot be started again. Never rejects. */
  ended: Promise<EmbeddedPostgresError>;
  /** Stops PostgreSQL. The data is complete on disk then. May be called twice. */
  stop(): Promise<void>;
}

/** @throws {EmbeddedPostgresError} when there is none for this machine */
export function requireEmbeddedPostgres(): void {
  if (process.platform === 'win32') {
    throw new EmbeddedPostgresError(
      'The embedded PostgreSQL is not supported on Windows. Set DATABASE_URL to use your own.',
    );
  }
  findPackage();
}

/**
 * Starts a PostgreSQL for a machine that has only Node.js. It ends with this process, however that ends.
 *
 * @throws {EmbeddedPostgresError} which says what to do, also when another Trunkline uses the data directory
 */
export async function startEmbeddedPostgres(
  options: EmbeddedPostgresOptions,
): Promise<EmbeddedPostgres> {
  requireEmbeddedPostgres();
  try {
    return await start(options);
  } catch (error) {
    throw explainError(error);
  }
}

async function start(options: EmbeddedPostgresOptions): Promise<EmbeddedPostgres> {
  const { log, settings = {}, signal = new AbortController().signal } = options;
  const cluster = await chooseCluster(options.dataDirectory, log, signal);
  // Storage format 1 kept the connection file beside a relocated database.
  const last =
    (await readConnection(cluster.connectionPath)) ?? (await readConnection(cluster.path));
  const password = await openCluster(cluster, {
    lastPassword: last?.password,
    mustSync: settings['fsync'] !== 'off',
    log,
    signal,
  });
  const { connection, server } = await startOnPort(cluster, last?.port ?? anyPort(), {
    password,
    settings,
    mayChoosePort: true,
    log,
    signal,
  });
  try {
    await createDatabase(connection);
    signal.throwIfAborted();
  } catch (error) {
    await server.stop();
    throw explainLoginFailure(error, cluster);
  }
  return {
    connectionString: connectionString(connection),
    path: cluster.path,
    ...keepRunning(server, {
      async restart(restartSignal) {
        const restarted = await startOnPort(cluster, connection.port, {
          password,
          settings,
          mayChoosePort: false,
          log,
          signal: restartSignal,
        });
        return restarted.server;
      },
      logFile: logFile(cluster),
      log,
    }),
  };
}

interface StartOptions {
  password: string;
  settings: Record<string, string>;
  /** Whether another port is tried when the given one is taken. */
  mayChoosePort: boolean;
  log(message: string): void;
  signal: AbortSignal;
}

async function startOnPort(
  cluster: Cluster,
  port: number,
  options: StartOptions,
): Promise<{ connection: Connection; server: PostgresServer }> {
  const progress = setInterval(
    () => options.log('PostgreSQL is still starting. After a crash it recovers its data first.'),
    progressIntervalMs,
  );
  try {
    return await tryToStart(cluster, port, options);
  } finally {
    clearInterval(progress);
  }
}

async function tryToStart(
  cluster: Cluster,
  firstPort: number,
  { password, settings, mayChoosePort, signal }: StartOptions,
): Promise<{ connection: Connection; server: PostgresServer }> {
  let port = firstPort;
  for (let attempts = 1; ; attempts += 1) {
    signal.throwIfAborted();
    const connection = { password, port };
    // The file is written before the start, so that it never has a port that has become another program's.
    await writeConnectionFile(cluster, connection);
    const all = {
      ...settings,
      listen_addresses: '127.0.0.1',
      port: `${port}`,
      // None, because their paths may have only 107 bytes, and in the usual directory their names would collide.
      unix_socket_directories: settings?.unix_socket_directories ?? '',
      // By default the tables that somebody makes would be in the schema `trunkline`, because the role has its name.
      search_path: 'public',
    };
    try {
      return { connection, server: await startServer(cluster, all, signal) };
    } catch (error) {
      if (!(error instanceof StartFailure)) {
        throw error;
      }
      const isPortTaken = mayChoosePort && error.message.includes('could not bind IPv4 address');
      if (!(isPortTaken || conflict.test(error.message)) || attempts === maxAttempts) {
        throw new EmbeddedPostgresError(
          `PostgreSQL did not start. The end of its log ${logFile(cluster)}:\n${error.message}\nCorrect that, choose another directory with TRUNKLINE_DATA_DIR, or set DATABASE_URL to use your own PostgreSQL.`,
        );
      }
      if (isPortTaken) {
        port = anyPort();
      } else {
        await sleep(conflictPauseMs);
        await untilUnused(cluster);
      }
    }
  }
}

/** Explains that PostgreSQL refused the login. Somebody may have changed the password. */
function explainLoginFailure(error: unknown, cluster: Cluster): unknown {
  if (!isDatabaseError(error)) {
    return error;
  }
  return new EmbeddedPostgresError(
    `PostgreSQL started but rejected the connection: ${error.message}. The password of its user ${databaseName} has to be the one in ${passwordFile(cluster)}. To have the next startup reset it, run:\n  rm ${quote(passwordFile(cluster))}`,
    { cause: error },
  );
}

/** Creates the database, unless it is there from a start before. */
async function createDatabase(connection: Connection): Promise<void> {
  const client = new Client({ connectionString: connectionString(connection, 'postgres') });
  await client.connect();
  try {
    const { rowCount } = await client.query('select from pg_database where datname = $1', [
      databaseName,
    ]);
    if (rowCount === 0) {
      await client.query(`create database ${databaseName}`);
    }
  } finally {
    await client.end();
  }
}

/** How often PostgreSQL is started again when it ends each time within this time. */
const maxRestarts = 5;
const stableAfterMs = 60_000;

/**
 * Starts PostgreSQL again when it has ended by itself.
 *
 * @param options.restart starts it on the same port, so that connection pools find it
 */
function keepRunning(
  first: PostgresServer,
  options: {
    restart(signal: AbortSignal): Promise<PostgresServer>;
    logFile: string;
    log(message: string): void;
  },
): Pick<EmbeddedPostgres, 'ended' | 'stop'> {
  const stopping = new AbortController();
  let server = first;
  let restarting: Promise<void> | undefined;
  let stopped: Promise<void> | undefined;

  async function restart(): Promise<void> {
    options.log('PostgreSQL exited unexpectedly. Restarting it.');
    // PostgreSQL has ended, but not the shell that guards it.
    await server.stop();
    server = await options.restart(stopping.signal);
    options.log('PostgreSQL is running again.');
  }

  async function untilItCannotRun(): Promise<EmbeddedPostgresError> {
    for (let restarts = 1; ; restarts += 1) {
      const startedAtMs = performance.now();
      await server.ended;
      if (performance.now() - startedAtMs > stableAfterMs) {
        restarts = 1;
      }
      if (restarts > maxRestarts) {
        return new EmbeddedPostgresError(
          `PostgreSQL keeps exiting unexpectedly. See ${options.logFile}, then start Trunkline again.`,
        );
      }
      restarting = restart();
      try {
        await restarting;
      } catch (error) {
        // What ended it may have ended it again while it recovered its data.
        if (restarts < maxRestarts && !stopping.signal.aborted) {
          continue;
        }
        return new EmbeddedPostgresError(
          `PostgreSQL exited unexpectedly and could not be restarted: ${error instanceof Error ? error.message : error}`,
          { cause: error },
        );
      }
    }
  }

  const ended = new Promise<EmbeddedPostgresError>((resolve) => {
    void untilItCannotRun().then((error) => {
      if (!stopping.signal.aborted) {
        resolve(error);
      }
    });
  });
  return {
    ended,
    stop() {
      stopped ??= (async () => {
        stopping.abort();
        await restarting?.catch(() => {});
        await server.stop();
      })();
      return stopped;
    },
  };
}
