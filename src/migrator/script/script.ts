import { protectWritesBlock } from '../citus/citus.ts';
import { citusSettings } from '../citus/citus-settings.ts';
import {
  describeEncoding,
  describeOldPostgres,
  hasOnlyTables,
  isRoutingCoordinator,
  oldestPostgres,
  onlyTablesNotice,
  routingNotice,
} from '../installed/compatibility.ts';
import { listObjects } from '../installed/defined-objects.ts';
import { dependentsMessage } from '../installed/dependents.ts';
import { recordVersionSql } from '../installed/installed-schema.ts';
import {
  checksumOf,
  installedChecksum,
  stampPattern,
  stampQuery,
  stampSql,
} from '../installed/schema-stamp.ts';
import { longLockWait, migrationLock } from '../locks/migration-locks.ts';
import { lockRelationsBlock, namesIn, relationsNamed } from '../locks/relation-locks.ts';
import { describeLater, describeTooNew, describeUnknownMigration } from '../migration-plan.ts';
import {
  actAsFunctionOwner,
  actAsTableOwner,
  areStraysRepairable,
  handOverStraysBlock,
  handOverTablesBlock,
  requireOwnerBlock,
  resumeRole,
} from '../privileges/owners.ts';
import {
  builtInRoles,
  describeExpiringOwner,
  ownsSchema,
  privilegesAreOutdated,
  privilegesSetting,
  snapshotPrivileges,
} from '../privileges/roles.ts';
import { describeHiddenTables, hiddenTablesQuery } from '../privileges/row-security.ts';
import { type Release, thisRelease } from '../release.ts';
import { describeLostKeys, keyedTablesOf, keylessTablesQuery } from '../restores/lost-keys.ts';
import { catchUpHistory, firstObjectOf } from '../restores/schema-repair.ts';
import { describeSafeupdate, safeupdateRefusal } from '../safeupdate.ts';
import { embed, quote, runFilesBlock } from '../sql/embedded-files.ts';
import { migrationSettings, readMigrations } from '../sql/numbered-migrations.ts';
import { listFiles, readSchemaFiles, type Script } from '../sql/schema-files.ts';
import { eachMigration, isLater, message, refuse, textArray } from '../sql/script-expressions.ts';
import {
  fileChangesQuery,
  functionWriters,
  installSettings,
  leftoversQuery,
  recordFilesSql,
} from '../steps/file-installer.ts';
import { format1Notice } from '../steps/format-1.ts';
import { fourDayQueuesBlock } from '../steps/retention-notice.ts';
import { findStartingPoint } from './released-files.ts';
import { checkInstalled, initialRowsAfter } from './script-repair.ts';

/**
 * Builds the script of `trunkline sql`, which does in PL/pgSQL what `planMigration` and `applyPlan` do. It is one
 * statement, so it is atomic even without a transaction. Only the embedded files are escaped, so the code here must
 * avoid the characters that embedded-files.ts lists.
 */

/**
 * Waiting for another migration blocks nobody, so it may take longer than waiting for a table. The same holds for a
 * first installation, which waits if another database of the cluster is just creating the roles.
 */
const turnWait = '5s';

/** A private SQLSTATE. Raising it rolls back a run that has nothing to do, which releases its locks. */
const nothingToDo = 'TQ999';

/** Returns JSON that says how to recognize each migration, what it locks, and how to restore its initial rows. */
function listMigrations(migrations: readonly Script[]): string {
  const lines = migrations.map((migration, index) =>
    JSON.stringify({
      name: migration.name,
      object: firstObjectOf(migration),
      mentions: namesIn(migration),
      fills: initialRowsAfter(migrations.slice(0, index + 1)),
    }),
  );
  return `[\n${lines.join(',\n')}\n]`;
}

function changeSettings(settings: Record<string, string>): string {
  const calls = Object.entries(settings).map(
    ([name, value]) => `pg_catalog.set_config(${quote(name)}, ${quote(value)}, true)`,
  );
  return `perform ${calls.join(', ')};`;
}

const checkRowSecurity = `v_text := array_to_string(array(${hiddenTablesQuery}), ', ');
  if v_text <> '' then
    ${refuse(describeHiddenTables(['{{v_text}}']))}
  end if;`;

function checkKeys(migrations: readonly Script[]): string {
  return `v_text := array_to_string(array(${keylessTablesQuery(textArray(keyedTablesOf(migrations)))}), ', ');
  if v_text <> '' then
    ${refuse(describeLostKeys(['{{v_text}}']))}
  end if;`;
}

