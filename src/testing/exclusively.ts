import type { Pool, PoolClient } from 'pg';
import { isDatabaseError } from '../postgres/statements/is-database-error.ts';

/** The last one outlasts deadlock_timeout, after which autovacuum gives way. */
const lockTimeoutsMs = [20, 20, 50, 50, 100, 100, 200, 500, 1_000, 2_000];

const lockFailures = ['55P03', '40P01'];

/** A query for the quoted names of the application's and Trunkline's tables, without those of extensions. */
export const allTables = `
  select class.oid, format('%I.%I', nspname, relname) as name, nspname
  from pg_class as class
  join pg_namespace as namespace on namespace.oid = relnamespace
  where relkind = 'r'
    and nspname !~ '^(pg_|information_schema$|trunkline_testing$)'
    and not exists (
      select from pg_depend where classid = 'pg_class'::regclass and objid = class.oid and deptype = 'e'
    )`;

/**
 * Runs work in a transaction while nobody else uses the tables. Short lock waits and retries keep the server's
 * background work from becoming the victim of a deadlock.
 *
 * @param schema whose tables to lock; all by default
 */
export async function exclusively<Result>(
  pool: Pool,
  schema: string | undefined,
  work: (client: PoolClient) => Promise<Result>,
): Promise<Result> {
  const client = await pool.connect();
  try {
    const { rows } = await client.query<{ name: string }>(
      `${allTables} and nspname = coalesce($1, nspname)`,
      [schema],
    );
    for (const timeoutMs of lockTimeoutsMs) {
      try {
        await client.query(
          `begin isolation level read committed;
          set local lock_timeout = ${timeoutMs};
          lock table ${rows.map(({ name }) => name).join(', ')}`,
        );
        const result = await work(client);
        await client.query('commit');
        return result;
      } catch (error) {
        await client.query('rollback');
        if (!(isDatabaseError(error) && lockFailures.includes(error.code ?? ''))) {
          throw error;
        }
      }
    }
    const { rows: open } = await client.query<{ query: string }>(
      `select query from pg_stat_activity
      where datname = current_database() and pid <> pg_backend_pid() and xact_start is not null
      order by xact_start`,
    );
    throw new Error(
      `The test database is locked by an open transaction. Commit it or roll it back first. Its last statement: ${open[0]?.query}`,
    );
  } finally {
    client.release();
  }
}
