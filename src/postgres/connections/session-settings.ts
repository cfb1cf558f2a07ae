import { isDatabaseError } from '../statements/is-database-error.ts';
import { PostgresClient } from './postgres-client.ts';

/**
 * Settings that a role or a database may have changed, with PostgreSQL's own defaults. A session gets them when it
 * begins, which takes no statement. They do not hold behind a connection pooler and on the connections of an
 * application, and no result depends on them.
 */
const settings = {
  DateStyle: 'ISO,MDY',
  IntervalStyle: 'postgres',
  TimeZone: 'UTC',
  array_nulls: 'on',
  bytea_output: 'hex',
  default_transaction_deferrable: 'off',
  default_transaction_isolation: 'read committed',
  exit_on_error: 'off',
  extra_float_digits: '1',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
  lock_timeout: '0',
  row_security: 'on',
  search_path: 'pg_catalog,pg_temp',
  standard_conforming_strings: 'on',
  transform_null_equals: 'off',
};

/** Returns the settings as startup options. They follow those of the connection string, and so override them. */
export function sessionOptions(statementTimeoutMs: number): string {
  return Object.entries({ ...settings, statement_timeout: statementTimeoutMs })
    .map(([name, value]) => `-c ${name}=${String(value).replaceAll(' ', '\\ ')}`)
    .join(' ');
}

/**
 * SQLSTATEs with which a connection pooler rejects settings at the start of a session. For PgBouncer it is a protocol
 * violation; for others a feature that is not supported, or a parameter that is wrong or unknown.
 */
const poolerRejections = new Set(['08P01', '0A000', '22023', '42704']);

/** Returns whether sessions may begin with settings, which a connection pooler may reject. */
export async function takesSessionSettings(connectionString: string): Promise<boolean> {
  const client = new PostgresClient({
    connectionString,
    options: sessionOptions(0),
    connectionTimeoutMillis: 5_000,
    application_name: 'trunkline',
  });
  try {
    await client.connect();
    return true;
  } catch (error) {
    if (isDatabaseError(error) && poolerRejections.has(error.code ?? '')) {
      return false;
    }
    throw error;
  } finally {
    await client.end().catch(() => {});
  }
}
