import pRetry from 'p-retry';
import type { ClientBase } from 'pg';
import { MigrationError } from '../../postgres/migration-error.ts';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { readScript, type Script } from '../sql/schema-files.ts';

/** The upgrade from storage format 1 (commit be2d884). Its SQL is in migrations/format-1. */
export interface Format1Upgrade {
  /** Run before the numbered migrations. */
  before: Script[];
  /** The numbered migrations whose result `before` produces. */
  replaces: string[];
  /** Runs once the current functions are installed. */
  after: Script;
}

export const format1Notice =
  'The database schema has storage format 1, which predates Trunkline 0.1.0. To upgrade it, stop all old servers, then run `trunkline migrate`. See migrations/format-1/README.md.';

/** @throws {MigrationError} for a schema from an unreleased commit */
export function planFormat1Upgrade(
  directory: string,
  migrations: { applied: readonly string[]; known: readonly string[] },
): Format1Upgrade {
  const last = migrations.applied.toSorted().at(-1);
  if (last !== undefined && last !== '0008_no_waits_for_messages') {
    throw new MigrationError(
      `The database schema comes from an unreleased build before 0.1.0 (its last migration is ${last}) and cannot be upgraded. Run that build and move its queues to a new database with \`trunkline copy\`.`,
    );
  }
  const read = (name: string) => readScript(directory, `format-1/${name}`);
  return {
    before: [read('functions'), read('tables')],
    replaces: migrations.known.slice(0, 5),
    after: read('privileges'),
  };
}

/** @throws {MigrationError} while a format 1 server is connected */
export async function requireOldServersStopped(client: ClientBase): Promise<void> {
  const check = async () => {
    // A transaction would otherwise see the same activity in every check.
    await client.query('select pg_stat_clear_snapshot()');
    // Only old servers have a wake channel before the migration. The old plugin may have none, but it calls _settle.
    const { rows } = await client.query<{ description: string }>(
      `select concat_ws(' from ', 'PostgreSQL process ' || pid, host(client_addr)) as description
      from pg_stat_activity
      where datname = current_database() and (
        application_name = 'trunkline wake channel'
        or query = 'select trunkline._settle() as folded' and query_start > clock_timestamp() - interval '5 seconds'
      )`,
    );
    if (rows.length > 0) {
      throw new MigrationError(
        `The schema cannot be upgraded from storage format 1 while old servers are running: ${rows.map(({ description }) => description).join(', ')}. Stop all of them and try again. Nothing has been changed.`,
      );
    }
  };
  // The connections of a server that has just stopped take a moment to close.
  await pRetry(check, { retries: 3, minTimeout: 150 });
}

/** SQLSTATEs dependent_objects_still_exist and feature_not_supported (a view uses a column whose type changes). */
const dependencyErrors = ['2BP01', '0A000'];

/** @throws {MigrationError} when a user's object depends on something that has to go */
export async function convertFormat1(
  client: ClientBase,
  { before }: Format1Upgrade,
): Promise<void> {
  try {
    for (const { text } of before) {
      await client.query(text);
    }
  } catch (error) {
    if (isDatabaseError(error) && dependencyErrors.includes(error.code ?? '')) {
      throw new MigrationError(
        `The upgrade from storage format 1 replaces objects that yours depend on:\n${error.detail ?? error.message}\nDrop your objects, upgrade, and create them again (see migrations/format-1/README.md). Nothing has been changed.`,
        { cause: error },
      );
    }
    throw error;
  }
}
