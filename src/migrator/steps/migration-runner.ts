import { join } from 'node:path';
import { type MigrationBuilder, runner } from 'node-pg-migrate';
import type { Client } from 'pg';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { addFileToError } from '../sql/embedded-files.ts';
import { migrationSettings } from '../sql/numbered-migrations.ts';
import type { Script } from '../sql/schema-files.ts';

async function runMigration(builder: MigrationBuilder, { name, text }: Script): Promise<void> {
  // Otherwise node-pg-migrate would commit, and programs would meet new tables with old functions.
  builder.noTransaction();
  try {
    await builder.db.query(text);
  } catch (error) {
    throw isDatabaseError(error) ? addFileToError(error, name) : error;
  }
}

/** Runs and records numbered migrations with node-pg-migrate, in the client's current transaction. */
export async function runMigrations(
  client: Client,
  pending: readonly Script[],
  directory: string,
): Promise<void> {
  const units = pending.map((script) => {
    const path = join(directory, `${script.name}.sql`);
    const up = (builder: MigrationBuilder): Promise<void> => runMigration(builder, script);
    return { id: path, filePaths: [path], actions: { up } };
  });
  // `create schema if not exists` needs the right to create schemas even where the schema exists.
  const { rows } = await client.query(`select from pg_namespace where nspname = 'trunkline'`);
  const settings = Object.entries(migrationSettings);
  await client.query(settings.map(([name, value]) => `set local ${name} = ${value};`).join(''));
  await runner({
    dbClient: client,
    dir: directory,
    // Any other file would be run as JavaScript.
    ignorePattern: '(?!.*\\.sql$).*',
    // Unlike the files, these texts adopt the indexes that were built ahead.
    migrationLoaderStrategies: [{ extensions: ['.sql'], loader: async () => units }],
    direction: 'up',
    // Its own transaction would end by committing the caller's.
    singleTransaction: false,
    migrationsSchema: 'trunkline',
    createMigrationsSchema: rows.length === 0,
    migrationsTable: 'schema_migrations',
    // Its lock belongs to the session, so it would not hold behind a pooler.
    noLock: true,
    // Its check sorts by local time, so it fails when migrations ran in different time zones.
    checkOrder: false,
    // It would warn that the migrations have no transaction. Errors are thrown in any case.
    log: () => {},
  });
  await client.query(settings.map(([name]) => `set local ${name} to default;`).join(''));
}
