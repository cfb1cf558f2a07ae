import { type ClientBase, escapeLiteral } from 'pg';
import { MigrationError } from './migration-error.ts';
import type { Script } from './schema-files.ts';

/** A schema-only dump, or truncating every table, loses the migration history and the rows that migrations insert. */

/** Returns the first object that a migration creates, as `name` or `table.column`. */
export function firstObjectOf({ text }: Script): string | undefined {
  const [, name, table, column] =
    /^(?:create (?:table|sequence|type|domain|(?:unique )?index) (?:trunkline\.)?(\w+)|alter table trunkline\.(\w+)\s+add column (\w+))/m.exec(
      text.replaceAll(' if not exists', ''),
    ) ?? [];
  return name ?? (table && `${table}.${column}`);
}

/**
 * Returns the names of the migrations that have run, judging by the catalog.
 *
 * @throws {MigrationError} when the schema has the objects of one migration but lacks those of an earlier one
 */
export async function detectMigrations(
  client: ClientBase,
  migrations: readonly Script[],
): Promise<string[]> {
  const { rows } = await client.query<{ name: string }>(
    `select typname::text as name from pg_type where typnamespace = to_regnamespace('trunkline')
    union
    select unnest(array[relname::text, relname || '.' || attname])
    from pg_class
    join pg_attribute on attrelid = pg_class.oid
    where relnamespace = to_regnamespace('trunkline')`,
  );
  const objects = new Set(rows.map(({ name }) => name));
  const hasRun = (migration: Script) => objects.has(firstObjectOf(migration) ?? '');
  const applied = migrations.slice(0, migrations.findLastIndex(hasRun) + 1);
  const missing = applied.find((migration) => !hasRun(migration));
  if (missing !== undefined) {
    throw new MigrationError(
      `The schema trunkline is incomplete: it has no migration history and no ${firstObjectOf(missing)}. Restore it from a dump of the whole schema.`,
    );
  }
  return applied.map(({ name }) => name);
}

/** Returns SQL that records migrations as applied and inserts their initial rows, wherever these are missing. */
export function repairSql(applied: readonly Script[]): string {
  const history = applied.map(
    ({
      name,
    }) => `insert into trunkline.schema_migrations (name, run_on) select ${escapeLiteral(name)}, now()
where not exists (select from trunkline.schema_migrations where name = ${escapeLiteral(name)});\n`,
  );
  const sql = applied.map(({ text }) => text).join('\n');
  const rows = [...sql.matchAll(/^insert into (trunkline\.\w+) default values;/gm)].map(
    ([insert, table]) => {
      // Later migrations fill in the columns that they add.
      const updates = sql.match(new RegExp(`^update ${table}\\s[^;]+;`, 'gm')) ?? [];
      return `do $$ begin if not exists (select from ${table}) then
${[insert, ...updates].join('\n')}
end if; end $$;\n`;
    },
  );
  return [...history, ...rows].join('');
}
