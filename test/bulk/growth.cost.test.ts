import { Client } from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { runLength } from '../support/run-length.ts';
import { createTestPool } from '../support/test-pool.ts';
import { column, createFixture, type Kind } from './fixture.ts';
import { type Operation, operations } from './operations.ts';

/**
 * Runs every bulk operation at two sizes, with the statistics of empty tables, as after a first load. The small size is
 * below the batches within operations, and the large one is many pages of a search or an export.
 */

const database = useDatabase();
const pool = createTestPool({ connectionString: database.url, max: 1, idleTimeoutMillis: 0 });

function sizesFor([name, , , quick = 1_200]: Operation): [few: number, many: number] {
  // A commit of more than 2,000 messages makes an extra pass to lock them, so both sizes must be on one side of that.
  // Otherwise the bound is the console, which counts the reasons of at most 5,000 dead letters.
  const [few, many] = name.endsWith('_at_commit') ? [2_500, 10_000] : [100, 5_000];
  return [runLength({ quick: 100, full: few }), runLength({ quick, full: many })];
}

/**
 * How much a cost per message may grow. `steps` are the rows that plan nodes yield or reject, which shows a bad join of
 * arrays, and calls that PostgreSQL inlines. Pages also grow with the depth of the indexes, and rows
 * with the index entries that a receive's last few predecessors have left.
 */
const tolerances = { rows: 1.35, calls: 1.25, steps: 1.25, pages: 2.5 };
/** A scan of the table for each message may be planned only while the table is small, and so show no growth. */
const maxRows = 30;
type Costs = Record<keyof typeof tolerances, number>;

let emptyTables: string[] = [];
let steps = 0;
/** The plan nodes that search for rows whose TIDs are known. */
const needlessScans: string[] = [];

/** Makes a session send the plan of each statement as a notice, once `log_min_duration` is zero. */
const settings = [
  `track_functions = 'all'`,
  'auto_explain.log_analyze = on',
  'auto_explain.log_timing = off',
  'auto_explain.log_nested_statements = on',
  'auto_explain.log_level = notice',
];
const alterDatabase = `alter database ${new URL(database.url).pathname.slice(1)}`;

function countSteps(plan: string): void {
  let loops = 0;
  for (const [, yielded, repeated, removed] of plan.matchAll(
    /actual rows=([\d.]+) loops=(\d+)|Rows Removed by [\w ]+: (\d+)/g,
  )) {
    loops = Number(repeated ?? loops);
    steps += Number(yielded ?? removed) * loops;
  }
}

/** Counts the steps of every connection in this process, including those that the work opens. */
async function explaining<Result>(work: () => Promise<Result>): Promise<Result> {
  const explainFrom = (ms: number) =>
    pool.query(
      `${alterDatabase} set auto_explain.log_min_duration = ${ms}; set auto_explain.log_min_duration = ${ms}`,
    );
  const { emit } = Client.prototype;
  await explainFrom(0);
  Client.prototype.emit = function (this: Client, event: string, ...values: { message: string }[]) {
    if (event === 'notice') {
      const plan = values[0]?.message ?? '';
      countSteps(plan);
      needlessScans.push(
        ...plan.split('->').filter((node) => /^ +(Index|Seq|Bitmap).*queue_id \+ 0\)/s.test(node)),
      );
    }
    return Reflect.apply(emit, this, [event, ...values]);
  };
  try {
    return await work();
  } finally {
    Client.prototype.emit = emit;
    await explainFrom(-1);
  }
}

const tablesWhere = (condition: string): Promise<string[]> =>
  column(
    pool,
    `select oid::regclass::text from pg_class
    where relnamespace = 'trunkline'::regnamespace and relkind = 'r' and ${condition}`,
  );

beforeAll(async () => {
  await pool.query(
    `load 'auto_explain'; ${alterDatabase} set session_preload_libraries = auto_explain`,
  );
  for (const setting of settings) {
    await pool.query(`${alterDatabase} set ${setting}; set ${setting}`);
  }
  await pool.query('vacuum analyze');
  emptyTables = await tablesWhere('reltuples = 0');
});

// A truncation costs more with every plan that the session has cached, so each test gets a new session.
afterEach(async () => (await pool.connect()).release(true));

afterAll(() => pool.end());

async function emptyAndAnalyze(): Promise<void> {
  const used = (await tablesWhere('pg_relation_size(oid) > 0')).filter((name) =>
    emptyTables.includes(name),
  );
  if (used.length > 0) {
    await pool.query(`truncate ${used} cascade; analyze ${used}`);
  }
}

/** Returns the totals of all sessions. The others report theirs when they end. */
async function readTotals(): Promise<Costs> {
  const others = `select pid from pg_stat_activity
    where datname = current_database() and pid <> pg_backend_pid() and backend_type = 'client backend'`;
  await expect.poll(() => column(pool, others), { interval: 5 }).toEqual([]);
  await pool.query('select pg_stat_force_next_flush()');
  const { rows } = await pool.query(
    `select
      sum(pg_stat_get_tuples_returned(oid))::float8 as rows,
      sum(pg_stat_get_blocks_fetched(oid))::float8 as pages,
      (select sum(pg_stat_get_function_calls(oid))::float8 from pg_proc where pronamespace = $1::regnamespace) as calls
    from pg_class
    where relnamespace = $1::regnamespace`,
    ['trunkline'],
  );
  return { ...rows[0], steps };
}

async function costsPerMessage(kind: Kind, [, state, run]: Operation, size: number) {
  await emptyAndAnalyze();
  const fixture = await createFixture({ database, pool }, { kind, state, size });
  const before = await readTotals();
  expect(await explaining(() => run(fixture)), 'handled messages').toBe(size);
  const after = await readTotals();
  const of = (name: keyof Costs): number => (after[name] - before[name]) / size;
  return { rows: of('rows'), calls: of('calls'), steps: of('steps'), pages: of('pages') };
}

describe.each(Object.keys(operations) as Kind[])('%s', (kind) => {
  it.each(operations[kind])('%s costs no more for each of many %s messages', async (...row) => {
    needlessScans.length = 0;
    const [few, many] = sizesFor(row);
    const small = await costsPerMessage(kind, row, few);
    const large = await costsPerMessage(kind, row, many);
    expect.soft(needlessScans).toEqual([]);
    expect(Math.min(small.calls, small.steps)).toBeGreaterThan(0);
    expect.soft(small.rows).toBeLessThan(maxRows);
    for (const name of ['rows', 'calls', 'steps', 'pages'] as const) {
      // The plan of a view for a larger table may have another node or two.
      const slack = name === 'steps' ? 2 : 0;
      expect.soft(large[name], name).toBeLessThanOrEqual(tolerances[name] * small[name] + slack);
    }
  });
});

it('covers every public function that takes an array of messages', async () => {
  const names = await column(
    pool,
    `select distinct proname from pg_proc
    where pronamespace = 'trunkline'::regnamespace and not starts_with(proname, '_')
      and proargnames[:pronargs] && '{message_ids,receipt_handles,message_bodies,messages}'`,
  );
  expect(names).toContain('redrive_messages');
  expect(operations.standard.map(([name]) => name)).toEqual(expect.arrayContaining(names));
});
