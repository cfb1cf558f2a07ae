import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import { startEmbeddedPostgres } from '../../src/server/embedded/index.ts';
import { type CloseAtEnd, createClosers } from './closers.ts';
import { reasonOf, UsageError } from './options.ts';
import { storesDirectory } from './paths.ts';
import { startTrunkline } from './trunkline-server.ts';

/** One PostgreSQL for a whole run. Every benchmark has databases of its own in it. */
export interface PostgresServer {
  /** The version, and where it runs. */
  description: string;
  /** Whether a commit is on disk before it is answered, as the settings say. */
  isDurable: boolean;
  /** A new database with Trunkline's schema; answers its URL. */
  createDatabase(purpose: string): Promise<string>;
  createEmptyDatabase(purpose: string): Promise<string>;
  /** Drops those created so far, so that vacuuming them does not disturb the next benchmark. */
  dropDatabases(): Promise<void>;
}

/** Stopped at the end of the run, also when that comes before it has started; nothing of it is left then. */
export async function startOwnPostgres(closeAtEnd: CloseAtEnd): Promise<string> {
  await mkdir(storesDirectory, { recursive: true });
  const dataDirectory = await mkdtemp(join(storesDirectory, 'bench-'));
  const ending = new AbortController();
  const starting = startEmbeddedPostgres({ dataDirectory, log: () => {}, signal: ending.signal });
  closeAtEnd(async () => {
    ending.abort();
    const embedded = await starting.catch(() => undefined);
    await embedded?.stop();
    for (const path of [dataDirectory, embedded?.path ?? dataDirectory]) {
      await rm(path, { recursive: true, force: true });
    }
  });
  return (await starting).connectionString;
}

/** BENCH_DATABASE_URL, whose role may create databases, or else an embedded PostgreSQL with its defaults. */
export async function openPostgres(closeAtEnd: CloseAtEnd): Promise<PostgresServer> {
  const given = process.env['BENCH_DATABASE_URL'];
  if (!given) {
    return await prepare(await startOwnPostgres(closeAtEnd), 'embedded', closeAtEnd);
  }
  try {
    return await prepare(given, 'BENCH_DATABASE_URL', closeAtEnd);
  } catch (error) {
    throw new UsageError(`BENCH_DATABASE_URL cannot be used: ${reasonOf(error)}`);
  }
}

async function prepare(
  serverUrl: string,
  origin: string,
  closeAtEnd: CloseAtEnd,
): Promise<PostgresServer> {
  const administration = await openClient(serverUrl, closeAtEnd);
  const { rows } = await administration.query<{ version: string; is_durable: boolean }>(
    `select
      current_setting('server_version') as version,
      current_setting('fsync') = 'on' and current_setting('synchronous_commit') <> 'off' as is_durable`,
  );

  async function create(purpose: string, source: string, dropAtEnd: CloseAtEnd): Promise<string> {
    const name = `trunkline_bench_${process.pid}_${purpose}`;
    dropAtEnd(async () => {
      // An ended pool may still be closing its connections, and would throw if they were terminated. This waits for them.
      const drop = `drop database if exists ${name}`;
      await administration.query(drop).catch(() => administration.query(`${drop} with (force)`));
    });
    await administration.query(`create database ${name} template ${source}`);
    const url = new URL(serverUrl);
    url.pathname = `/${name}`;
    return url.href;
  }

  // A server sets up the schema when it starts.
  const server = await startTrunkline(
    await create('template', 'template0', closeAtEnd),
    closeAtEnd,
  );
  await server.stop();
  const databases = createClosers();
  async function dropDatabases(): Promise<void> {
    const [failure] = await databases.closeAll();
    if (failure !== undefined) {
      throw failure;
    }
  }
  closeAtEnd(dropDatabases);
  return {
    description: `${rows[0]?.version} (${origin})`,
    isDurable: rows[0]?.is_durable === true,
    createDatabase: (purpose) =>
      create(purpose, `trunkline_bench_${process.pid}_template`, databases.closeAtEnd),
    createEmptyDatabase: (purpose) => create(purpose, 'template0', databases.closeAtEnd),
    dropDatabases,
  };
}

export async function backendPid(client: Client): Promise<number> {
  const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
  return rows[0]?.pid ?? 0;
}

/** A connected client that is ended at the end of a run. */
export async function openClient(
  connectionString: string,
  closeAtEnd: CloseAtEnd,
): Promise<Client> {
  const client = new Client({ connectionString });
  await client.connect();
  closeAtEnd(() => client.end());
  return client;
}
