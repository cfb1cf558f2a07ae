import { beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { expectLinear, nodesOf, planOf } from './join-plans.ts';

/** docs/internals/joins.md explains the four parts. The tests of each part fail without it. */

const database = useDatabase();
const { pool } = database;

const count = 600;
const views = ['queue_messages', 'archived_messages'];
const matches = `queue_name = 'exports' and message.message_id = job.message_id`;

beforeAll(async () => {
  // Only interleaved queues tempt the planner into a bitmap scan. The settings and the grants get no statistics, because
  // they are too small for autovacuum. Neither does the burst of pending jobs.
  await pool.query(`
    select trunkline.create_queue(name), trunkline.set_archive_retention(name, 3600)
    from unnest('{exports,large,other}'::text[]) as name;
    insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
    select queue.id, number, now(), now(), gen_random_uuid(), 'sender', 'x'
    from generate_series(-400000, -1) as number
    join trunkline.queues as queue on queue.name = case when number % 4 = 0 then 'other' else 'large' end
    order by number;

    create table jobs (id bigint primary key, message_id uuid, status text) with (autovacuum_enabled = off);
    create index on jobs (status);
    insert into jobs select -id, gen_random_uuid(), 'done' from generate_series(1, ${15 * count}) as id;
    analyze jobs;
    insert into jobs
    select id, trunkline.send('exports', json_build_object('job', id, 'type', 'csv')), 'pending'
    from generate_series(1, ${count}) as id;

    insert into trunkline.archive_entries
      (archive_id, id, archived_at, sent_at, receive_count, message_id, outcome, sender_id, body)
    select queue.archive_id, message.id, now(), now(), 0, message_id, 'deleted', sender_id, body
    from trunkline.messages as message
    join trunkline.queues as queue on queue.id = message.queue_id
    order by message.id;
    analyze trunkline.messages, trunkline.archive_entries, trunkline.queues`);
}, 120_000);

const joinWith = (messages: string, condition = 'true'): string =>
  `select job.id from jobs as job join ${messages} as message on ${matches} where status = 'pending' and ${condition}`;

it('part 1 keeps a join with the visible messages linear beside large queues', () =>
  expectLinear(pool, joinWith('trunkline.queue_messages', `state = 'visible'`), count));

it('part 2 keeps a join with the retrying messages linear', async () => {
  const session = await openSession(database);
  await session.query(`begin;
    select trunkline.fail_message('exports', receipt_handle, 'Refused', retry_in_seconds => 600)
    from trunkline.receive_message('exports', ${count})`);
  await expectLinear(session, joinWith('trunkline.queue_messages', 'retry_at is not null'), count);
  await session.query('rollback');
});

describe.each(views)('In %s,', (name) => {
  const view = `trunkline.${name}`;

  it('part 1 keeps the estimated cost of a queue low beside large queues', async () => {
    const plan = await planOf(pool, `select sent_at from ${view} where queue_name = 'exports'`);
    expect(plan['Total Cost']).toBeLessThan(100);
  });

  it('each message passes through a single join', async () => {
    const plan = await planOf(pool, `select sent_at from ${view} where queue_name = 'exports'`);
    const joins = nodesOf(plan).filter(
      (node) => node['Node Type'] === 'Nested Loop' && node['Actual Rows'] === count,
    );
    expect(joins).toHaveLength(1);
  });

  it('part 2 keeps a plain join linear', () => expectLinear(pool, joinWith(view), count));

  it('part 2 promises enough rows that a few jobs are hashed, and not a large queue', async () => {
    const plan = await planOf(
      pool,
      `select body from (select * from jobs limit 20) as job
      left join ${view} as message on queue_name = 'large' and message.message_id = job.message_id`,
    );
    expect(plan['Temp Written Blocks']).toBe(0);
  });

  it('part 3 keeps a join with filtered messages linear', () =>
    expectLinear(
      pool,
      joinWith(view, `body like '{%' and body_json ->> 'type' = 'csv' and receive_count = 0`),
      count,
    ));

  it('part 3 keeps a search for rows without a message linear', () =>
    expectLinear(
      pool,
      `select from jobs as job
      where status = 'pending' and not exists (select from ${view} as message where ${matches})`,
      count,
    ));

  it.each([
    ['message_id', 'job.message_id'],
    [`(body_json ->> 'job')::bigint`, 'job.id'],
  ])('parts 2 and 3 cost so little that a join with groups by %s is linear', (key, column) =>
    expectLinear(
      pool,
      `select job.id, messages from jobs as job
      left join (select ${key} as key, count(*) as messages from ${view} where queue_name = 'exports' group by 1) as grouped
        on key = ${column}
      where status = 'pending'`,
      count,
    ),
  );

  it('part 3 lets cheap conditions run before a body is parsed', async () => {
    const session = await openSession(database);
    await session.query(`begin; set local track_functions = 'pl';
      select from ${view}
      where queue_name = 'exports' and body_json is not null and (body like '%: 598,%' or body like '%: 599,%')`);
    const { rows } = await session.query(
      `select calls::integer from pg_stat_xact_user_functions where funcname = '_body_json'`,
    );
    await session.query('rollback');
    expect(rows).toEqual([{ calls: 2 }]);
  });
});

describe('With 2,000 queues,', () => {
  beforeAll(async () => {
    await pool.query(`
      select trunkline.create_queue(name), trunkline.set_archive_retention(name, 3600)
      from generate_series(1, 2000) as number, concat('idle-', number) as name;
      analyze trunkline.queues`);
  }, 120_000);

  it.each(views)('part 4 keeps %s below the default of jit_above_cost', async (name) => {
    const { rows } = await pool.query(`explain (format json) table trunkline.${name}`);
    expect(rows[0]['QUERY PLAN'][0].Plan['Total Cost']).toBeLessThan(100_000);
  });
});
