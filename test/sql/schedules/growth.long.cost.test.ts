import { beforeEach, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';
import { newYear, sendDue } from './schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

beforeEach(async () => {
  // The statistics then say that the table is empty.
  await pool.query('truncate trunkline.schedules; analyze trunkline.schedules');
});

/** Adds schedules that are due at `newYear`, each in a group of its own, to these queues in turn. */
async function addSchedules(count: number, queues: string[], body = 'x'): Promise<void> {
  await pool.query(
    `insert into trunkline.schedules (
      account_id, name, queue_name, group_id, body, due_at, attempt_at, created_at, is_indirect
    )
    select '000000000000', gen_random_uuid(), ($2::text[])[1 + n % cardinality($2)], n, $3, $4, $4, clock_timestamp(), false
    from generate_series(1, $1) as n`,
    [count, queues, body, newYear],
  );
}

async function pending(): Promise<number> {
  const { rows } = await pool.query('select count(*)::integer from trunkline.schedules');
  return rows[0].count;
}

it('reads no more pages with 50,000 pending schedules', async () => {
  const queue = await createQueue(pool);
  const session = await openSession(database);
  const calls = [
    'trunkline._look_for_work()',
    'trunkline._send_due_schedules(2000)',
    `trunkline.create_schedule('b', '${queue}', message_body => 'x', send_at => now())`,
    `trunkline.create_schedule('c', '${queue}', message_body => 'x', cron => '* * * * *')`,
    `trunkline._send_due_schedules(2000, null, now() + '1 minute')`,
    `trunkline.delete_schedule('c')`,
    `trunkline.create_schedule('a', '${queue}', message_body => 'x', cron => '0 0 29 2 *')`,
    `trunkline.pause_schedule('a')`,
    `trunkline.resume_schedule('a')`,
    `trunkline.send_schedule_now('a')`,
    `trunkline.list_schedules('a', 1)`,
    `trunkline.delete_schedule('a')`,
  ];
  const measure = async () => {
    const pages: number[] = [];
    for (const call of calls) {
      pages.push(await pagesOf(session, call));
    }
    return pages;
  };
  await measure();
  const before = await measure();
  await addSchedules(50_000, [queue]);
  for (const [index, pages] of (await measure()).entries()) {
    // The indexes have two more levels.
    expect(pages, calls[index]).toBeLessThanOrEqual(Number(before[index]) + 40);
  }
});

it('bounds a batch by bytes', async () => {
  await addSchedules(40, [await createQueue(pool)], 'x'.repeat(500_000));
  await pool.query('select trunkline._send_due_schedules(2000, null, $1)', [newYear]);
  expect(await pending()).toBe(32);
});

it.each([1, 300])('keeps a batch for %i FIFO queues within the lock table', async (count) => {
  const { rows: queues } = await pool.query<{ name: string }>(
    `select name from (select gen_random_uuid() || '.fifo' as name from generate_series(1, $1)) as named
    where trunkline.create_queue(name, '{"FifoQueue": true}')`,
    [count],
  );
  await addSchedules(
    1_000,
    queues.map(({ name }) => name),
  );
  const session = await openSession(database);
  await session.query('begin');
  await session.query('select trunkline._send_due_schedules(2000, null, $1)', [newYear]);
  const { rows } = await session.query<{ count: number }>(
    `select count(*)::integer from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'`,
  );
  await session.query('commit');
  expect(onlyItem(rows).count).toBeLessThanOrEqual(140);
  await sendDue(pool);
  expect(await pending()).toBe(0);
});

it('does not reread sent schedules that an old snapshot keeps', async () => {
  await addSchedules(20_000, [await createQueue(pool)]);
  const [holder, session] = [await openSession(database), await openSession(database)];
  await holder.query('begin isolation level repeatable read; select from trunkline.settings');
  const readPerBatch: number[] = [];
  const read = `select pg_stat_get_xact_tuples_returned('trunkline.schedules_due_idx'::regclass)::integer as count`;
  let state: string | null = null;
  while (readPerBatch.length < 9) {
    await session.query('begin');
    const before = (await session.query(read)).rows[0].count;
    const { rows }: { rows: { state: string }[] } = await session.query(
      'select state::text from trunkline._send_due_schedules(2000, $1, $2)',
      [state, newYear],
    );
    state = onlyItem(rows).state;
    readPerBatch.push((await session.query(read)).rows[0].count - before);
    await session.query('commit');
  }
  expect(Math.min(...readPerBatch)).toBeGreaterThan(1_900);
  expect(Math.max(...readPerBatch)).toBeLessThan(2_500);
});

it.each([
  `create_schedule('a', $1, message_body => 'x', send_at => clock_timestamp() + '1 day')`,
  `update_schedule('a', $1, send_at => clock_timestamp() + '1 day')`,
  `pause_schedule('a'), trunkline.resume_schedule('a'), $1::text`,
  `send_schedule_now('a'), $1::text`,
  `_send_due_schedules(2000, jsonb_build_object('started_at', due_at, 'from', array[due_at]), due_at), $1::text
  from (select due_at from trunkline.schedules where account_id = '000000000000' and name = 'a'
    order by changed_at desc limit 1) as next`,
])('reads no more pages after 1,500 changes under an old snapshot: %s', async (change) => {
  const queue = await createQueue(pool);
  const [holder, session] = [await openSession(database), await openSession(database)];
  await session.query(
    `select trunkline.create_schedule('a', $1, message_body => 'x', cron => '* * * * *')`,
    [queue],
  );
  await session.query('set enable_seqscan = off');
  await holder.query('begin isolation level repeatable read; select from trunkline.settings');
  const pages: number[] = [];
  while (pages.length < 1_500) {
    pages.push(await pagesOf(session, `trunkline.${change}`, [queue]));
  }
  // The indexes have one more level.
  expect(Math.min(...pages.slice(-20))).toBeLessThanOrEqual(Math.min(...pages.slice(10, 30)) + 20);
});
