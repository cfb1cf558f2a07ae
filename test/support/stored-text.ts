import type { Connection } from './sessions.ts';

/** Returns the rows of Trunkline's tables that contain a text, as a dump would have them, each after its table's name. */
export async function rowsWith(connection: Connection, text: string): Promise<string[]> {
  const { rows: tables } = await connection.query<{ tablename: string }>(
    `select tablename from pg_tables where schemaname = 'trunkline'`,
  );
  const everything = tables
    .map(({ tablename: name }) => `select '${name} ' || t::text from trunkline.${name} as t`)
    .join(' union all ');
  const { rows } = await connection.query<{ stored: string }>(
    `select stored from (${everything}) as dump (stored) where strpos(stored, $1) > 0 order by 1`,
    [text],
  );
  return rows.map(({ stored }) => stored);
}