const checkDatabase = `if current_setting('server_version_num')::integer < ${oldestPostgres} then
    ${refuse(describeOldPostgres(`{{current_setting('server_version')}}`))}
  elsif current_setting('server_encoding') not in ('UTF8', 'SQL_ASCII') then
    ${refuse(describeEncoding(`{{current_setting('server_encoding')}}`))}
  -- Looking up a name ignores the snapshot, whereas a query of the catalog does not.
  elsif to_regclass('trunkline.queues') is not null
    and not exists (select from pg_class where oid = to_regclass('trunkline.queues'))
  then
    raise serialization_failure using message = ${message('The schema trunkline was installed after this transaction began. Try again. Nothing has been changed.')};
  elsif ${isRoutingCoordinator} then
    ${refuse(routingNotice)}
  elsif to_regclass('trunkline.installed_functions') is not null then
    ${refuse(format1Notice)}
  elsif ${hasOnlyTables} then
    ${refuse(onlyTablesNotice)}
  elsif exists (
    select from pg_subscription_rel join pg_class on oid = srrelid where relnamespace = to_regnamespace('trunkline')
  ) then
    ${refuse('The schema trunkline is a logical replica, which this script cannot upgrade. Run `trunkline migrate` here, before upgrading the publisher. Nothing has been changed.')}
  end if;
  ${checkRowSecurity}`;

/** Reads the bookkeeping, and ends the run if a later release has installed the schema. */
function readInstalled(release: Release): string {
  const version = quote(release.version);
  return `if to_regclass('trunkline.schema_migrations') is not null then
    v_history := array(select name::text from trunkline.schema_migrations);
  end if;
  if to_regclass('trunkline.installed_files') is not null then
    select version, oldest_server_version into v_version, v_oldest_server from trunkline.schema_version;
    select coalesce(jsonb_agg(file), '[]') into v_installed from trunkline.installed_files as file;
    v_checksum := ${installedChecksum};
    v_stamp := regexp_match((${stampQuery}), ${quote(stampPattern)});
    -- A schema-only dump has kept only the comment.
    v_version := coalesce(v_version, v_stamp[1]);
  end if;

  if ${isLater('v_oldest_server', version)} then
    ${refuse(describeTooNew(release, '{{v_version}}', '{{v_oldest_server}}'))}
  elsif ${isLater('v_version', version)} then
    raise notice using message = ${message(describeLater(release, '{{v_version}}'))};
    raise sqlstate '${nothingToDo}';
  end if;
  v_text := (select min(name) from unnest(v_history) as name where name not in (select name from ${eachMigration}));
  if v_text is not null then
    ${refuse(describeUnknownMigration(release, '{{v_text}}'))}
  end if;`;
}

function plan(release: Release): string {
  const version = quote(release.version);
  return `v_pending := array(select name from ${eachMigration} where ordinality > v_applied order by ordinality);
  select changed, removed into v_changed, v_removed
  from (
    ${fileChangesQuery('v_files', 'v_installed', 'v_is_confirmed', 'v_objects')}
  ) as changes;
  v_made := array(
    select unnest(makes) from jsonb_to_recordset(v_files) as file (name text, makes text[]) where name = any (v_changed)
  );
  v_are_files_due := v_pending || v_changed || v_removed <> '{}' or v_is_repaired;
  if not v_are_files_due and ${ownsSchema} then
    v_are_files_due := ${areStraysRepairable('v_objects')};
    if not v_are_files_due then
      v_are_files_due := ${privilegesAreOutdated};
    end if;
  end if;
  v_is_due := v_are_files_due or v_version = ${version} and v_stamp[1] <> ${version};`;
}

