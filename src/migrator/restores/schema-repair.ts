import { type ClientBase, escapeLiteral } from 'pg';
import { MigrationError } from '../../postgres/migration-error.ts';
import type { Script } from '../sql/schema-files.ts';

/** A schema-only dump, or truncating every table, loses the migration history and the rows that migrations insert. */

/**
 * Returns the first object that a migration creates, as `name` or `table.column`. It skips the indexes and columns
 * that `readMigrations` has made conditional, because they can exist before the migration has run.
 */
export function firstObjectOf({ text }: Script): string | undefined {
  const [, name, table, column] =
    /^(?:create (?:(?:unlogged )?table|sequence|type|domain|(?:unique )?index) (?!if )(?:trunkline\.)?(\w+)|alter table trunkline\.(\w+)\s+add column (?!if )(\w+))/m.exec(
      text.replace(/(?<=table|sequence) if not exists/g, ''),
    ) ?? [];
  return name ?? (table && `${table}.${column}`);
}

/** Selects the objects of the schema, in the form of `firstObjectOf`. */
export const objectsQuery = `select typname::text as name from pg_type where typnamespace = to_regnamespace('trunkline')
    union
    select unnest(array[relname::text, relname || '.' || attname])
    from pg_class
    join pg_attribute on attrelid = pg_class.oid
    where relnamespace = to_regnamespace('trunkline')`;

const tablesAndTypes =
  /(?<=^create (?:(?:unlogged )?table|type|domain) (?:if not exists )?trunkline\.)\w+/gm;

function describeMissing(name: string): string {
  return `The schema trunkline is incomplete: it has no ${name}. This happens after a partial restore. Restore the whole schema, from a dump made with --schema=trunkline.`;
}

/**
 * Returns the names of the migrations that have run. The catalog decides, because the history may be missing or may
 * have been replicated from another database.
 *
 * @param onDamage is called if the schema lacks a table or type of those migrations
 * @throws {MigrationError} when the schema has the objects of one migration but no trace of an earlier one
 */
export async function detectMigrations(
  client: ClientBase,
  migrations: readonly Script[],
  history: readonly string[],
  onDamage: (description: string) => void,
): Promise<string[]> {
  const { rows } = await client.query<{ name: string }>(objectsQuery);
  const objects = new Set(rows.map(({ name }) => name));
  const hasRun = (migration: Script) => {
    const object = firstObjectOf(migration);
    return object === undefined ? history.includes(migration.name) : objects.has(object);
  };
  const applied = migrations.slice(0, migrations.findLastIndex(hasRun) + 1);
  const untraced = applied.find((one) => !hasRun(one) && !history.includes(one.name));
  if (untraced !== undefined) {
    throw new MigrationError(describeMissing(firstObjectOf(untraced) ?? untraced.name));
  }
  const created = applied.flatMap(({ text }) => text.match(tablesAndTypes) ?? []);
  const missing = created.find((name) => !objects.has(name));
  if (missing !== undefined) {
    onDamage(describeMissing(missing));
  }
  return applied.map(({ name }) => name);
}

/** Returns SQL that records migrations as applied, wherever that is missing. */
export function historySql(applied: readonly string[]): string {
  const inserts = applied.map(escapeLiteral).map(
    (name) => `insert into trunkline.schema_migrations (name, run_on) select ${name}, now()
where not exists (select from trunkline.schema_migrations where name = ${name});\n`,
  );
  return inserts.join('');
}

/** Returns the tables to which these migrations give an initial row, and SQL that inserts it if it is missing. */
export function initialRowsOf(applied: readonly Script[]): { table: string; sql: string }[] {
  const sql = applied.map(({ text }) => text).join('\n');
  return [...sql.matchAll(/^insert into (trunkline\.\w+) default values;/gm)].map(
    ([insert, table = '']) => {
      // Later migrations fill in the columns that they add.
      const updates = sql.match(new RegExp(`^update ${table}\\s[^;]+;`, 'gm')) ?? [];
      return {
        table,
        sql: `do $$ begin if not exists (select from ${table}) then
${[insert, ...updates].join('\n')}
end if; end $$;\n`,
      };
    },
  );
}

/** Returns SQL that inserts the initial rows that are missing. */
export async function findMissingRows(
  client: ClientBase,
  applied: readonly Script[],
): Promise<string> {
  let missing = '';
  for (const { table, sql } of initialRowsOf(applied)) {
    const { rows } = await client.query(`select from ${table} limit 1`);
    missing += rows.length === 0 ? sql : '';
  }
  return missing;
}

export const catchUpHistory = `(
      select setval('trunkline.schema_migrations_id_seq', history.last_id)
      from (select max(id) as last_id from trunkline.schema_migrations) as history,
        trunkline.schema_migrations_id_seq as present
      where present.last_value - (not present.is_called)::integer < history.last_id
    )`;

/** Readies a history that may have been replicated: it can list pending migrations, and its sequence can be behind. */
export async function correctHistory(
  client: ClientBase,
  pending: readonly Script[],
): Promise<void> {
  const { rows } = await client.query(
    `select where to_regclass('trunkline.schema_migrations_id_seq') is not null`,
  );
  if (rows.length > 0) {
    await client.query('delete from trunkline.schema_migrations where name = any ($1)', [
      pending.map(({ name }) => name),
    ]);
    await client.query(`select ${catchUpHistory}`);
  }
}

/** Returns the names of all private functions, for when there is no true record of which ones Trunkline installed. */
export async function findPrivateFunctions(client: ClientBase): Promise<string[]> {
  const { rows } = await client.query<{ name: string }>(
    `select distinct proname::text as name
    from pg_proc
    where pronamespace = to_regnamespace('trunkline') and starts_with(proname, '_')`,
  );
  return rows.map(({ name }) => name);
}
