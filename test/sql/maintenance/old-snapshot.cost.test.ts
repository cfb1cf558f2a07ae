import { beforeAll, describe, expect, it, vi } from 'vitest';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { createFifoQueue } from '../../support/fifo-calls.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { bodiesOf, createQueue, receive, send } from '../../support/standard-calls.ts';
import { onlyItem } from '../../support/values.ts';

/** The commit horizon waits for every other task, so none may pass all the rows that an old snapshot keeps. */

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const database = useDatabase();
const { pool } = database;

const hoursAgo = (hours: number) => new Date(Date.now() - hours * 3_600_000);

/** Leaves what consuming so many messages leaves. They are dated back, as if the snapshot were that old. */
async function consume(queueId: string, count: number): Promise<void> {
  await pool.query(
    `insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
    select $1, nextval('trunkline.messages_id_seq'), $2, $2, gen_random_uuid(), 'sender', repeat('x', 300)
    from generate_series(1, $3)`,
    [queueId, hoursAgo(1), count],
  );
  await pool.query(
    `begin;
    delete from trunkline.messages where queue_id = ${queueId};
    insert into trunkline.count_deltas (queue_id, added, removed) values (${queueId}, ${count}, ${count});
    select pg_stat_force_next_flush();
    commit`,
  );
}

async function run(task: string, state: unknown = null) {
  const { rows } = await pool.query(
    'select state, reports, pause_ms from trunkline._run_maintenance_task($1, $2)',
    [task, state],
  );
  return onlyItem(rows);
}

async function pagesOfTask(task: string, state: unknown): Promise<number> {
  const session = await pool.connect();
  try {
    const call = 'trunkline._run_maintenance_task($1, $2)';
    // The first call reads the catalog.
    await session.query('begin');
    await pagesOf(session, call, [task, state]);
    await session.query('rollback');
    return await pagesOf(session, call, [task, state]);
  } finally {
    session.release();
  }
}

async function storedBodies(): Promise<string[]> {
  const { rows } = await pool.query('select body from trunkline.messages order by id');
  return rows.map(({ body }) => body);
}

beforeAll(async () => {
  await pool.query('alter table trunkline.messages set (autovacuum_enabled = false)');
});

it('keeps no state while there are few dead rows', async () => {
  expect((await run('expire messages')).state).toBeNull();
  expect((await run('rescan low-water marks')).state).toBeNull();
});

it('does not pass the same dead rows again, and still does its work', async () => {
  const [before, busy, between, otherBusy, after] = [
    await createQueue(pool),
    await createQueue(pool),
    await createQueue(pool),
    await createQueue(pool),
    await createQueue(pool),
  ];
  const reader = await openSession(database);
  await reader.query('begin isolation level repeatable read; select count(*) from pg_class');
  await consume(busy, 25_000);
  await consume(otherBusy, 15_000);
  await foldCountDeltas(pool, otherBusy);

  for (const task of ['expire messages', 'rescan low-water marks']) {
    expect(await pagesOfTask(task, null), task).toBeGreaterThan(3_000);
    const { state } = await run(task);
    expect(await pagesOfTask(task, state), task).toBeLessThan(200);
    expect((await run(task, state)).pause_ms, task).toBe(15_000);
  }
  await send(pool, busy, ['sampled']);
  const lastHour = { sampled_at: hoursAgo(1), delta_id: 0, queue_id: 0 };
  expect(await pagesOfTask('sample statistics', lastHour)).toBeLessThan(500);
  await pool.query('delete from trunkline.messages');

  const expiry = (await run('expire messages')).state;
  for (const queueId of [before, busy, between, otherBusy, after]) {
    await send(pool, queueId, ['expired'], { now: hoursAgo(24 * 15) });
  }
  await send(pool, otherBusy, ['kept']);
  expect(await pagesOfTask('expire messages', expiry)).toBeLessThan(200);
  expect(await storedBodies()).toEqual(['kept']);

  const rescan = (await run('rescan low-water marks')).state;
  // As a clock that was set back does.
  await send(pool, busy, ['passed'], { now: new Date(Date.parse(rescan.horizon_at) - 3_000) });
  expect(await receive(pool, busy)).toEqual([]);
  expect((await run('rescan low-water marks', rescan)).reports).toEqual([busy]);
  expect(await bodiesOf(receive(pool, busy))).toEqual(['passed']);
  await reader.query('commit');
});

it('starts a new pass over FIFO history behind its dead rows, but not behind a locked one', async () => {
  const task = 'reap FIFO history';
  const queueId = await createFifoQueue(pool);
  const addEmptyGroups = (count: number, hours: number) =>
    pool.query(
      `insert into trunkline.message_groups (queue_id, group_id, changed_at, head_id, visible_at, emptied_at)
      select $1, number::text, $2, 0, $2, $2 from generate_series(1, $3) as number`,
      [queueId, hoursAgo(hours), count],
    );
  const later = (state: object) => ({ ...state, started_at: hoursAgo(1) });
  const reader = await openSession(database);
  await reader.query('begin isolation level repeatable read; select count(*) from pg_class');
  await consume(queueId, 25_000);
  await addEmptyGroups(50_000, 2);
  await pool.query('delete from trunkline.message_groups');
  await foldCountDeltas(pool, queueId);
  expect(await pagesOfTask(task, null)).toBeGreaterThan(500);

  await addEmptyGroups(1, 1);
  const locker = await openSession(database);
  await locker.query('begin; select from trunkline.message_groups for update');
  const { state } = await run(task, later((await run(task)).state));
  await locker.query('rollback');

  expect(await pagesOfTask(task, later(state))).toBeLessThan(100);
  const { rows } = await pool.query(
    'select group_id, is_confirmed_empty from trunkline.message_groups',
  );
  expect(rows).toEqual([{ group_id: '1', is_confirmed_empty: true }]);
  await reader.query('commit');
});

describe('A task with many dead rows', () => {
  beforeAll(async () => {
    await consume(await createQueue(pool), 25_000);
  });

  it.each([
    { when: 'they keep piling up', share: 0, minutes: 60, resumes: true },
    { when: 'their estimate has fallen a little', share: 1.2, minutes: 1, resumes: true },
    { when: 'most have been vacuumed', share: 3, minutes: 1, resumes: false },
    { when: 'traffic has become light', share: 0.9, minutes: 11, resumes: false },
  ])('resumes ($resumes) when $when', async ({ share, minutes, resumes }) => {
    const { rows } = await pool.query(
      `select trunkline._resumable_state(
        jsonb_build_object(
          'dead_rows', round(trunkline._many_dead_rows() * $1::numeric),
          'counted_at', now() - make_interval(mins => $2),
          'place', 1
        ),
        now()
      ) ? 'place' as resumes`,
      [share, minutes],
    );
    expect(rows).toEqual([{ resumes }]);
  });
});
