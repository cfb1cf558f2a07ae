import { randomInt } from 'node:crypto';
import type { Client } from 'pg';
import type { DatabaseSettings } from '../../config/database-settings.ts';
import { ConfigError } from '../../config/setting-values.ts';
import { PostgresClient } from '../../postgres/connections/postgres-client.ts';

const responseTimeoutMs = 5_000;

/** Returns undefined for a database that is down. */
async function connect(connectionString: string): Promise<Client | undefined> {
  const client = new PostgresClient({
    connectionString,
    connectionTimeoutMillis: responseTimeoutMs,
    query_timeout: responseTimeoutMs,
  });
  // Without a listener the loss of the connection would end the process. The statement that meets it fails.
  client.on('error', () => {});
  return await client.connect().then(
    () => client,
    () => undefined,
  );
}

/**
 * Refuses two names for one database, whatever their URLs say. Leaves out databases that are down.
 *
 * @throws {ConfigError}
 */
export async function requireDistinctDatabases(all: readonly DatabaseSettings[]): Promise<void> {
  const clients = await Promise.all(all.map(({ url }) => connect(url)));
  const firstLock = randomInt(2 ** 47);
  try {
    for (const [index, client] of clients.entries()) {
      await client?.query('begin');
      // Each takes the locks of those before it and its own. Only sessions of one database keep each other from it.
      const answer = await client?.query<{ holder: number | null }>(
        `select max(number) as holder
        from generate_series(0, $2::integer) as number
        where not pg_try_advisory_xact_lock($1::bigint + number)`,
        [firstLock, index],
      );
      const holder = answer?.rows[0]?.holder ?? undefined;
      if (holder !== undefined) {
        throw new ConfigError(
          `TRUNKLINE_DATABASES: ${all[holder]?.name} and ${all[index]?.name} are the same database.`,
        );
      }
    }
  } finally {
    await Promise.allSettled(clients.map((client) => client?.end()));
  }
}
