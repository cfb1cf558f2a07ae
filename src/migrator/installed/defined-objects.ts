import type { SchemaFile } from '../sql/schema-files.ts';
import { signaturesOf } from './dependents.ts';

/**
 * Compares the functions and views that the files define with the catalog. It goes by signatures, because a name does
 * not tell one overload from another, nor Trunkline's from the user's. The script shares this SQL.
 */

/** Returns JSON that maps the name of each file to its views, and to its functions with their argument types. */
export function listObjects(files: readonly SchemaFile[]): string {
  const lines = files.map((file) => {
    const functions = signaturesOf(file).map(({ name, types }) => `${name}(${types})`);
    const views = file.text.match(/(?<=^create or replace view trunkline\.)\w+/gm) ?? [];
    return `${JSON.stringify(file.name)}:${JSON.stringify([...functions, ...views])}`;
  });
  return `{\n${lines.join(',\n')}\n}`;
}

/** Selects the functions and views that are in the schema. */
export const presentObjects = `select
        'routine' as kind, oid::regprocedure::text as name, proowner as owner_id,
        concat(proname, '(', oidvectortypes(proargtypes), ')') as signature
      from pg_proc
      where pronamespace = to_regnamespace('trunkline')
      union all
      select 'view', oid::regclass::text, relowner, relname::text
      from pg_class
      where relnamespace = to_regnamespace('trunkline') and relkind = 'v'`;

/**
 * Selects each file with the signatures that it defines, as `presentObjects` spells them.
 *
 * @param objects an expression for the result of `listObjects`
 */
export function definedObjects(objects: string): string {
  return `select file.key as file, case when part[2] is null then written else concat(part[1], '(', array_to_string(
          array(select to_regtype(type) from unnest(string_to_array(part[2], ',')) as type), ', ', 'missing'
        ), ')') end as signature
      from jsonb_each(${objects}) as file,
        jsonb_array_elements_text(file.value) as written,
        string_to_array(rtrim(written, ')'), '(') as part`;
}

/** Selects the rows of `definedObjects` that the schema lacks, as after `drop owned … cascade`. */
export function missingObjects(objects: string): string {
  return `select * from (${definedObjects(objects)}) as defined
      where signature not in (select signature from (${presentObjects}) as present)`;
}
