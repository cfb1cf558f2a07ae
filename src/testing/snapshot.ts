import type { Pool, PoolClient } from 'pg';
import { allTables } from './exclusively.ts';

/** The rows of every table and the values of the application's sequences, kept in the schema trunkline_testing. */
export interface Snapshot {
  /** By table, the statement that puts its rows back. Tables that were empty have none. */
  inserts: ReadonlyMap<string, string>;
  sequences: ReadonlyMap<string, { value: string; isCalled: boolean }>;
}

/** Trunkline's own sequences keep counting, so that a receipt handle from an earlier test never matches. */
const allSequences = `
  select class.oid::regclass::text as name, seqstart::text as start
  from pg_sequence
  join pg_class as class on class.oid = seqrelid
  join pg_namespace as namespace on namespace.oid = relnamespace
  where nspname !~ '^(pg_|trunkline$|trunkline_testing$)'
    and not exists (
      select from pg_depend where classid = 'pg_class'::regclass and objid = class.oid and deptype = 'e'
    )`;

export async function takeSnapshot(pool: Pool): Promise<Snapshot> {
  const inserts = new Map<string, string>();
  for (const { oid, name } of await tablesWithRows(pool)) {
    const { rows } = await pool.query<{ list: string }>(
      `select string_agg(quote_ident(attname), ', ') as list
      from pg_attribute
      where attrelid = $1 and attnum > 0 and not attisdropped and attgenerated = ''`,
      [oid],
    );
    const columns = rows[0]?.list;
    const copy = `trunkline_testing.rows_${oid}`;
    await pool.query(`create table ${copy} as select ${columns} from only ${name}`);
    inserts.set(name, `insert into ${name} (${columns}) overriding system value table ${copy}`);
  }
  const sequences = new Map<string, { value: string; isCalled: boolean }>();
  for (const { name } of (await pool.query<{ name: string }>(allSequences)).rows) {
    const { rows } = await pool.query(
      `select last_value::text as value, is_called as "isCalled" from ${name}`,
    );
    sequences.set(name, rows[0]);
  }
  return { inserts, sequences };
}

/** Also empties the tables that were created since. The caller has locked all tables. */
export async function restoreSnapshot(client: PoolClient, snapshot: Snapshot): Promise<void> {
  // The application's triggers must not take this for its work. Foreign keys stay on, since only a superuser can skip them.
  const { rows: triggers } = await client.query<{ off: string; on: string }>(
    `select
      format('alter table only %s disable trigger %I', name, tgname) as off,
      format('alter table only %s enable %s trigger %I', name, case tgenabled when 'A' then 'always' end, tgname) as on
    from (${allTables}) as known
    join pg_trigger on tgrelid = known.oid
    where not tgisinternal and tgenabled in ('O', 'A') and nspname <> 'trunkline'`,
  );
  const filled = await tablesWithRows(client);
  await client.query(
    [
      ...triggers.map(({ off }) => off),
      // Deleting a few rows is much faster than truncating.
      together(filled.map(({ name }) => `delete from only ${name}`)),
      together([...snapshot.inserts.values()]),
      'set constraints all immediate',
      ...triggers.map(({ on }) => on),
    ].join(';\n'),
  );
  const { rows } = await client.query<{ name: string; start: string }>(allSequences);
  const values = rows.map(({ name, start }) => ({
    name,
    ...(snapshot.sequences.get(name) ?? { value: start, isCalled: false }),
  }));
  await client.query(
    `select setval(name::regclass, value, "isCalled")
    from json_to_recordset($1) as given (name text, value bigint, "isCalled" boolean)`,
    [JSON.stringify(values)],
  );
}

/** Foreign keys are checked at the end of a statement, so within one the order of the tables does not matter. */
function together(statements: readonly string[]): string {
  const parts = statements.map((statement, index) => `part_${index} as (${statement})`);
  return parts.length === 0 ? '' : `with ${parts.join(', ')} select`;
}

async function tablesWithRows(
  connection: Pool | PoolClient,
): Promise<{ oid: number; name: string }[]> {
  const { rows: tables } = await connection.query<{ oid: number; name: string }>(allTables);
  // Citus fails on an empty select list.
  const tests = tables.map(({ name }) => `exists (select 1 from only ${name})`);
  const { rows } = await connection.query(`select to_json(array[${tests}])::text as list`);
  const hasRows: boolean[] = JSON.parse(rows[0].list);
  return tables.filter((_, index) => hasRows[index]);
}
