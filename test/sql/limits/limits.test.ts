import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import { kinds, LimitedQueue } from './limited-queue.ts';

const database = useDatabase();
const { pool } = database;

async function openTransaction(isolation?: 'repeatable read' | 'serializable') {
  const party = await openParty(database);
  await party.begin(isolation);
  await party.client.query('select from trunkline.queues');
  return party;
}

describe.each(kinds)('A limited queue: %s', (kind) => {
  it('frees a slot on a delete, a failure, a release and the end of a timeout', async () => {
    const queue = await LimitedQueue.create(pool, { maxInFlight: 4 }, kind, 20);
    const [deleted = '', failed, released] = await queue.receive();
    expect(await queue.count()).toBe(0);
    await queue.delete([deleted]);
    expect(await queue.count({ timeout: 60 })).toBe(1);
    await pool.query(`select trunkline.fail_message($1, $2, 'no', 7200)`, [queue.name, failed]);
    await pool.query('select trunkline.release_message($1, $2, 7200)', [queue.name, released]);
    expect(await queue.count({ timeout: 60 })).toBe(2);
    expect(await queue.count({ at: 29 })).toBe(0);
    expect(await queue.count({ at: 30 })).toBe(1);
  });

  it('delivers no more than its rate in any second, however long it was idle', async () => {
    const queue = await LimitedQueue.create(pool, { maxPerSecond: 5 }, kind, 20);
    expect(await queue.count({ limit: 2, at: 0.5 })).toBe(2);
    expect(await queue.count({ at: 0.9 })).toBe(3);
    expect(await queue.count({ at: 1.59 })).toBe(0);
    expect(await queue.count({ at: 1.61 })).toBe(2);
    expect(await queue.count({ at: 20 })).toBe(5);
  });

  it('counts an open transaction, leaves the rest to others, and forgets a rollback', async () => {
    for (const limits of [{ maxInFlight: 5 }, { maxPerSecond: 5 }]) {
      const queue = await LimitedQueue.create(pool, limits, kind, 20);
      const open = await openTransaction();
      expect(await queue.count({ limit: 2, on: open.client })).toBe(2);
      expect(await queue.count()).toBe(3);
      expect(await queue.count()).toBe(0);
      await open.rollback();
      expect(await queue.count()).toBe(2);
    }
  });
});

describe('An open transaction', () => {
  it('holds only as many slots and tokens as it got messages', async () => {
    const queue = await LimitedQueue.create(pool, { maxInFlight: 3, maxPerSecond: 3 }, 'fifo', 0);
    const open = await openTransaction();
    expect(await queue.count({ on: open.client })).toBe(0);
    await queue.send(1);
    expect(await queue.count({ on: open.client })).toBe(1);
    await queue.send(5);
    expect(await queue.count()).toBe(2);
  });

  it('keeps its tokens for two periods at most', async () => {
    const queue = await LimitedQueue.create(pool, { maxPerSecond: 1 });
    const open = await openTransaction();
    expect(await queue.count({ at: 0.9, on: open.client })).toBe(1);
    expect(await queue.count({ at: 1.1 })).toBe(0);
    expect(await queue.count({ at: 3 })).toBe(1);
  });

  it('keeps the slot of a message that it has locked beyond the timeout', async () => {
    const queue = await LimitedQueue.create(pool, { maxInFlight: 1 });
    const [handle = ''] = await queue.receive();
    const open = await openTransaction();
    expect(await queue.changeVisibility(handle, 30, 29, open.client)).toBe('changed');
    expect(await queue.count({ at: 31 })).toBe(0);
    await open.rollback();
    expect(await queue.count({ at: 31 })).toBe(1);
  });

  it('does not wake long polls for a slot that it has taken', async () => {
    const queue = await LimitedQueue.create(pool, { maxInFlight: 1 });
    await queue.delete(await queue.receive());
    const open = await openTransaction();
    expect(await queue.count({ on: open.client })).toBe(1);
    expect(await queue.dueInMs(0)).toBeNull();
    await open.rollback();
    expect(await queue.dueInMs(0)).toBeLessThan(0);
  });

  it('does not delay a change of the limits', async () => {
    const queue = await LimitedQueue.create(pool, { maxInFlight: 2 });
    const open = await openTransaction();
    expect(await queue.count({ on: open.client })).toBe(2);
    await queue.setLimits({ maxInFlight: 3 });
    expect(await queue.count()).toBe(1);
  });
});

