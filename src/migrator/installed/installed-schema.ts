import { compareVersions } from 'compare-versions';
import type { ClientBase } from 'pg';
import type { Release } from '../release.ts';
import { quote } from '../sql/embedded-files.ts';
import type { InstalledFile } from '../sql/schema-files.ts';

/** What an earlier migration left in the database. */
export interface InstalledSchema {
  isFormat1: boolean;
  migrations: string[];
  files: InstalledFile[];
  /** Undefined before the first installation. */
  version: string | undefined;
  oldestServerVersion: string | undefined;
}

export async function readInstalled(client: ClientBase): Promise<InstalledSchema> {
  // Unlike `to_regclass`, this obeys the snapshot of a dry run.
  const { rows: tables } = await client.query<{ name: string }>(
    `select relname::text as name
    from pg_class
    join pg_namespace as schema on schema.oid = relnamespace
    where nspname = 'trunkline' and relname in ('installed_functions', 'schema_migrations', 'installed_files')`,
  );
  const has = (table: string): boolean => tables.some(({ name }) => name === table);
  // The schema may be of another version, so these queries name only columns that every version has.
  const readIf = (isThere: boolean, query: string): string =>
    isThere ? `array(select to_json(found) from (${query}) as found)` : `'{}'::json[]`;
  // They form one statement, because a subscription writes these tables without taking the migration lock.
  const { rows } = await client.query<{
    migrations: { name: string }[];
    files: InstalledFile[];
    versions: { version: string; oldest_server_version: string }[];
  }>(
    `select
      ${readIf(has('schema_migrations'), 'select name from trunkline.schema_migrations')} as migrations,
      ${readIf(has('installed_files'), 'select name, checksum, makes from trunkline.installed_files')} as files,
      ${readIf(has('installed_files'), 'select version, oldest_server_version from trunkline.schema_version')} as versions`,
  );
  const { migrations = [], files = [], versions = [] } = rows[0] ?? {};
  return {
    isFormat1: has('installed_functions'),
    migrations: migrations.map((row) => row.name),
    files,
    version: versions[0]?.version,
    oldestServerVersion: versions[0]?.oldest_server_version,
  };
}

export function insertVersionSql({ version, oldestServerVersion }: Release): string {
  return `insert into trunkline.schema_version (version, oldest_server_version)
    values (${quote(version)}, ${quote(oldestServerVersion)})`;
}

export function recordVersionSql(release: Release): string {
  return `${insertVersionSql(release)}
    on conflict (is_only_row) do update
    set version = excluded.version, oldest_server_version = excluded.oldest_server_version, installed_at = clock_timestamp()`;
}

type Versions = Pick<InstalledSchema, 'version' | 'oldestServerVersion'>;

export function isOfLaterVersion(installed: Versions, release: Release): boolean {
  return installed.version !== undefined && compareVersions(installed.version, release.version) > 0;
}

/** Whether servers of this release are too old for the schema. */
export function isTooNewFor(installed: Versions, release: Release): boolean {
  return (
    installed.oldestServerVersion !== undefined &&
    compareVersions(release.version, installed.oldestServerVersion) < 0
  );
}