/** Refuses a schema that needs a file which the script leaves out. */
function checkStartingPoint(from: string): string {
  return `if exists (select from unnest(v_pending || v_changed) as name where v_texts -> name is null) then
    v_text := case
      when v_applied = 0 then 'is not installed'
      else concat('has other files, of ', coalesce('version ' || v_version, 'an unknown version'))
    end;
    ${refuse(`This script only upgrades from Trunkline ${from}, but the schema trunkline {{v_text}}. Run the full script instead: trunkline.sql, which \`trunkline sql\` prints without --from. Nothing has been changed.`)}
  end if;`;
}

/** Migrations skip what was built ahead, and PostgreSQL's notices about that would only confuse. */
const quietMigrationSettings = { ...migrationSettings, client_min_messages: 'warning' };

const resumeOwnRole = `perform ${resumeRole(`(v_settings ->> 'role')`)};`;

/** The history table is the one that node-pg-migrate creates. */
const runMigrations = `-- An older snapshot would hide the rows that were committed before the tables were locked.
    if v_applied > 0 and current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
      ${refuse(`Upgrading the schema trunkline needs the isolation level read committed, but this transaction has {{current_setting('transaction_isolation')}}. Begin it with \`set transaction isolation level read committed\`, or run \`trunkline migrate\`. Nothing has been changed.`)}
    end if;
    v_names := v_made || array(select unnest(mentions) from ${eachMigration} where ordinality > v_applied);
    ${lockRelationsBlock(relationsNamed('v_names'))}
    perform ${actAsTableOwner};
    ${checkRowSecurity}
    if to_regnamespace('trunkline') is null then
      create schema trunkline;
    end if;
    if to_regclass('trunkline.schema_migrations') is null then
      create table trunkline.schema_migrations (id serial primary key, name varchar(255) not null, run_on timestamp not null);
    end if;
    ${changeSettings(quietMigrationSettings)}
    ${runFilesBlock('v_texts', 'v_pending')}
    perform set_config(name, v_settings ->> name, true) from unnest(${textArray(Object.keys(quietMigrationSettings))}) as name;
    perform ${catchUpHistory};
    insert into trunkline.schema_migrations (name, run_on) select unnest(v_pending), now();
    ${resumeOwnRole}
    ${handOverTablesBlock('v_names')}`;

const leftoverRoutines = `array(
      select oid
      from pg_proc
      where pronamespace = 'trunkline'::regnamespace and (proname = any (v_removed) or xmin::text = any (v_writers))
    )`;

const installFiles = `${handOverStraysBlock('v_objects')}
    perform ${snapshotPrivileges};
    v_writers := ${functionWriters};
    v_names := array(select name from unnest(v_changed) as name where name <> all (v_afterwards));
    if v_names <> '{}' then
      perform ${actAsFunctionOwner};
      ${runFilesBlock('v_texts', 'v_names')}
      ${resumeOwnRole}
    end if;
    v_text := ${dependentsMessage(leftoverRoutines, 'v_removed', 'v_made')};
    if v_text is not null then
      raise dependent_objects_still_exist using message = v_text;
    end if;
    for v_kind, v_names in ${leftoversQuery('v_made', 'v_removed', 'v_writers')}
    loop
      execute concat('drop ', v_kind, ' ', array_to_string(v_names, ', '));
    end loop;
    ${handOverStraysBlock('v_objects')}
    ${runFilesBlock('v_texts', 'v_afterwards')}
    ${recordFilesSql('v_files')}`;

const advise = `v_text := (
      select string_agg(concat('create role ', name, ' nologin;'), ' ')
      from unnest(${textArray(builtInRoles)}) as name
      where to_regrole(name) is null
    );
    if v_text is not null then
      raise warning using message = ${message(`Trunkline's built-in roles are missing, and this role may not create them. The owner can use queues without them, and so can other roles after trunkline.grant_queues. To add them, run this as an administrator, then run this script again: {{v_text}}`)};
    end if;
    v_text := case when v_applied = 0 then ${describeExpiringOwner} end;
    if v_text is not null then
      raise warning using message = v_text;
    end if;
    if exists (select from pg_publication_tables where schemaname = 'trunkline') then
      raise warning 'The schema trunkline is published for logical replication. Each subscriber needs \`trunkline migrate\` of this version. See docs/operations/logical-replication.md.';
    end if;
    raise notice 'Trunkline needs regular maintenance. Unless a server or a Consumer uses this database, schedule \`call trunkline.run_maintenance()\` at least once a minute, for example with pg_cron. See docs/operations/maintenance.md.';`;

/**
 * Returns the script that installs this release, or upgrades any release since 0.1.0 to it.
 *
 * @param from a version whose files the script leaves out, so that it upgrades only that version and later ones
 */
export async function buildScript(release: Release = thisRelease, from?: string): Promise<string> {
  const directory = release.migrationsDirectory;
  const schemaFiles = await readSchemaFiles(directory);
  const { definitions, afterwards } = schemaFiles;
  const migrations = await readMigrations(directory);
  const files = [...definitions, ...afterwards];
  const start =
    from === undefined ? undefined : await findStartingPoint(from, release, schemaFiles);
  const embedded = [...migrations, ...files].filter(({ name }) => !start?.unchanged.has(name));
  const purpose =
    from === undefined
      ? `Installs Trunkline ${release.version} in the schema trunkline, or upgrades any release since 0.1.0`
      : `Upgrades the schema trunkline from Trunkline ${from} to ${release.version}`;
  const stamp = { version: release.version, checksum: checksumOf(files) };
  const settings = [
    'role',
    'lock_timeout',
    privilegesSetting,
    ...Object.keys({ ...installSettings, ...citusSettings, ...quietMigrationSettings }),
  ];
  return `-- ${purpose}. A second run changes nothing.
