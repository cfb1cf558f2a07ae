import type { Client } from 'pg';
import { missingObjects } from '../installed/defined-objects.ts';
import { actAsFunctionOwner, handOverStraysBlock, runAs } from '../privileges/owners.ts';
import { ownsSchema, snapshotPrivileges } from '../privileges/roles.ts';
import { quote, runFiles } from '../sql/embedded-files.ts';
import { listFiles, type SchemaFile, type SchemaFiles } from '../sql/schema-files.ts';

/** The SQL in this module is shared with the script. Arguments that go into SQL are expressions. */

/** The settings under which files are installed. */
export const installSettings: Record<string, string> = {
  // Functions call each other, so none has to exist before the others.
  check_function_bodies: 'off',
  // Objects that a role has put into other schemas must not be found by name while functions are created.
  search_path: 'pg_catalog, pg_temp',
};

/**
 * Selects `changed`, the files to run in order, and `removed`, the functions and views that no file defines any more.
 *
 * A file runs if it differs from what is installed or is incomplete, or shares a function's name with such a file or one
 * that is gone. So all overloads of a function are created again, and any other is left over.
 *
 * @param files an expression for this release's files, in the form of `listFiles`
 * @param installed likewise for the installed ones
 * @param isTrusted an expression for whether their checksums can be believed
 * @param objects an expression for the result of `listObjects`
 */
export function fileChangesQuery(
  files: string,
  installed: string,
  isTrusted: string,
  objects: string,
): string {
  return `with recursive
      file as (
        select * from rows from (jsonb_to_recordset(${files}) as (name text, checksum text, makes text[])) with ordinality
      ),
      installed as (select * from jsonb_to_recordset(${installed}) as file (name text, checksum text, makes text[])),
      due (name, makes) as (
        select name, makes
        from file
        where not ${isTrusted}
          or (name, checksum) not in (select name, checksum from installed)
          -- Another role could not restore the missing objects, and may not need them.
          or ${ownsSchema} and name in (select missing.file from (${missingObjects(objects)}) as missing)
          -- Before 0.8.0, this file altered the functions that it listed. Replacing a function undoes that.
          or 'installing/planner_settings' in (select name from installed)
        union
        select name, makes from installed where name not in (select name from file)
        union
        select file.name, file.makes from due join file on file.makes && due.makes
      )
      select
        array(select name from file where name in (select name from due) order by ordinality) as changed,
        array(select unnest(makes) from installed except select unnest(makes) from file order by 1) as removed`;
}

/** The transactions that wrote the present functions. Files run in a subtransaction, whose id is not among them. */
export const functionWriters = `array(
      select distinct xmin::text from pg_proc where pronamespace = 'trunkline'::regnamespace
    )`;

/**
 * Selects what to drop after the files have run: views and functions that no file defines any more, and former
 * signatures, which would make calls ambiguous. Objects that no file ever defined are the user's, and stay.
 *
 * @param made the names that the files have just defined, with all their overloads
 * @param removed the names that only earlier files defined
 * @param writers `functionWriters` from before the files ran
 */
export function leftoversQuery(made: string, removed: string, writers: string): string {
  return `select kind, array_agg(name order by name) as names
      from (
        select 'view', oid::regclass::text
        from pg_class
        where relnamespace = 'trunkline'::regnamespace and relkind = 'v' and relname = any (${removed})
        union all
        select 'routine', oid::regprocedure::text
        from pg_proc
        where pronamespace = 'trunkline'::regnamespace
          and (proname = any (${removed}) or proname = any (${made}) and xmin::text = any (${writers}))
      ) as leftover (kind, name)
      group by kind
      order by kind desc`;
}

/** Makes `installed_files` list exactly these files, which have the form of `listFiles`. */
export function recordFilesSql(files: string): string {
  return `insert into trunkline.installed_files as installed (name, checksum, makes)
    select * from jsonb_to_recordset(${files}) as file (name text, checksum text, makes text[])
    on conflict (name) do update
    set checksum = excluded.checksum, makes = excluded.makes, installed_at = clock_timestamp()
    where installed.checksum <> excluded.checksum;
    delete from trunkline.installed_files
    where name not in (select file ->> 'name' from jsonb_array_elements(${files}) as file);`;
}

/**
 * Installs functions and views as their owner, grants their privileges, and records that. Returns what it dropped.
 * The files that run afterwards create no object, and may need the privileges of the administrator, as to create roles.
 */
export async function installFiles(
  client: Client,
  { definitions, afterwards }: SchemaFiles,
  { changed, removed, objects }: { changed: SchemaFile[]; removed: string[]; objects: string },
): Promise<string[]> {
  const settings = Object.entries(installSettings);
  const handOver = `do $$ ${handOverStraysBlock(quote(objects))} $$;`;
  await client.query(
    settings.map(([name, value]) => `set local ${name} = ${value};`).join('') + handOver,
  );
  const { rows } = await client.query<{ writers: string[] }>(
    `select ${functionWriters} as writers, ${snapshotPrivileges}`,
  );
  const due = changed.filter((file) => definitions.includes(file));
  if (due.length > 0) {
    await runAs(client, actAsFunctionOwner, () => runFiles(client, due));
  }
  const leftovers = await client.query<{ kind: string; names: string[] }>(
    leftoversQuery('$1', '$2', '$3'),
    [changed.flatMap(({ makes }) => makes), removed, rows[0]?.writers],
  );
  for (const { kind, names } of leftovers.rows) {
    // One statement drops them all, since they may need each other.
    await client.query(`drop ${kind} ${names.join(', ')}`);
  }
  // This comes after the leftovers, because it gives a function an xmin that may be among the writers.
  await client.query(handOver);
  await runFiles(client, afterwards);
  await client.query(recordFilesSql(quote(listFiles([...definitions, ...afterwards]))));
  return leftovers.rows.flatMap(({ names }) => names);
}
