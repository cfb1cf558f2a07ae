import { compareVersions } from 'compare-versions';
import { sql } from 'kysely';
import type { ClientBase, Pool } from 'pg';
import { checkOptions } from '../../core/options/check-options.ts';
import { flag, text } from '../../core/options/option-types.ts';
import { readOnlyCauses } from '../../postgres/statements/database-fault.ts';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { describeHiddenTables, findRestrictedTables } from '../privileges/row-security.ts';
import { thisRelease } from '../release.ts';
import { readMigrationNames } from '../sql/schema-files.ts';
import { format1Notice } from '../steps/format-1.ts';
import { isTooNewFor } from './installed-schema.ts';
import { parseStamp, stampQuery } from './schema-stamp.ts';

export const oldestPostgres = 150_000;

export function describeOldPostgres(version: string): string {
  return `The database runs PostgreSQL ${version}. Trunkline needs PostgreSQL 15 or later.`;
}

export function describeEncoding(encoding: string | undefined): string {
  return `The database has the encoding ${encoding}, which cannot store every message. Use a UTF8 database.`;
}

/** Whether the schema has only functions that take calls to Citus's workers. Any role can evaluate this. */
export const isRoutingCoordinator = `to_regnamespace('trunkline_workers') is not null
    and exists (select from pg_proc where pronamespace = to_regnamespace('trunkline') and proname = 'send_message')
    and not exists (select from pg_class where relnamespace = to_regnamespace('trunkline') and relname = 'queues')`;

export const routingNotice =
  "An earlier release's set-up.sh has set up this Citus coordinator, so its queues are on the workers. To upgrade, run `trunkline migrate` on each worker. The coordinator needs no upgrade, because its functions only pass calls on. Connect servers and commands to the workers.";

/**
 * Whether another tool has run the numbered migrations. A partial restore looks the same, but has data that must not be
 * dropped. Measuring a table locks it, so `case` keeps that from happening in a complete schema.
 */
export const hasOnlyTables = `(case
    when array(
      select relname from pg_class
      where relnamespace = to_regnamespace('trunkline') and relname in ('count_deltas', 'schema_migrations')
    ) = array[name 'count_deltas']
      and not exists (select from pg_proc where pronamespace = to_regnamespace('trunkline') and proname = 'send_message')
    then (
      select sum(pg_relation_size(oid)) = 0 from pg_class
      where relnamespace = to_regnamespace('trunkline') and relname in ('queues', 'topics', 'access_keys')
    )
  end) is true`;

export const onlyTablesNotice =
  'The schema trunkline has tables but no functions, because a tool such as node-pg-migrate ran only the numbered migrations. Move any objects of your own out of it, run `drop schema trunkline cascade`, and then run `trunkline migrate`.';

export interface Compatibility {
  /** Such as 18.1. */
  version: string;
  /** Why the schema cannot be in this database. Undefined when it can. */
  obstacle: string | undefined;
  /** Whether the obstacle may go away by itself, as when a standby is promoted. */
  isTransient: boolean;
  /** What would be better otherwise. */
  advice: string | undefined;
}

/** Finds out whether PostgreSQL and the database are such that Trunkline works there. */
export async function checkCompatibility(connection: ClientBase | Pool): Promise<Compatibility> {
  const { rows } = await connection.query<{
    number: number;
    version: string;
    encoding: string;
    is_read_only: boolean;
    is_routing: boolean;
    has_only_tables: boolean;
  }>(
    `select
      current_setting('server_version_num')::integer as number,
      current_setting('server_version') as version,
      current_setting('server_encoding') as encoding,
      current_setting('transaction_read_only')::boolean as is_read_only,
      ${isRoutingCoordinator} as is_routing,
      ${hasOnlyTables} as has_only_tables`,
  );
  const { number = 0, version = 'unknown', encoding, is_read_only: isReadOnly } = rows[0] ?? {};
  let obstacle: string | undefined;
  let isTransient = false;
  if (number < oldestPostgres) {
    obstacle = describeOldPostgres(version);
  } else if (encoding !== 'UTF8' && encoding !== 'SQL_ASCII') {
    obstacle = describeEncoding(encoding);
  } else if (rows[0]?.is_routing) {
    obstacle = routingNotice;
  } else if (isReadOnly) {
    isTransient = true;
    obstacle = `The database is read-only: ${readOnlyCauses}. Set its URL to the primary.`;
  } else if (rows[0]?.has_only_tables) {
    obstacle = onlyTablesNotice;
  }
  const advice =
    encoding === 'SQL_ASCII'
      ? 'The database has the encoding SQL_ASCII. Use a UTF8 database if you can: the SQL functions cannot validate characters in this one.'
      : undefined;
  return { version, obstacle, isTransient, advice };
}