describe.each(['repeatable read', 'serializable'] as const)('Under %s', (isolation) => {
  it.each([
    [{ maxInFlight: 1 }, 0, 0],
    [{ maxInFlight: 1 }, 1, 0],
    [{ maxPerSecond: 1 }, 0, 0.6],
    [{ maxPerSecond: 1 }, 0, 1.2],
  ])('%o holds against a receive after the snapshot', async (limits, earlier, at) => {
    const queue = await LimitedQueue.create(pool, limits, 'standard', earlier);
    await queue.delete(await queue.receive({ at: -10 }));
    // The other receive takes a message that the snapshot lacks, so only the limit can conflict.
    await queue.send(1);
    const blocker = await openTransaction();
    await blocker.client.query('select from trunkline.messages for update');
    const old = await openTransaction(isolation);
    await queue.send(1);
    expect(await queue.count({ at: 0.5 })).toBe(1);
    await blocker.rollback();

    await expect(queue.receive({ at, on: old.client })).rejects.toMatchObject({ code: '40001' });
    await old.rollback();
    await old.begin(isolation);
    expect(await queue.count({ at, on: old.client })).toBe(0);
    expect(await queue.count({ at: 40, on: old.client })).toBe(1);
  });
});

it('loses only a hundredth of a high rate to the pause between bursts', async () => {
  const queue = await LimitedQueue.create(pool, { maxPerSecond: 200 }, 'standard', 500);
  expect(await queue.count({ limit: 500 })).toBe(200);
  expect(await queue.count({ limit: 500, at: 1.009 })).toBe(0);
  expect(await queue.count({ limit: 500, at: 1.011 })).toBe(200);
});

it('allows a rate below one a second', async () => {
  const queue = await LimitedQueue.create(pool, { maxPerSecond: 0.1 });
  expect(await queue.count()).toBe(1);
  expect(await queue.count({ at: 9.99 })).toBe(0);
  expect(await queue.count({ at: 10.03 })).toBe(1);
});

it('counts single receives exactly when each lane has several slots', async () => {
  const queue = await LimitedQueue.create(pool, {}, 'standard', 500);
  async function fill(at: number): Promise<string[]> {
    const handles: string[] = [];
    for (let attempt = 0; attempt < 140; attempt += 1) {
      handles.push(...(await queue.receive({ limit: 1, at })));
    }
    return handles;
  }
  await queue.receive({ limit: 3 });
  await queue.setLimits({ maxInFlight: 130 });
  const handles = await fill(0);
  expect(handles).toHaveLength(127);
  await queue.delete(handles.slice(0, 100));
  expect(await fill(1)).toHaveLength(100);
  expect(await fill(40)).toHaveLength(130);
});

it('counts messages that were in flight when the limit was set or lowered', async () => {
  const queue = await LimitedQueue.create(pool, {});
  const first = await queue.receive({ limit: 3 });
  await queue.setLimits({ maxInFlight: 8 });
  const second = await queue.receive();
  expect(second).toHaveLength(5);
  await queue.setLimits({ maxInFlight: 4 });
  await queue.delete(first);
  expect(await queue.count()).toBe(0);
  await queue.delete(second.slice(0, 3));
  expect(await queue.count()).toBe(2);
});

it('does not hide a message again after its slot has returned', async () => {
  const queue = await LimitedQueue.create(pool, { maxInFlight: 1 });
  const [handle = ''] = await queue.receive();
  expect(await queue.count({ at: 30 })).toBe(1);
  expect(await queue.changeVisibility(handle, 30, 31)).toBe('missing');
});

