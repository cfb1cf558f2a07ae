import { compareVersions } from 'compare-versions';
import type { ClientBase } from 'pg';
import { typedDatabase } from '../statements/typed-database.ts';
import type { Release } from './release.ts';

/** A file that an earlier migration installed, and the names of the functions and views that it made. */
export interface InstalledFile {
  name: string;
  checksum: string;
  makes: string[];
}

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
  const { rows: found } = await client.query<
    Record<'is_format_1' | 'has_migrations' | 'has_files', boolean>
  >(
    `select
      to_regclass('trunkline.installed_functions') is not null as is_format_1,
      to_regclass('trunkline.schema_migrations') is not null as has_migrations,
      to_regclass('trunkline.installed_files') is not null as has_files`,
  );
  // The schema may be of another version, so these queries name only columns that every version has.
  const database = typedDatabase(client);
  const migrations = found[0]?.has_migrations
    ? await database.selectFrom('trunkline.schema_migrations').select('name').execute()
    : [];
  const files = found[0]?.has_files
    ? await database
        .selectFrom('trunkline.installed_files')
        .select(['name', 'checksum', 'makes'])
        .execute()
    : [];
  const versions = found[0]?.has_files
    ? await database
        .selectFrom('trunkline.schema_version')
        .select(['version', 'oldest_server_version'])
        .execute()
    : [];
  return {
    isFormat1: found[0]?.is_format_1 === true,
    migrations: migrations.map((row) => row.name),
    files,
    version: versions[0]?.version,
    oldestServerVersion: versions[0]?.oldest_server_version,
  };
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
