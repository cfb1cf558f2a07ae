import { describe, expect, it } from 'vitest';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { TenantQueue } from './tenant-queue.ts';

const database = useDatabase();
const { pool } = database;

async function begin(isolation = 'read committed') {
  const session = await openSession(database);
  await session.query(`begin isolation level ${isolation}; select from trunkline.queues`);
  return session;
}

async function withBacklog(limit: number, messages: number) {
  const queue = await TenantQueue.create(pool, limit);
  await queue.fill(messages, `'a'`);
  return queue;
}

describe.each([false, true])('With maintenance %s', (isMaintained) => {
  it('holds a group to its limit, urgent messages too, and lets others pass', async () => {
    const queue = await withBacklog(2, 100);
    await queue.fill(3, `'b'`);
    await queue.fill(4, 'null');
    if (isMaintained) {
      await queue.maintain();
    }
    const received = await queue.receive(100);
    const groups = received.map((message) => message.message_group_id);
    expect(groups.toSorted()).toEqual(['a', 'a', 'b', 'b', null, null, null, null]);

    await queue.send('urgent', { group: 'a', priority: 2 });
    expect(await queue.isDue()).toBe(false);
    expect(await queue.bodies()).toEqual([]);
    await queue.delete(received.filter((message) => message.message_group_id === 'a'));
    expect(await queue.isDue()).toBe(true);
    expect(await queue.bodies()).toEqual(['urgent', '2']);
  });

  it('strands nothing when the limit is set, changed and removed', async () => {
    const queue = await TenantQueue.create(pool, null);
    const bodies = [];
    for (const limit of [1, 3, null, 2, null, 5]) {
      await queue.fill(30, `'a'`);
      await queue.fill(30, `'b'`, { priority: 1 });
      await queue.setLimit(limit);
      if (isMaintained) {
        await queue.maintain();
      }
      const received = await queue.receive(20);
      expect(received).toHaveLength(limit === null ? 20 : 2 * limit);
      await queue.delete(received);
      bodies.push(...received);
    }
    expect(bodies.length + (await queue.drain()).length).toBe(360);
  });
});

it.each([
  'change_message_visibility($1, $2, 0)',
  `fail_message($1, $2, 'error', 600)`,
  'release_message($1, $2, 600)',
])('frees a slot with %s', async (call) => {
  const queue = await withBacklog(1, 2);
  const [held] = await queue.receive();
  await pool.query(`select trunkline.${call}`, [queue.name, held?.receipt_handle]);
  expect(await queue.bodies()).toEqual(['1']);
});

it('frees a slot when the timeout ends, and then refuses to extend it', async () => {
  const queue = await withBacklog(1, 3);
  const lapsed = await queue.receive(10, 0);
  expect(lapsed).toHaveLength(1);
  expect(await queue.bodies()).toEqual(['1']);
  await expect(
    pool.query('select trunkline.change_message_visibility($1, $2, 60)', [
      queue.name,
      lapsed[0]?.receipt_handle,
    ]),
  ).rejects.toThrow(/expired/);
});

it('keeps the slot of a message whose timeout an open transaction has extended', async () => {
  const queue = await withBacklog(1, 2);
  const [held] = await queue.receive();
  const session = await begin();
  await session.query('select trunkline.change_message_visibility($1, $2, 7200)', [
    queue.name,
    held?.receipt_handle,
  ]);
  const receiveLater = () =>
    pool.query(
      `select from trunkline._receive_messages(trunkline._find_queue($1, 'any'), 1, 30, 1000, now() + '1 hour')`,
      [queue.name],
    );
  expect((await receiveLater()).rowCount).toBe(0);
  await session.query('rollback');
  expect((await receiveLater()).rowCount).toBe(1);
});