it('repeats a FIFO receive attempt at the limit, but only while it has its slot', async () => {
  const queue = await LimitedQueue.create(pool, { maxInFlight: 1 }, 'fifo', 5);
  const attempt = async (at: number) => {
    const { rows } = await pool.query(
      `select receipt_handle from trunkline._receive_fifo_messages(
        trunkline._find_queue($1, 'any'), '{10}', 30, 20000, 'attempt', p_now => to_timestamp($2)
      )`,
      [queue.name, queue.start + at],
    );
    return rows;
  };
  const first = await attempt(0);
  expect(first).toHaveLength(1);
  expect(await attempt(1)).toEqual(first);
  expect(await queue.count({ at: 40 })).toBe(1);
  expect(await attempt(41)).toEqual([]);
});

it('tells long polls when the limits next allow a message', async () => {
  const queue = await LimitedQueue.create(pool, { maxInFlight: 2, maxPerSecond: 0.5 });
  expect(await queue.dueInMs(0)).toBeLessThan(0);
  await queue.receive();
  expect(await queue.dueInMs(0.5)).toBe(1525);
  await queue.receive({ at: 2.03 });
  expect(await queue.dueInMs(5)).toBeNull();
  expect(await queue.dueInMs(30)).toBeLessThan(0);
});

it('announces the delete that frees a slot to the commit watcher', async () => {
  const queue = await LimitedQueue.create(pool, { maxInFlight: 1 });
  const handles = await queue.receive();
  const find = async (cursor: string | null) =>
    (
      await pool.query(`select unseen::text, queues from trunkline._find_commits($1, '{}')`, [
        cursor,
      ])
    ).rows[0];
  const { unseen } = await find(null);
  await queue.delete(handles);
  expect((await find(unseen)).queues).toMatchObject([{ name: queue.name }]);
});

it('leaves no rows behind', async () => {
  const queue = await LimitedQueue.create(pool, { maxInFlight: 5, maxPerSecond: 5 });
  const { id } = (await pool.query('select id from trunkline.queues where name = $1', [queue.name]))
    .rows[0];
  const rowsOf = async (table: string) =>
    (await pool.query(`select from trunkline.${table} where queue_id = $1`, [id])).rowCount;
  const reap = (at: number) =>
    pool.query('select trunkline._reap_spent_tokens(1000, 0, to_timestamp($1))', [
      queue.start + at,
    ]);
  await queue.receive();
  await reap(1);
  expect(await rowsOf('spent_tokens')).toBe(5);
  await reap(65);
  expect(await rowsOf('spent_tokens')).toBe(0);

  await pool.query('select trunkline.purge_queue($1)', [queue.name]);
  await pool.query('select trunkline._reap_queue_tombstones(1000) from generate_series(1, 3)');
  expect(await rowsOf('slot_lanes')).toBe(0);
  await queue.send(10);
  expect(await queue.count()).toBe(5);
});

describe('set_queue_limits', () => {
  const set = (name: string, limits: string) =>
    pool.query(`select trunkline.set_queue_limits($1${limits && `, ${limits}`})`, [name]);
  const limitsOf = async (name: string) =>
    (
      await pool.query(
        'select max_in_flight, max_per_second from trunkline.queues where name = $1',
        [name],
      )
    ).rows.flatMap(Object.values);

  it('keeps an omitted limit and removes a null one', async () => {
    const { name } = await LimitedQueue.create(pool, {}, 'standard', 0);
    await set(name, 'max_in_flight => 3');
    await set(name, 'max_per_second => 30 / 60.0');
    expect(await limitsOf(name)).toEqual([3, 0.5]);
    await set(name, 'max_in_flight => null');
    expect(await limitsOf(name)).toEqual([null, 0.5]);
  });

  it('rejects bad input and changes nothing', async () => {
    const { name } = await LimitedQueue.create(pool, { maxInFlight: 3 }, 'standard', 0);
    for (const value of ['0', '-1', '1000001', '9999999999']) {
      await expect(set(name, `${value}, 1`)).rejects.toThrow(`${value} for max_in_flight`);
    }
    for (const value of ['0', '-1', `'NaN'`, `'Infinity'`, '1e-9', '1e9']) {
      await expect(set(name, `1, ${value}`)).rejects.toMatchObject({ code: 'TQ012' });
    }
    await expect(set(name, '')).rejects.toMatchObject({ code: 'TQ013' });
    await expect(set('missing', '1')).rejects.toMatchObject({ code: 'TQ001' });
    expect(await limitsOf(name)).toEqual([3, null]);
  });
});
