import { randomBytes } from 'node:crypto';
import type { Client } from 'pg';
import { PostgresClient } from '../postgres/connections/postgres-client.ts';
import { createFromTemplate } from './template-database.ts';

const prefix = 'trunkline_testing_';

export interface ScratchDatabase {
  connectionString: string;
  stop(): Promise<void>;
}

/**
 * Creates a migrated database on a PostgreSQL server. The database in the URL is only used to log in.
 *
 * A session named after the new database stays open while it is in use, so one without that session was left by a crash.
 */
export async function createScratchDatabase(serverUrl: string): Promise<ScratchDatabase> {
  const name = prefix + randomBytes(8).toString('hex');
  const connectionString = withDatabaseName(serverUrl, name);
  const client = new PostgresClient({
    connectionString: serverUrl,
    connectionTimeoutMillis: 10_000,
    query_timeout: 60_000,
  });
  // Without a listener, losing the idle connection would end the process.
  client.on('error', () => {});
  // Only a superuser may force autovacuum out, whereas it gives way to an ordinary drop.
  const drop = () =>
    client
      .query(`drop database if exists ${name} with (force)`)
      .catch(() => client.query(`drop database if exists ${name}`));
  try {
    await client.connect();
    await refuseLiveDatabase(client);
    await client.query(`set application_name = '${name}'; set idle_session_timeout = 0`);
    await dropAbandoned(client);
    await createFromTemplate(client, name, connectionString).catch(async (error: unknown) => {
      await drop().catch(() => {});
      throw error;
    });
  } catch (error) {
    await client.end();
    throw error;
  }
  return {
    connectionString,
    async stop() {
      try {
        await waitForSessions(client, name);
        await drop();
      } finally {
        await client.end();
      }
    },
  };
}

/**
 * Gives the database's sessions about a second to end. `pool.end()` resolves before they have, and terminating one then
 * makes the application's pool emit an error. PostgreSQL does the sleeping, because a test may have faked the timers.
 */
async function waitForSessions(client: Client, name: string): Promise<void> {
  for (let round = 0; round < 50; round++) {
    const { rowCount } = await client.query(
      'select pg_sleep(0.02) where exists (select from pg_stat_activity where datname = $1 and usename is not null)',
      [name],
    );
    if (rowCount === 0) {
      return;
    }
  }
}

function withDatabaseName(serverUrl: string, name: string): string {
  const url = URL.canParse(serverUrl) ? new URL(serverUrl) : undefined;
  if (url === undefined || !/^postgres(ql)?:$/.test(url.protocol)) {
    throw new TypeError('postgresUrl must be a URL such as postgresql://user@localhost/postgres.');
  }
  url.pathname = name;
  // These would override the path.
  for (const parameter of ['dbname', 'database']) {
    if (url.searchParams.has(parameter)) {
      throw new TypeError(`postgresUrl must name its database in the path, not as ${parameter}.`);
    }
  }
  return url.href;
}

async function refuseLiveDatabase(client: Client): Promise<void> {
  const { rows } = await client.query<{ name: string }>(
    `select current_database() as name from pg_namespace where nspname = 'trunkline'`,
  );
  if (rows[0] !== undefined) {
    throw new Error(
      `postgresUrl names the database ${rows[0].name}, which has Trunkline's schema and may be in production. If tests may create databases on this server, name another one to log in to, such as postgres.`,
    );
  }
}

async function dropAbandoned(client: Client): Promise<void> {
  const { rows } = await client.query<{ name: string }>(
    `select datname as name
    from pg_database as database
    where datname ~ '^${prefix}[0-9a-f]{16}$'
      and pg_get_userbyid(datdba) = current_user
      and not exists (
        select from pg_stat_activity as session
        where database.datname in (session.application_name, session.datname) and usename is not null
      )`,
  );
  for (const { name } of rows) {
    // Another process may be dropping it, too.
    await client.query(`drop database if exists ${name}`).catch(() => {});
  }
}