describe.each(['new', 'used'])('With %s slots', (state) => {
  async function create(limit: number, messages: number) {
    const queue = await withBacklog(limit, state === 'used' ? limit : 0);
    await queue.drain(limit);
    await queue.fill(messages, `'a'`);
    return queue;
  }

  it('counts open transactions, and leaves no lock with one that it refuses', async () => {
    const queue = await create(2, 3);
    const [first, second, refused] = [await begin(), await begin(), await begin()];
    const held = await queue.receive(1, 600, first);
    expect(await queue.bodies(10, 600, second)).toEqual(['1']);
    expect(await queue.bodies(10, 600, refused)).toEqual([]);
    await queue.delete(held, first);
    await first.query('commit');
    expect(await queue.bodies()).toEqual(['2']);
    await second.query('rollback');
    expect(await queue.bodies()).toEqual(['1']);
  });

  it('counts a transaction with more slots than advisory locks', async () => {
    const queue = await create(50, 60);
    await queue.send('other', { group: 'b' });
    const session = await begin();
    expect(await queue.bodies(45, 600, session)).toHaveLength(45);
    const { rowCount } = await session.query(
      `select from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'`,
    );
    expect(rowCount).toBe(32);
    await queue.send('urgent', { group: 'a', priority: 2 });
    expect(await queue.bodies()).toEqual(['urgent', '45', '46', '47', '48', 'other']);
  });

  it('fails a snapshot that does not show a slot', async () => {
    const queue = await create(1, 1);
    await queue.send('delayed', { group: 'a', delay: 600 });
    const session = await begin('repeatable read');
    await queue.send('urgent', { group: 'a', priority: 2 });
    expect(await queue.bodies()).toEqual(['urgent']);
    await expect(queue.receive(1, 600, session)).rejects.toMatchObject({ code: '40001' });
  });
});

it('fails a snapshot that does not show the limit', async () => {
  const queue = await TenantQueue.create(pool, null);
  await queue.fill(5, `'a'`);
  const session = await begin('repeatable read');
  await queue.setLimit(1);
  await expect(queue.receive(5, 600, session)).rejects.toMatchObject({ code: '40001' });
});

it('combines with the limits of the queue', async () => {
  const queue = await TenantQueue.create(pool, 2);
  await pool.query('select trunkline.set_queue_limits($1, max_in_flight => 3)', [queue.name]);
  await queue.fill(20, 'number / 10');
  expect(await queue.bodies()).toEqual(['0', '1', '10']);
  await pool.query('select trunkline.set_queue_limits($1, max_in_flight => null)', [queue.name]);
  expect(await queue.bodies()).toEqual(['11']);
});

it('says which groups are held', async () => {
  const queue = await withBacklog(1, 3);
  const report = async () => ({
    queue: (
      await pool.query(
        'select max_in_flight_per_group, limited_by from trunkline.queue_backlog where queue_name = $1',
        [queue.name],
      )
    ).rows[0],
    groups: (
      await pool.query('select limited_by from trunkline.group_backlog($1)', [queue.name])
    ).rows.map((row) => row.limited_by),
  });
  expect(await report()).toEqual({
    queue: { max_in_flight_per_group: 1, limited_by: null },
    groups: [null],
  });
  await queue.receive();
  await queue.send('free', { group: 'b' });
  expect(await report()).toEqual({
    queue: { max_in_flight_per_group: 1, limited_by: 'max_in_flight_per_group' },
    groups: ['max_in_flight_per_group', null],
  });
});

it('fills its batch after it has passed locked messages and lost a slot', async () => {
  const queue = await withBacklog(38, 40);
  await queue.fill(10, `'b'`);
  // Only the first 32 of these slots can be seen before the commit.
  const session = await begin();
  await queue.receive(35, 600, session);
  const bodies = await queue.bodies(10);
  await session.query('rollback');
  expect(bodies.sort()).toEqual(['0', '1', '2', '3', '35', '36', '37', '4', '5', '6']);
});

it('names a small full group that the sample of a large backlog misses', async () => {
  const queue = await withBacklog(1, 12_000);
  await queue.fill(25, `'small' || number % 20`);
  await queue.maintain();
  await queue.receive(100);
  const { rows } = await pool.query(
    'select message_group_id from trunkline.group_backlog($1) where limited_by is not null',
    [queue.name],
  );
  expect(rows).toHaveLength(6);
});

it('gives the oldest message a slot that the rest of its batch cannot take', async () => {
  const queue = await TenantQueue.create(pool, 2);
  await queue.fill(1, `'a'`);
  await queue.fill(3, `'a'`, { priority: 2 });
  const session = await openSession(database);
  for (let count = 0; count < 100; count += 1) {
    await session.query('begin');
    const { rows } = await session.query(
      `select from trunkline._receive_messages(
        trunkline._find_queue($1, 'any'), 10, 600, 120000, now() + '11 seconds'
      )`,
      [queue.name],
    );
    await session.query('rollback');
    expect(rows).toHaveLength(2);
  }
});

