import { fullDiskAdvice } from '../../postgres/statements/database-fault.ts';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

/** Checks of what the tables of Trunkline take beside their rows. */

type Connected = Pick<CheckedDatabase, 'pool'>;

/** PostgreSQL does not report free space, so this makes a query spill a few hundred kilobytes to a temporary file. */
export async function checkDiskSpace({ pool }: Connected): Promise<Finding[]> {
  try {
    await pool.query(
      `select set_config('work_mem', '64kB', true), set_config('temp_tablespaces', '', true);
      select count(*) from generate_series(1, 20000)`,
    );
  } catch (error) {
    if (isDatabaseError(error) && error.code === '53100') {
      const text = `The database has no disk space left: ${error.message}. ${fullDiskAdvice}`;
      return [{ level: 'problem', about: 'disk', text }];
    }
    // A temp_file_limit that forbids the file says nothing about the disk.
    if (!(isDatabaseError(error) && error.code === '53400')) {
      throw error;
    }
  }
  return [];
}

/** Vacuum runs long before. */
const defaultManyRows = 100_000;

export async function checkDeadRows(
  { pool }: Connected,
  manyRows = defaultManyRows,
): Promise<Finding[]> {
  const about = 'dead rows';
  const { rows } = await pool.query<{ table: string; dead: string; live: string; size: string }>(
    `select
      format('%I.%I', schemaname, relname) as table,
      n_dead_tup as dead,
      n_live_tup as live,
      pg_size_pretty(pg_total_relation_size(relid)) as size
    from pg_stat_user_tables
    where schemaname = 'trunkline' and n_dead_tup > greatest($1, n_live_tup)
    order by n_dead_tup desc`,
    [manyRows],
  );
  return rows.length === 0
    ? [{ level: 'ok', about, text: 'Vacuum keeps up.' }]
    : rows.map(({ table, dead, live, size }) => ({
        level: 'problem',
        about,
        text: `${table} has ${dead} dead rows and ${live} live ones, and takes ${size}. If that stays so for minutes, end long transactions, then run: vacuum ${table};`,
      }));
}

/** Less is not worth a lock or a thought. */
const defaultEmptyBytes = 100 * 1024 * 1024;

/** Of an index, with all that belongs to it. Those of Trunkline have smaller ones. */
const indexEntryBytes = 100;
/** Of a body that is stored outside of its row, in parts of about this size. */
const bodyPartBytes = 2_048;

/** Finds tables and indexes of which three quarters are empty, by estimates that cost nothing. */
export async function checkEmptySpace(
  { pool }: Connected,
  emptyBytes = defaultEmptyBytes,
): Promise<Finding[]> {
  const about = 'empty space';
  const { rows } = await pool.query<{ name: string; isIndex: boolean; size: string }>(
    `with relation as (
      select
        format('trunkline.%I', class.relname) as name,
        class.relkind = 'i' as is_index,
        pg_table_size(class.oid) as size,
        case class.relkind
          when 'i' then class.reltuples * $1
          else class.reltuples * (
            select 28 + sum(avg_width * (1 - null_frac))
            from pg_stats
            where schemaname = 'trunkline' and tablename = class.relname
          ) + coalesce(greatest(outside.reltuples, 0) * $2, 0)
        end as used
      from pg_class as class
      left join pg_class as outside on outside.oid = class.reltoastrelid
      where class.relnamespace = 'trunkline'::regnamespace
        and class.relkind in ('r', 'i')
        -- Known since it was vacuumed or analyzed.
        and class.reltuples >= 0
    )
    select name, is_index as "isIndex", pg_size_pretty(size) as size
    from relation
    where size - used > greatest($3, 0.75 * size)
    order by size - used desc`,
    [indexEntryBytes, bodyPartBytes, emptyBytes],
  );
  return rows.length === 0
    ? [{ level: 'ok', about, text: 'Tables and indexes are about as large as what is in them.' }]
    : rows.map(({ name, isIndex, size }) => ({
        level: 'notice',
        about,
        text: isIndex
          ? `The index ${name} takes ${size}, and most of it is empty. To make it small while servers run: reindex index concurrently ${name};`
          : `The table ${name} takes ${size}, and most of it is empty. New rows will fill it. To give the space back to the disk, stop the servers and run: vacuum full ${name};`,
      }));
}
