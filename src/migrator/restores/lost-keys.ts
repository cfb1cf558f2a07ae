import type { ClientBase, Pool } from 'pg';
import type { Script } from '../sql/schema-files.ts';

/**
 * `pg_restore --clean` cannot drop a table on which an object depends that the backup lacks. It drops the table's keys,
 * adds the backup's rows to the present ones, and then fails to create the keys. Every table of every release has a
 * primary key, so the catalog shows this damage, and no table has to be read or locked.
 */

/** Returns the tables to which the migrations give a primary key. The user's own tables need none. */
export function keyedTablesOf(migrations: readonly Script[]): string[] {
  const keyed = /(?<=^(?:create|create unlogged|alter) table trunkline\.)\w+(?=[^;]*primary key)/gm;
  return migrations.flatMap(({ text }) => text.replace(/--.*/g, '').match(keyed) ?? []);
}

/**
 * Selects the names of the tables that lack a key. Storage format 1 had such tables, and a subscriber may put its
 * keys off until it has copied the rows. The script shares this SQL.
 *
 * @param names an expression for the result of `keyedTablesOf`
 */
export function keylessTablesQuery(names: string): string {
  return `select relname::text as name
    from pg_class as relation
    where relname = any (${names}::name[]) and relnamespace = to_regnamespace('trunkline') and relkind = 'r'
      and (
        not exists (select from pg_index where indrelid = relation.oid and indisprimary)
        -- A queue or topic that was created again has a new ID, so only its name collides.
        or relname in ('queues', 'topics') and not exists (
          select from pg_index where indrelid = relation.oid and indisunique and not indisprimary
        )
      )
      and not exists (select from pg_subscription_rel where srrelid = relation.oid)
      and not exists (select from pg_class where relnamespace = relation.relnamespace and relname = 'installed_functions')
    order by relname`;
}

export function describeLostKeys(tables: readonly string[]): string {
  return `The schema trunkline is damaged. These tables have lost a key, and may contain rows twice: ${tables.join(', ')}. This happens after a partial restore, and when \`pg_restore --clean\` restores a backup from before an upgrade, or from before you created a view on the schema. Migrating cannot repair it. If a restore is still running, let it finish. Otherwise, run \`drop schema trunkline cascade\` and restore the backup again, but first read "Going back to an earlier backup" in docs/operations/backup.md.`;
}

/** Returns the damage and its remedy, or undefined if there is none. Needs no privilege. */
export async function findLostKeys(
  connection: ClientBase | Pool,
  names: readonly string[],
): Promise<string | undefined> {
  const { rows } = await connection.query<{ name: string }>(keylessTablesQuery('$1'), [names]);
  return rows.length > 0 ? describeLostKeys(rows.map(({ name }) => name)) : undefined;
}