it('removes idle slots, and keeps occupied ones', async () => {
  const queue = await withBacklog(2, 5);
  await queue.delete((await queue.receive(2, 7200)).slice(1));
  await pool.query(`select trunkline._reap_group_slots(100000, 0, now() + '6 minutes')`);
  const { rows } = await pool.query('select slot from trunkline.group_slots where queue_id = $1', [
    await queue.id(),
  ]);
  expect(rows).toEqual([{ slot: 1 }, { slot: 1 }]);
  expect(await queue.bodies()).toEqual(['2']);
});

it('keeps a slot that a long transaction takes just before its removal', async () => {
  const queue = await withBacklog(1, 3);
  await queue.delete(await queue.receive());
  const [receiver, reaper] = [await begin(), await begin()];
  await queue.receive(1, 7200, receiver);
  // This copy waits for the receiver between reading the slot and locking it.
  await receiver.query('select pg_advisory_xact_lock(1)');
  await reaper.query(
    `do $$ begin
      execute replace(
        replace(pg_get_functiondef('trunkline._reap_group_slots'::regproc), 'trunkline._reap', 'pg_temp._reap'),
        'idle.held_id is not null',
        'idle.held_id is not null and pg_advisory_xact_lock_shared(1)::text is not null'
      );
    end $$`,
  );
  const reaping = reaper.query(`select pg_temp._reap_group_slots(100000, 0, now() + '6 minutes')`);
  await expect
    .poll(async () => {
      const { rowCount } = await pool.query(
        `select from pg_stat_activity where datname = current_database() and wait_event = 'advisory'`,
      );
      return rowCount;
    })
    .toBe(1);
  await receiver.query('commit');
  await reaping;
  await reaper.query('commit');
  expect(await queue.bodies()).toEqual([]);
});

it('finds a message that a step of the clock has put behind the passed groups', async () => {
  const queue = await withBacklog(1, 1);
  await queue.receive();
  await queue.fill(5, `'a'`);
  await queue.maintain();
  await queue.send('late', { group: 'b' });
  await pool.query(
    `update trunkline.messages set visible_at = visible_at - interval '1 hour' where queue_id = $1 and body = 'late'`,
    [await queue.id()],
  );
  await pool.query('select trunkline._rescan_low_water_marks()');
  expect(await queue.bodies()).toEqual([]);
  await queue.maintain();
  expect(await queue.bodies()).toEqual(['late']);
});

it('lets a burst go ahead once per interval while a round of maintenance is late', async () => {
  const [small, passed, burst] = [
    await withBacklog(1, 2),
    await withBacklog(1, 300),
    await withBacklog(1, 300),
  ];
  for (const queue of [small, passed, burst]) {
    await queue.receive();
    await foldCountDeltas(pool, await queue.id());
  }
  await passed.maintain();
  await pool.query(
    `update trunkline.queue_progress set watched_until = case when queue_id >= $1 then now() + '1 hour' end`,
    [await small.id()],
  );
  const waiting = [Number(await small.id())];
  const longAgo = new Date(Date.now() - 120_000);

  /** Runs one batch, and returns the queues in which it has passed a group. */
  async function examine(state: object) {
    const session = await begin();
    await session.query('select trunkline._examine_queues(5000, 60000, $1)', [state]);
    const { rows } = await session.query(
      `select name
      from trunkline.passed_groups as passed
      join trunkline.queues on id = queue_id
      where passed.xmin = pg_current_xact_id()::xid`,
    );
    await session.query('rollback');
    return rows.map(({ name }) => name);
  }
  expect(await examine({ waiting, listed_at: new Date() })).toEqual([small.name]);
  expect(await examine({ waiting, listed_at: longAgo })).toEqual([burst.name]);
  expect(await examine({ waiting, listed_at: longAgo, reordered_at: new Date() })).toEqual([
    small.name,
  ]);
  const { rows } = await pool.query('select trunkline._queues_with_bursts(now()) as ids');
  expect(rows[0].ids).toEqual([await burst.id()]);
});

it('refuses limits out of range, and FIFO queues', async () => {
  const queue = await TenantQueue.create(pool, 100);
  for (const limit of [0, -1, 101]) {
    await expect(queue.setLimit(limit)).rejects.toThrow(/between 1 and 100\./);
  }
  await pool.query(`select trunkline.create_queue('ordered.fifo', '{"FifoQueue": true}')`);
  const fifo = new TenantQueue(pool, 'ordered.fifo');
  await expect(fifo.setLimit(1)).rejects.toThrow(/only valid for standard queues/);
  await fifo.setLimit(null);
});
