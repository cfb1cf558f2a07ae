import type { Pool } from 'pg';
import type { Config, GivenConfig } from '../../config/config.ts';
import { PostgresPool } from '../connections/postgres-client.ts';
import { copySettings, readStoredSettings, storeSettings } from './stored-settings.ts';

type Log = (message: string) => void;

/** Completes a configuration from the main database. Writes nothing. */
export async function resolveConfig(given: GivenConfig, mainUrl: string): Promise<Config> {
  return { ...given, ...(await withPool(mainUrl, (pool) => readStoredSettings(pool, given))) };
}

/** Stores the given settings in the main database, and completes the configuration from it. */
export async function storeConfig(given: GivenConfig, mainUrl: string, log: Log): Promise<Config> {
  return { ...given, ...(await withPool(mainUrl, (pool) => storeSettings(pool, given, log))) };
}

/** Like {@link storeConfig}, but also updates the other databases. Servers update one that is down when it is back. */
export async function storeConfigEverywhere(
  given: GivenConfig,
  mainUrl: string,
  log: Log,
): Promise<Config> {
  const config = await storeConfig(given, mainUrl, log);
  await Promise.all(
    (given.databases?.slice(1) ?? []).map(async ({ name, url }) => {
      const logNamed: Log = (message) => log(`Database ${name}: ${message}`);
      await withPool(url, (pool) => copySettings(pool, config, given, logNamed)).catch(
        (error: unknown) => logNamed(`Could not update the stored settings: ${error}`),
      );
    }),
  );
  return config;
}

export async function withPool<Result>(
  connectionString: string,
  work: (pool: Pool) => Promise<Result>,
): Promise<Result> {
  const pool = new PostgresPool({
    connectionString,
    max: 1,
    connectionTimeoutMillis: 5_000,
    query_timeout: 10_000,
    application_name: 'trunkline settings',
  });
  // Without a listener, losing an idle connection would end the process.
  pool.on('error', () => {});
  try {
    return await work(pool);
  } finally {
    await pool.end();
  }
}