--
-- This is one statement. Run it as the schema's owner, in a transaction or without one, and do not split it.
-- Generated by \`trunkline sql\`; see docs/reference/sql-script.md.
do $trunkline$
declare
  -- The files of Trunkline's directory migrations/. Characters that tools take for placeholders are written as @o and
  -- an octal code, such as @o045 for a percent sign. The code that runs the files is at the end.
  v_texts constant jsonb := ${embed(embedded)};

  v_migrations constant jsonb := ${quote(listMigrations(migrations))};
  v_files constant jsonb := ${quote(listFiles(files))};
  v_objects constant jsonb := ${quote(listObjects(definitions))};
  v_afterwards constant text[] := ${textArray(afterwards.map(({ name }) => name))};
  v_settings constant jsonb := (
    select pg_catalog.jsonb_object_agg(name, pg_catalog.current_setting(name, true))
    from pg_catalog.unnest(${textArray(settings)}) as name
  );
  -- What is installed.
  v_history text[] := '{}';
  v_applied integer;
  v_installed jsonb := '[]';
  v_version text;
  v_oldest_server text;
  v_checksum text;
  v_stamp text[];
  v_is_confirmed boolean;
  -- What has to be done.
  v_repairs text[] := '{}';
  v_is_repaired boolean;
  v_pending text[];
  v_changed text[];
  v_made text[];
  v_removed text[];
  v_are_files_due boolean;
  v_is_due boolean;
  -- Intermediate values.
  v_has_row boolean;
  v_kind text;
  v_names text[];
  v_text text;
  v_writers text[];
begin
  ${changeSettings({ ...installSettings, ...citusSettings })}
  perform set_config('lock_timeout', '${turnWait}', true);
  perform pg_advisory_xact_lock(${migrationLock});
  if to_regclass('trunkline.queues') is not null then
    perform set_config('lock_timeout', ${longLockWait}, true);
  end if;

  ${checkDatabase}
  ${checkKeys(migrations)}

  ${readInstalled(release)}

  ${checkInstalled(stamp, start?.checksums ?? [])}

  ${plan(release)}
  ${from === undefined ? '' : checkStartingPoint(from)}

  if v_are_files_due then
    ${requireOwnerBlock('v_objects', `v_pending || v_changed <> '{}'`)}
  end if;

  if v_pending <> '{}' then
    ${runMigrations}
  end if;

  if v_are_files_due then
    ${installFiles}
  end if;

  if v_is_due then
    ${recordVersionSql(release)};
    ${stampSql(stamp)};
    ${fourDayQueuesBlock(release.version)}
    ${advise}
  end if;

  -- Sequences are behind in a database that was once filled by logical replication.
  if has_function_privilege('trunkline._catch_up_sequences()', 'execute') then
    v_is_due := trunkline._catch_up_sequences() or v_is_due;
  end if;
  ${protectWritesBlock('v_is_due := true')}
  if not v_is_due then
    raise sqlstate '${nothingToDo}';
  end if;

  perform set_config(key, coalesce(value, ''), true)
  from jsonb_each_text(v_settings)
  where value is distinct from current_setting(key, true);
exception
  when sqlstate '${nothingToDo}' then
    null;
  when lock_not_available then
    raise lock_not_available using
      message = ${message('The schema trunkline cannot be changed while another transaction is using or migrating it: {{sqlerrm}}. Try again, or run `trunkline migrate`, which retries. Nothing has been changed.')};
  when cardinality_violation then
    if strpos(sqlerrm, ${quote(safeupdateRefusal)}) = 0 then
      raise;
    end if;
    raise cardinality_violation using message = ${message(describeSafeupdate('{{sqlerrm}}'))};
end
$trunkline$;`;
}
