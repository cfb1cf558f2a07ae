import { join } from 'node:path';
import * as fc from 'fast-check';
import type { Pool } from 'pg';
import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import type { TestDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { runLength } from '../support/run-length.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';
import { createQueue } from '../support/sql-api-calls.ts';
import { extractCommit, isInHistory } from './released-build.ts';
import { useTemplate } from './templates.ts';

const release0190 = '85ab8bd7';
const copy0190 = useTemplate(async (url) => {
  const migrationsDirectory = join(await extractCommit(release0190), 'migrations');
  await migrate(url, undefined, {
    release: { ...thisRelease, version: '0.19.0', migrationsDirectory },
  });
});

// The parameters of these statements are a queue's name, a number of messages and a number of seconds.
const received = 'trunkline.receive_message($1, $2, 3600::bigint)';
const send = `select trunkline.send($1, gen_random_uuid()::text, case when $1 !~ 'fifo' then $3 end,
  message_group_id => case when $1 ~ 'fifo' then (number % 5)::text end) from generate_series(1, 2 * $2) as number`;
const backdate = (table: string, column: string): string =>
  `update trunkline.${table} set ${column} = ${column} - make_interval(secs => $3 / $2)
  where queue_id = (select id from trunkline.queues where name = $1)`;
const fold = 'select trunkline._advance_commit_horizon()';
const statements = [
  send,
  send,
  'select from trunkline.receive_message($1, $2, least($3, 43200))',
  `select trunkline.fail_message($1, receipt_handle, 'Failed', least($3, 40000)) from ${received}`,
  `select trunkline.release_message($1, receipt_handle, least($3, 40000)) from ${received}`,
  `select trunkline.delete_message($1, receipt_handle) from ${received}`,
  `select trunkline.set_queue_attributes($1, jsonb_build_object('DelaySeconds', least($3, 900)::text))`,
  fold,
  fold,
  backdate('messages', 'received_at'),
  backdate('queue_progress', 'sampled_at'),
  backdate('queue_progress', 'last_received_at'),
];
const step = fc.tuple(
  fc.constantFrom(...statements),
  fc.integer({ min: 1, max: 10 }),
  fc.constantFrom(0, 0, 600, 900, 86_400),
);

async function createRandomQueues(pool: Pool, count: number): Promise<void> {
  const queue = fc.tuple(fc.boolean(), fc.array(step, { minLength: 4, maxLength: 14 }));
  for (const [isFifo, steps] of await fc.sample(fc.noBias(queue), { numRuns: count })) {
    const name = await createQueue(
      pool,
      isFifo ? { FifoQueue: true, ContentBasedDeduplication: true } : {},
    );
    for (const [statement, messages, seconds] of [[send, 5, 0] as const, ...steps]) {
      // The horizon needs three runs to pass a delta.
      for (let runs = statement === fold ? 3 : 1; runs > 0; runs -= 1) {
        await pool.query(`with types as (select $1::text, $2::bigint, $3::bigint) ${statement}`, [
          name,
          messages,
          seconds,
        ]);
      }
    }
  }
}

type Row = Record<string, unknown>;

/** Reads a view at several times after `start`, with the usual limit for sampling and with low ones. */
async function readAtSeveralTimes(
  database: TestDatabase,
  view: string,
  start: string,
): Promise<Row[]> {
  const session = await openSession(database);
  const found: Row[] = [];
  for (const limit of [150_000, 12, 3]) {
    await session.query(`begin;
      create or replace function trunkline._max_counted_hidden() returns bigint immutable return ${limit};
      create or replace function trunkline._clock() returns timestamptz stable
        return current_setting('test.now')::timestamptz`);
    for (const seconds of [0, 30, 90, 200, 700, 4_000]) {
      await session.query(
        `select set_config('test.now', ($1::timestamptz + make_interval(secs => $2))::text, true)`,
        [start, seconds],
      );
      const { rows } = await session.query(
        `select to_jsonb(each) as row from trunkline.${view} as each order by queue_name, 1`,
      );
      found.push(...rows.map(({ row }) => ({ ...row, limit, seconds })));
    }
    await session.query('rollback');
  }
  return found;
}

describe.runIf(prerequisite('The git history', isInHistory(release0190)))('after 0.19.0', () => {
  it('keeps queue_backlog readable for roles that were granted functions one by one', async () => {
    const granted = await copy0190();
    const { url, pool } = granted;
    const role = (): Promise<string> => temporaryRole(pool);
    const [direct, group, member] = [await role(), await role(), await role()];
    const [counter, timer, worker] = [await role(), await role(), await role()];
    const { rows } = await pool.query(
      `select string_agg(distinct refobjid::regprocedure::text, ', ') as called
      from pg_depend join pg_rewrite as rule on rule.oid = objid
      where rule.ev_class = 'trunkline.queue_backlog'::regclass and refclassid = 'pg_proc'::regclass`,
    );
    await pool.query(`
      select trunkline.create_queue('orders');
      select trunkline.send('orders', 'a') from generate_series(1, 3);
      select trunkline.receive_message('orders', 1, 3600);
      create view public.own_backlog as select visible, in_flight from trunkline.queue_backlog;
      grant usage on schema trunkline to ${direct}, ${member}, ${counter}, ${timer}, ${worker};
      grant select on trunkline.queue_backlog to ${direct}, ${member};
      grant execute on function ${rows[0].called} to ${direct}, ${group};
      grant ${group} to ${member};
      grant select on public.own_backlog to ${counter};
      grant execute on function trunkline._report_counts to ${counter};
      grant pg_read_all_data to ${timer};
      grant execute on function trunkline._report_oldest_in_flight_age to ${timer};
      grant execute on function trunkline._count_jobs to ${worker};
      select trunkline.grant_queues('${worker}', 'orders', '{peek}')`);
    const counts = { visible: '2', in_flight: '1' };
    const readings = [
      [direct, 'table trunkline.queue_backlog', counts],
      [member, 'table trunkline.queue_backlog', counts],
      [counter, 'table public.own_backlog', counts],
      [
        timer,
        `select oldest_in_flight_age > '0' as has_age from trunkline.queue_backlog`,
        { has_age: true },
      ],
      [
        worker,
        `select trunkline._count_jobs('orders') as jobs`,
        { jobs: { queued: 2, running: 1 } },
      ],
    ] as const;
    async function expectReadable(): Promise<void> {
      for (const [reader, query, expected] of readings) {
        const session = await openSessionAs(granted, reader);
        expect((await session.query(query)).rows, query).toMatchObject([expected]);
      }
    }

    await expectReadable();
    await migrate(url);
    await expectReadable();
    const stranger = await openSessionAs(granted, worker);
    await expect(stranger.query('select trunkline._report_states(1, now())')).rejects.toThrow(
      'permission denied',
    );
    // As in a new installation, reading all tables is not enough for the counts.
    const analyst = await openSessionAs(granted, 'pg_read_all_data');
    await expect(analyst.query('select visible from trunkline.queue_backlog')).rejects.toThrow(
      'permission denied',
    );
    // Only the roles that had a function gain its new signature.
    const { rows: holders } = await pool.query(
      `select role from unnest($1::text[]) as role
      where has_function_privilege(role, 'trunkline._report_dead_letters'::regproc, 'execute')`,
      [[direct, timer, 'pg_read_all_data']],
    );
    expect(holders).toEqual([{ role: direct }]);
  });

  it('reports the same of random queues, but no age when nothing is in flight', async () => {
    const compared = await copy0190();
    const { url, pool } = compared;
    await createRandomQueues(pool, runLength({ quick: 40, full: 400 }));
    const { rows } = await pool.query('select now()::text as start');
    const backlog = await readAtSeveralTimes(compared, 'queue_backlog', rows[0].start);
    const problems = await readAtSeveralTimes(compared, 'queue_problems', rows[0].start);
    for (const column of ['retrying', 'delayed', 'oldest_in_flight_age', 'unattended_for']) {
      expect(
        backlog.some((row) => row[column]),
        column,
      ).toBe(true);
    }

    await migrate(url);
    expect(await readAtSeveralTimes(compared, 'queue_backlog', rows[0].start)).toEqual(
      backlog.map((row) => (row['in_flight'] === 0 ? { ...row, oldest_in_flight_age: null } : row)),
    );
    const reword = (detail: unknown) =>
      String(detail).replace('Nobody has received', 'No consumer has received a message');
    // 0.19.0 did not count stuck groups, and missed them beside one that was retried promptly.
    const now = await readAtSeveralTimes(compared, 'queue_problems', rows[0].start);
    const keyOf = (row: Row) => [row['queue_name'], row['limit'], row['seconds']].join();
    const stuckIn = (all: Row[]) =>
      new Set(all.filter((row) => row['problem'] === 'stuck_group').map(keyOf));
    const newlyStuck = stuckIn(now).difference(stuckIn(problems));
    const comparable = (all: Row[]) =>
      all
        .filter((row) => !newlyStuck.has(keyOf(row)))
        .map((row) => ({
          ...row,
          detail: reword(row['detail']).replace(/ In all, \d+ groups are stuck\.$/, ''),
        }));
    expect(comparable(now)).toEqual(comparable(problems));
  }, 600_000);
});
