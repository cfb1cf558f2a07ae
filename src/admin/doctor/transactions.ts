import { thisRelease } from '../../migrator/release.ts';
import { readScript } from '../../migrator/sql/schema-files.ts';
import { duration } from '../duration.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

/** Checks of what keeps PostgreSQL from cleaning up, and Trunkline from folding counts. */

type Connected = Pick<CheckedDatabase, 'pool'>;

/** The server warns of a transaction after the same time. */
const defaultLongSeconds = 120;

/** Returns the query behind the metric of the oldest snapshot. Its function may not be installed, or not be granted. */
function openTransactions(): string {
  const file = readScript(thisRelease.migrationsDirectory, 'functions/reporting/open_transactions');
  return `(${file.text.split('$$')[1]}) as open`;
}

/** The rule of `_have_writers_ended`, repeated because the doctor also runs without the schema or access to it. */
const trunklineWriters = `select own.transactionid
  from pg_locks as own
  join pg_locks as held using (virtualtransaction)
  join pg_class as relation on relation.oid = held.relation
  where own.locktype = 'transactionid' and own.granted
    and held.database = (select oid from pg_database where datname = current_database())
    and held.mode in ('RowShareLock', 'RowExclusiveLock')
    and relation.relnamespace = to_regnamespace('trunkline')
    and relation.relkind in ('r', 'p')`;

/** Returns a SQL condition: whether the commit horizon waits for the transaction whose id is in this column. */
async function holdsHorizon({ pool }: Connected, column: string): Promise<string> {
  const { rowCount } = await pool.query(
    `select where has_table_privilege('pg_locks', 'select') and has_function_privilege('pg_lock_status()', 'execute')`,
  );
  return rowCount === 0 ? `${column} is not null` : `(${column} in (${trunklineWriters})) is true`;
}

function effectOf(transaction: { holdsHorizon: boolean }): string {
  return transaction.holdsHorizon
    ? 'It holds back the commit horizon, so receives and counts get slower.'
    : 'It keeps dead rows from being removed.';
}

interface LongTransaction {
  pid: number;
  application: string;
  role: string;
  database: string;
  state: string;
  ageSeconds: number;
  holdsHorizon: boolean;
}

export async function checkTransactions(
  { pool }: Connected,
  longSeconds = defaultLongSeconds,
): Promise<Finding[]> {
  const about = 'transactions';
  const { rows } = await pool.query<LongTransaction>(
    `select
      pid,
      application_name as application,
      usename as role,
      datname as database,
      state,
      extract(epoch from clock_timestamp() - since)::double precision as "ageSeconds",
      ${await holdsHorizon({ pool }, 'transaction_id')} as "holdsHorizon"
    from ${openTransactions()}
    join pg_stat_activity using (pid)
    where since < clock_timestamp() - make_interval(secs => $1)
      -- Ending a commit that waits for a standby would publish a write that the standby lacks.
      and wait_event is distinct from 'SyncRep'
    order by since`,
    [longSeconds],
  );
  const findings: Finding[] = rows.map((open) => ({
    level: 'problem',
    about,
    text: `${describe(open)} ${effectOf(open)} Let it end, or run: select pg_terminate_backend(${open.pid});`,
  }));
  const { rows: rights } = await pool.query<{ may_see_all: boolean; role: string }>(
    `select pg_has_role('pg_read_all_stats', 'usage') as may_see_all, quote_ident(current_user) as role`,
  );
  if (rights[0]?.may_see_all === false) {
    findings.push({
      level: 'notice',
      about,
      text: `This role cannot see the transactions of other roles. To check those too, run as an administrator: grant pg_read_all_stats to ${rights[0].role};`,
    });
  }
  return findings.length > 0
    ? findings
    : [{ level: 'ok', about, text: `None is open for more than ${duration(longSeconds)}.` }];
}

function describe({
  pid,
  application,
  role,
  database,
  state,
  ageSeconds,
}: LongTransaction): string {
  const name = application === '' ? '' : `${application}, `;
  return `Process ${pid} (${name}role ${role}, database ${database}, ${state}) has had a transaction open for ${duration(ageSeconds)}.`;
}

export async function checkPreparedTransactions(
  { pool }: Connected,
  longSeconds = defaultLongSeconds,
): Promise<Finding[]> {
  const about = 'prepared transactions';
  const { rows } = await pool.query<{
    id: string;
    database: string;
    ageSeconds: number;
    holdsHorizon: boolean;
  }>(
    `select
      quote_literal(gid) as id,
      database,
      ${await holdsHorizon({ pool }, 'transaction_id')} as "holdsHorizon",
      extract(epoch from clock_timestamp() - since)::double precision as "ageSeconds"
    from ${openTransactions()}
    join pg_prepared_xacts using (gid)
    where since < clock_timestamp() - make_interval(secs => $1)
    order by since`,
    [longSeconds],
  );
  return rows.length === 0
    ? [{ level: 'ok', about, text: 'None is left over.' }]
    : rows.map(({ id, database, ageSeconds, ...prepared }) => ({
        level: 'problem',
        about,
        text: `${id} has waited for ${duration(ageSeconds)}. ${effectOf(prepared)} Run in the database ${database}: commit prepared ${id}; or: rollback prepared ${id};`,
      }));
}