/**
 * Returns why a server cannot do its work on this database, or undefined when it can.
 *
 * @param onlyReads whether the work is possible on a standby, too
 */
export async function findDatabaseProblem(
  pool: Pool,
  options: { onlyReads?: boolean | undefined; urlSetting?: string | undefined } = {},
): Promise<string | undefined> {
  checkOptions('reasonAgainstUse', options, { onlyReads: flag, urlSetting: text });
  const { onlyReads = false, urlSetting = 'DATABASE_URL' } = options;
  const known = await readMigrationNames(thisRelease.migrationsDirectory);
  const { rows: tables } = await pool.query<{
    is_format_1: boolean;
    is_installed: boolean;
    has_history: boolean;
  }>(
    `select
      to_regclass('trunkline.installed_functions') is not null as is_format_1,
      to_regclass('trunkline.schema_version') is not null as is_installed,
      to_regclass('trunkline.schema_migrations') is not null as has_history`,
  );
  if (tables[0]?.is_format_1) {
    return format1Notice;
  }
  if (!tables[0]?.is_installed) {
    return (await pool.query(`select where ${isRoutingCoordinator}`)).rows.length > 0
      ? routingNotice
      : 'The database has no schema trunkline yet. To set it up, start a server, run `trunkline migrate` or call migrate().';
  }
  if (
    !tables[0].has_history &&
    (await pool.query(`select where ${hasOnlyTables}`)).rows.length > 0
  ) {
    return onlyTablesNotice;
  }
  const database = typedDatabase(pool);
  const migrations = database.selectFrom('trunkline.schema_migrations').select('name');
  // One statement reads everything that is compared, because an upgrade can commit between two.
  const found = await database
    .selectFrom('trunkline.schema_version')
    .select([
      sql<boolean>`current_setting('transaction_read_only')::boolean`.as('is_read_only'),
      sql<string[]>`array${migrations}`.as('migrations'),
      sql<boolean>`exists (select from trunkline.settings) and exists (select from trunkline.commit_horizon)`.as(
        'has_rows',
      ),
      sql<string | null>`(${sql.raw(stampQuery)})`.as('stamp'),
      'version',
      'oldest_server_version',
    ])
    .executeTakeFirst();
  if (found?.is_read_only && !onlyReads) {
    return `The database is read-only: ${readOnlyCauses}. Set ${urlSetting} to the primary.`;
  }
  if (!found?.has_rows) {
    const restricted = await findRestrictedTables(pool);
    return restricted.length > 0
      ? describeHiddenTables(restricted)
      : 'The schema trunkline has tables but lacks their initial rows, as after a schema-only dump or a test cleaner. Run `trunkline migrate` or start a server to repair it.';
  }
  const { version, oldest_server_version: oldestServerVersion } = found;
  // A release may change only functions, which leaves no numbered migration to miss.
  const isOlder = compareVersions(version, thisRelease.version) < 0;
  if (isOlder || !known.every((name) => found.migrations.includes(name))) {
    return 'The database schema is not up to date. To migrate it, restart the server, run `trunkline migrate` or call migrate().';
  }
  if (version === thisRelease.version && parseStamp(found.stamp)?.version !== version) {
    return `The migration history names Trunkline ${version}, but the schema does not show that it was installed here, as on a logical replica whose publisher was upgraded first. Run \`trunkline migrate\` on this database.`;
  }
  return isTooNewFor({ version, oldestServerVersion }, thisRelease)
    ? `The database schema was migrated by Trunkline ${version} and does not support servers before ${oldestServerVersion}. Upgrade this server.`
    : undefined;
}
