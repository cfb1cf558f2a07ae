import { quote } from './embedded-files.ts';

/** Small pieces of PL/pgSQL from which the script is built. */

/** Returns an expression for a message, in which `{{…}}` encloses an expression. */
export function message(text: string): string {
  const parts = text.split(/\{\{|\}\}/).map((part, index) => (index % 2 ? part : quote(part)));
  return `concat(${parts.join(', ')})`;
}

export function refuse(text: string): string {
  return `raise object_not_in_prerequisite_state using message = ${message(text)};`;
}

/** Returns an expression that sorts versions as Semantic Versioning does. `~` puts a release after its pre-releases. */
function versionKey(version: string): string {
  return `array(
      select case when part ~ '^[0-9]+$' then lpad(part, 20, '0') else part end
      from regexp_split_to_table(split_part(${version}, '+', 1) || case when ${version} ~ '^[^+]*-' then '' else '-~' end, '[.-]') as part
    ) collate "C"`;
}

export function isLater(version: string, other: string): string {
  return `${versionKey(version)} > ${versionKey(other)}`;
}

export function textArray(values: readonly string[]): string {
  return `array[${values.map(quote).join(', ')}]::text[]`;
}

/** The rows of the script's variable `v_migrations`, numbered from 1. */
export const eachMigration = `rows from (jsonb_to_recordset(v_migrations) as (name text, object text, mentions text[], fills jsonb))
      with ordinality as migration`;
