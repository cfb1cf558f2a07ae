import type { Pool } from 'pg';
import {
  listObjects,
  missingObjects,
  presentObjects,
} from '../../migrator/installed/defined-objects.ts';
import { namesIn } from '../../migrator/locks/relation-locks.ts';
import { describeStrays, withOwners } from '../../migrator/privileges/owners.ts';
import { describeExpiringOwner } from '../../migrator/privileges/roles.ts';
import { thisRelease } from '../../migrator/release.ts';
import { keyedTablesOf } from '../../migrator/restores/lost-keys.ts';
import { readMigrations } from '../../migrator/sql/numbered-migrations.ts';
import { listFiles, readSchemaFiles } from '../../migrator/sql/schema-files.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

/** Checks of who owns Trunkline's objects, and of who can use them without a grant. */

/** What this release puts into the schema, as opposed to the user's own objects there. */
interface Inventory {
  files: string;
  objects: string;
  /** Includes the names of all tables. */
  names: string[];
  keyedTables: string[];
}

let inventory: Inventory | undefined;

/** The console repeats the checks, so the files are read only once. */
export async function readInventory(): Promise<Inventory> {
  if (inventory === undefined) {
    const { definitions } = await readSchemaFiles(thisRelease.migrationsDirectory);
    const migrations = await readMigrations(thisRelease.migrationsDirectory);
    inventory = {
      files: listFiles(definitions),
      objects: listObjects(definitions),
      names: ['schema_migrations', ...new Set(migrations.flatMap(namesIn))],
      keyedTables: keyedTablesOf(migrations),
    };
  }
  return inventory;
}

async function readText(
  pool: Pool,
  expression: string,
  ...values: unknown[]
): Promise<string | undefined> {
  const { rows } = await pool.query<{ text: string | null }>(
    `select ${expression} as text`,
    values,
  );
  return rows[0]?.text ?? undefined;
}

/** Needs no privilege, because a changed owner may have locked everyone out. */
export async function findSplitOwners(pool: Pool): Promise<Finding[]> {
  const { rows } = await pool.query<{
    schema: string;
    tables: string;
    functions: string;
    works: boolean;
  }>(
    `${withOwners}
    select
      schema_owner::regrole as schema, function_owner::regrole as functions,
      string_agg(distinct relowner::regrole::text, ' and ') as tables,
      bool_and(
        has_schema_privilege(function_owner, schema_id, 'usage')
        and has_table_privilege(function_owner, pg_class.oid, 'select')
      ) as works
    from owners
    join pg_class on relnamespace = schema_id and relkind = 'r' and relname = any ($1)
    group by schema_owner, function_owner
    having schema_owner <> function_owner or bool_or(relowner <> function_owner)`,
    [(await readInventory()).names],
  );
  return rows.map(({ schema, tables, functions, works }) => ({
    level: works ? 'notice' : 'problem',
    about: 'owners',
    text: `The schema trunkline belongs to ${schema}, its tables to ${tables}, and its functions to ${functions}. ${works ? 'Upgrades can fail unless a superuser runs them' : 'The functions run as their owner, which cannot read the tables'}. Give all of them to one role, as "Changing the owner" in docs/reference/privileges.md describes.`,
  }));
}

/** Returns what `trunkline migrate` has to repair among the functions and views, in a schema of any version. */
export async function findDamagedObjects(pool: Pool): Promise<string[]> {
  const { rows } = await pool.query(
    `select where to_regclass('trunkline.installed_files') is not null`,
  );
  if (rows.length === 0) {
    return [];
  }
  const { files, objects } = await readInventory();
  // The record has only names, so signatures are known only for the files that are this release's.
  const missing = await pool.query<{ name: string }>(
    `select unnest(makes) as name from trunkline.installed_files
    except
    select split_part(signature, '(', 1) from (${presentObjects}) as present
    union
    select split_part(signature, '(', 1)
    from (${missingObjects('$1')}) as missing
    where file in (
      select name from jsonb_to_recordset($2) as file (name text, checksum text) join trunkline.installed_files using (name, checksum)
    )
    order by name desc`,
    [objects, files],
  );
  const names = missing.rows.map(({ name }) => name);
  return [
    await readText(pool, describeStrays('$1'), objects),
    names.length > 0
      ? `The schema lacks ${names.length} of Trunkline's functions and views, such as ${names.slice(0, 3).join(', ')}, as after \`drop owned … cascade\`. Run \`trunkline migrate\` as its owner to install them again, and repeat any direct grants on them.`
      : undefined,
  ].filter((text) => text !== undefined);
}

export async function checkExpiringOwner({ pool }: CheckedDatabase): Promise<Finding[]> {
  const text = await readText(pool, describeExpiringOwner);
  return text === undefined ? [] : [{ level: 'notice', about: 'owners', text }];
}

/** This is never a problem, because default privileges may also be how a server or a backup gets the tables. */
export async function checkDefaultPrivileges({ pool }: CheckedDatabase): Promise<Finding[]> {
  const { rows } = await pool.query<{ owner: string; grantee: string }>(
    `select distinct relowner::regrole::text as owner, given.grantee::regrole::text
    from pg_class
    join pg_default_acl on defaclrole = relowner and defaclobjtype = 'r' and defaclnamespace in (0, relnamespace)
    join aclexplode(defaclacl) as given on given.grantee in (select grantee from aclexplode(relacl))
    where relnamespace = 'trunkline'::regnamespace and relkind = 'r' and relname = any ($1)
      and case when given.grantee <> 0 then not pg_has_role(given.grantee, relowner, 'usage') end
    order by 1, 2`,
    [(await readInventory()).names],
  );
  return rows.map(({ owner, grantee }) => ({
    level: 'notice',
    about: 'default privileges',
    text: `The default privileges of ${owner} have opened Trunkline's private tables to ${grantee}, so queue grants do not confine that role. Unless it is a server's or a backup's, run \`revoke all on all tables in schema trunkline from ${grantee}\`, repeat its grants of queues and views, and limit the default privileges to your own schemas with \`in schema\`.`,
  }));
}
