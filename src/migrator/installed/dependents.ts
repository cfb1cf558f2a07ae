import type { ClientBase } from 'pg';
import { MigrationError } from '../../postgres/migration-error.ts';
import type { Script } from '../sql/schema-files.ts';

/** Finds the user's objects that depend on a function or view that an upgrade drops. They are never altered. */

/**
 * Returns an expression for the error message, which is null if nothing is in the way. The script shares it.
 *
 * @param routines an expression for the OIDs of the functions to drop
 * @param removed likewise for the names that no file defines any more, of which this takes the views
 * @param made likewise for the names that the files are about to define, or have just defined
 */
export function dependentsMessage(routines: string, removed: string, made: string): string {
  return `(
      with own (catalog, id, name, is_dropped) as (
        select tableoid, oid, proname::text, oid = any (${routines})
        from pg_proc
        where pronamespace = to_regnamespace('trunkline') and proname = any (${removed} || ${made})
        union all
        select part.catalog, part.id, relname::text, relname = any (${removed})
        from pg_class as view
        cross join lateral (values (view.tableoid, view.oid), ('pg_type'::regclass, reltype)) as part (catalog, id)
        where relnamespace = to_regnamespace('trunkline') and relkind = 'v' and relname = any (${removed} || ${made})
      ),
      dependent as (
        select own.name as needed, concat(object.type, ' ', replace(object.identity, 'pg_catalog.', '')) as name
        from own
        join pg_depend on (refclassid, refobjid, deptype) = (own.catalog, own.id, 'n')
        -- A view depends on others through its rule.
        left join pg_rewrite as rule on (rule.tableoid, rule.oid, rule.rulename) = (classid, objid, '_RETURN')
        cross join lateral (
          select case when rule.oid is null then classid else 'pg_class'::regclass end, coalesce(ev_class, objid)
        ) as holder (catalog, id)
        cross join lateral pg_identify_object(holder.catalog, holder.id, objsubid) as object
        where is_dropped and (holder.catalog, holder.id) not in (select catalog, id from own)
      )
      select 'Drop ' || string_agg(distinct name, ' and ' order by name) || ' before this upgrade, and create '
        || case count(distinct name) when 1 then 'it again afterwards. It depends' else 'them again afterwards. They depend' end
        || ' on ' || string_agg(distinct 'trunkline.' || needed, ' and ' order by 'trunkline.' || needed)
        || ', which this version replaces or removes. Nothing has been changed.'
      from dependent
    )`;
}

export interface Signature {
  name: string;
  /** The types of the input arguments, as the file writes them. */
  types: string[];
}

/** Returns the functions that a file defines. */
export function signaturesOf({ text }: Script): Signature[] {
  const heads = text
    .replace(/--.*|'[^'\n]*'/g, '')
    .matchAll(
      /^create or replace (?:function|procedure) trunkline\.(\w+)\(((?:[^()]|\([^()]*\))*)\)/gm,
    );
  return [...heads].map(([, name = '', list = '']) => ({
    name,
    types: list
      .replace(/\(.*?\)|\[[^\]]+\]/gs, '')
      .split(',')
      .map((argument) => argument.replace(/\sdefault\b.*/s, '').trim())
      .filter((argument) => argument !== '' && !argument.startsWith('out '))
      .map((argument) => argument.replace(/^((inout|variadic) )?((?!double )\w+\s+)?/, '')),
  }));
}

/** The functions that `leftoversQuery` will find once the files have run, given their signatures as `$3`. */
const futureLeftovers = `array(
  select routine.oid
  from pg_proc as routine
  where pronamespace = to_regnamespace('trunkline')
    and (proname::text, oidvectortypes(proargtypes)) not in (
      select name, array_to_string(array(select to_regtype(type) from unnest(types) as type), ', ', 'missing')
      from jsonb_to_recordset($3) as defined (name text, types text[])
    )
)`;

/**
 * Looks ahead without running the files, so that a dry run fails as the upgrade would, and neither blocks a request.
 *
 * @throws {MigrationError} which names the objects that are in the way
 */
export async function refuseDependents(
  client: ClientBase,
  changed: readonly (Script & { makes: string[] })[],
  removed: readonly string[],
): Promise<void> {
  const { rows } = await client.query<{ message: string | null }>(
    `select ${dependentsMessage(futureLeftovers, '$1::text[]', '$2::text[]')} as message`,
    [removed, changed.flatMap(({ makes }) => makes), JSON.stringify(changed.flatMap(signaturesOf))],
  );
  if (rows[0]?.message) {
    throw new MigrationError(rows[0].message);
  }
}
