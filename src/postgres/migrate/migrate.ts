// First, so that a bundle fails with our explanation before a dependency fails without one.
import '../../config/package.ts';
import { sql } from 'kysely';
import { runner } from 'node-pg-migrate';
import pTimeout from 'p-timeout';
import type { Client } from 'pg';
import { PostgresClient } from '../connections/postgres-client.ts';
import { typedDatabase } from '../statements/typed-database.ts';
import { installFiles } from './file-installer.ts';
import { convertFormat1, requireOldServersStopped } from './format-1.ts';
import { MigrationError } from './migration-error.ts';
import {
  acquireMigrationLock,
  inTransactionWithLocks,
  lockAttempts,
  MigrationWatch,
  transactionSettings,
} from './migration-locks.ts';
import { planMigration } from './migration-plan.ts';
import { lockRelations } from './relation-locks.ts';
import { type Release, thisRelease } from './release.ts';
import { reportMissingRoles } from './roles.ts';

// The public name, which `trunkline/migrate` has exported since 0.1.0.
export { findDatabaseProblem as reasonAgainstUse } from './compatibility.ts';
export { MigrationError };

/**
 * Brings the schema `trunkline` up to this version: numbered migrations first, then every function file
 * whose text changed, all in one transaction. A schema that a later version installed is left as it is.
 */

/** A short statement without an answer for so long will get none: the database is gone. */
const responseTimeoutMs = 10_000;
/** A connection that is lost cannot be ended either. */
const endLimitMs = 1_000;

type Log = (message: string) => void;

/**
 * A client for node-pg-migrate that leaves the transaction to its caller. node-pg-migrate would commit when the
 * migrations are through, and until their functions are installed programs would meet new tables with old functions.
 */
function withoutTransactions(client: Client): Client {
  const query = (...parameters: unknown[]) =>
    /^(begin|commit|rollback)$/i.test(String(parameters[0]))
      ? Promise.resolve({ rows: [] })
      : Reflect.apply(client.query, client, parameters);
  return Object.create(client, { query: { value: query } });
}

async function runMigrations(client: Client, { migrationsDirectory }: Release): Promise<void> {
  // `create schema if not exists` needs the right to create schemas even where the schema exists.
  const { rows } = await client.query(`select from pg_namespace where nspname = 'trunkline'`);
  const hasSchema = rows.length > 0;
  await runner({
    dbClient: withoutTransactions(client),
    dir: migrationsDirectory,
    ignorePattern: '\\..*|.*\\.md',
    direction: 'up',
    singleTransaction: true,
    migrationsSchema: 'trunkline',
    createMigrationsSchema: !hasSchema,
    migrationsTable: 'schema_migrations',
    // This module holds a lock of its own, which waits where node-pg-migrate's would fail.
    noLock: true,
    // Its check sorts by local time, so it fails when migrations ran in different time zones.
    checkOrder: false,
    // It complains of file names that do not begin with a timestamp. Errors are thrown in any case.
    logger: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
  });
}

/** New tables must belong to the owner of the existing ones, even when an administrator runs the migration. */
async function actAsOwner(client: Client): Promise<void> {
  await client.query(
    `select set_config('role', pg_get_userbyid(relowner), true)
    from pg_class
    where oid = to_regclass('trunkline.queues')
      and pg_has_role(relowner, 'usage')
      and has_schema_privilege(relowner, relnamespace, 'create')`,
  );
}

async function recordVersion(client: Client, release: Release): Promise<void> {
  const row = { version: release.version, oldest_server_version: release.oldestServerVersion };
  await typedDatabase(client)
    .insertInto('trunkline.schema_version')
    .values(row)
    .onConflict((conflict) =>
      conflict.column('is_only_row').doUpdateSet({ ...row, installed_at: sql`clock_timestamp()` }),
    )
    .execute();
}

async function bringUpToDate(
  client: Client,
  watch: MigrationWatch,
  { log, release, attempts }: { log: Log; release: Release; attempts: number },
): Promise<void> {
  const plan = await planMigration(client, { release, log });
  if (plan === undefined) {
    return;
  }
  const { schemaFiles, format1, repair, changed, areFilesDue } = plan;
  const isMigrationDue = plan.migrations.length > 0;
  // A role without the right to create anything can start a server on a schema that is up to date.
  if (!isMigrationDue && !areFilesDue && repair === '') {
    await reportMissingRoles(client, log);
    return;
  }
  if (format1) {
    await requireOldServersStopped(client);
    log('Upgrading the schema from storage format 1. This rewrites the table of messages.');
  }
  let dropped: string[] = [];
  await inTransactionWithLocks(client, watch, { attempts, log }, async () => {
    if (isMigrationDue) {
      await actAsOwner(client);
      await lockRelations(client, plan);
    }
    if (format1) {
      await convertFormat1(client, format1);
    }
    if (repair) {
      await client.query(repair);
    }
    if (isMigrationDue) {
      await runMigrations(client, release);
    }
    if (areFilesDue) {
      dropped = await installFiles(client, schemaFiles, plan);
    }
    if (format1) {
      await client.query(format1.after.text);
    }
    await recordVersion(client, release);
  });
  if (repair && !format1) {
    log('Restored the migration history and initial rows, which the schema lacked.');
  }
  const functionCount = new Set(changed.flatMap(({ makes }) => makes)).size;
  if (functionCount > 0) {
    log(`Installed ${functionCount} functions and views of Trunkline ${release.version}.`);
  }
  for (const name of dropped) {
    log(`Dropped ${name}, which Trunkline ${release.version} does not have any more.`);
  }
  await reportMissingRoles(client, log);
}

function createClient(connectionString: string, name: string, answerMs?: number): Client {
  const client = new PostgresClient({
    connectionString,
    application_name: name,
    connectionTimeoutMillis: responseTimeoutMs,
    query_timeout: answerMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
  });
  // Without a listener the loss of the connection would end the process. The statement that meets it fails.
  client.on('error', () => {});
  return client;
}

/**
 * Migrates the database. Any number of servers may call this at once, and take turns.
 *
 * The lock belongs to a transaction on a connection of its own. The lock of a session would not hold behind PgBouncer
 * in transaction mode.
 *
 * @throws {MigrationError} or the database's error
 */
export async function migrate(
  connectionString: string,
  log: Log = () => {},
  { release = thisRelease, attempts = lockAttempts }: { release?: Release; attempts?: number } = {},
): Promise<void> {
  const lockHolder = createClient(connectionString, 'trunkline migration lock', responseTimeoutMs);
  const client = createClient(connectionString, 'trunkline migration');
  try {
    await lockHolder.connect();
    await client.connect();
    await lockHolder.query(`begin; ${transactionSettings}`);
    await acquireMigrationLock(lockHolder, log);
    const watch = new MigrationWatch(lockHolder);
    try {
      await Promise.race([bringUpToDate(client, watch, { log, release, attempts }), watch.lost]);
    } finally {
      await watch.stop();
    }
    await lockHolder.query('commit');
  } finally {
    const ended = Promise.allSettled([client.end(), lockHolder.end()]);
    await pTimeout(ended, { milliseconds: endLimitMs, message: false });
  }
}
