import type { Pool } from 'pg';
import { describeSchema } from '../support/schema-description.ts';

/** Returns what a dump of the schema would show, owners and privileges included, and the bookkeeping. */
export async function describeInstallation(pool: Pool): Promise<string[]> {
  const { rows } = await pool.query<{ line: string }>(
    `select concat_ws(
      ' ', name, owner::regrole, array(select unnest(acl)::text order by 1), acl is null, comment
    ) as line
    from (
      select oid::regprocedure::text, proowner, proacl, obj_description(oid, 'pg_proc'), pronamespace from pg_proc
      union all
      -- A table has the same privileges whether or not a revoke has written out its default ones.
      select oid::regclass::text, relowner, coalesce(relacl, case relkind when 'r' then acldefault('r', relowner) end),
        relreplident::text, relnamespace
      from pg_class
      union all
      select nspname, nspowner, nspacl, obj_description(oid, 'pg_namespace'), oid from pg_namespace
    ) as object (name, owner, acl, comment, schema_id)
    where schema_id = 'trunkline'::regnamespace
    union all
    select pg_get_triggerdef(oid) from pg_trigger where not tgisinternal
    union all
    -- The IDs have a gap if the migrator had to retry.
    select concat_ws(' ', row_number() over (order by id), name) from trunkline.schema_migrations
    union all
    select concat_ws(' ', name, checksum, makes) from trunkline.installed_files
    union all
    select concat_ws(' ', version, oldest_server_version) from trunkline.schema_version
    union all
    select role_name from trunkline.initialized_roles`,
  );
  return [...(await describeSchema(pool)), ...rows.map(({ line }) => line).sort()];
}

/** Returns the transactions that last wrote the schema's objects and bookkeeping. */
export async function listWriters(pool: Pool): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select xmin::text from pg_proc where pronamespace = 'trunkline'::regnamespace
    union select xmin::text from pg_description where objoid = 'trunkline.installed_files'::regclass
    union select xmin::text from trunkline.schema_migrations
    union select xmin::text from trunkline.installed_files
    union select xmin::text from trunkline.schema_version
    union select xmin::text from trunkline.initialized_roles
    order by 1`,
  );
  return rows;
}

export function urlAs(role: string, url: string): string {
  const changed = new URL(url);
  changed.searchParams.set('options', `-crole=${role}`);
  return changed.href;
}

/** Leaves what a dump without data and privileges restores. The embedded PostgreSQL has no pg_dump. */
export const reduceToDump = `do $$ begin
  execute (select 'truncate ' || string_agg('trunkline.' || tablename, ', ') || ' restart identity' from pg_tables where schemaname = 'trunkline');
end $$;
update pg_proc set proacl = null where pronamespace = 'trunkline'::regnamespace;
update pg_class set relacl = null where relnamespace = 'trunkline'::regnamespace;
update pg_namespace set nspacl = null where nspname = 'trunkline'`;
