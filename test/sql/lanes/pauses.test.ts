import { describe, expect, it } from 'vitest';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import { rowsWith } from '../../support/stored-text.ts';
import { PausableQueue } from './pausable-queue.ts';

const database = useDatabase();
const { pool } = database;

const inMinutes = (minutes: number): Date => new Date(Date.now() + minutes * 60_000);
const reap = (now: Date) => pool.query('select trunkline._reap_group_pauses(100, $1)', [now]);

async function problemsOf(queue: PausableQueue, minutes: number): Promise<string[]> {
  const { rows } = await pool.query(
    'select problem, severity from trunkline._report_verdict($1, false, false, null, $2)',
    [await queue.id(), inMinutes(minutes)],
  );
  return rows.map(({ problem, severity }) => `${problem} ${severity}`);
}

describe.each(['standard', 'fifo'] as const)('A paused group of a %s queue', (type) => {
  const create = (attributes?: object) => PausableQueue.of(pool, type, attributes);

  it('waits with its later messages, and keeps its order and attempts', async () => {
    const queue = await create();
    await queue.send('first', { group: 'a' });
    await queue.send('other', { group: 'b' });
    expect(await queue.pause('a')).toBeNull();
    await queue.send('second', { group: 'a' });
    await queue.maintain();
    expect(await queue.drain()).toEqual(['other']);
    expect(await queue.isDue()).toBe(false);
    expect([await queue.resume('a'), await queue.resume('a')]).toEqual([true, false]);
    expect(await queue.isDue()).toBe(true);
    const { rows } = await pool.query(
      'select body, receive_count::integer as count from trunkline.receive_message($1, 1)',
      [queue.name],
    );
    expect(rows).toEqual([{ body: 'first', count: 1 }]);
  });

  it.each([
    [10, ['paused notice']],
    [40, []],
  ])(
    'is noticed if it is paused again and again, with gaps of %i seconds',
    async (gap, expected) => {
      const queue = await create();
      for (let seconds = 0; seconds <= 360; seconds += 50 + gap) {
        await pool.query(`select trunkline._pause_group($1, 'a', 50, 'test', $2)`, [
          await queue.id(),
          inMinutes(seconds / 60),
        ]);
      }
      expect(await problemsOf(queue, 6.5)).toEqual(expected);
    },
  );

  it('is listed with its longest pause, even after a purge', async () => {
    const queue = await create();
    const endsAt = await queue.pause('a', 3_600);
    expect(await queue.pause('a', 0.5)).toEqual(endsAt);
    await queue.pause('b', 0);
    await pool.query('select trunkline.purge_queue($1)', [queue.name]);
    await queue.send('held', { group: 'a' });
    expect(await queue.bodies()).toEqual([]);
    const { rows } = await pool.query(
      'select message_group_id, paused_until from trunkline.paused_groups where queue_name = $1',
      [queue.name],
    );
    expect(rows).toEqual([{ message_group_id: 'a', paused_until: endsAt }]);
  });

  it.each(['read committed', 'repeatable read'] as const)(
    'needs no open send or receive under %s to end',
    async (level) => {
      const queue = await create();
      const [open, operator] = [await openParty(database), await openParty(database)];
      await queue.send('running', { group: 'a' });
      await open.begin(level);
      expect(await queue.bodies(1, 600, open.client)).toEqual(['running']);
      await queue.send('later', { group: 'a', on: open.client });
      await operator.client.query(`set lock_timeout = '1s'`);
      await queue.pause('a', null, operator.client);
      await queue.resume('a', operator.client);
      await queue.pause('a', null, operator.client);
      await open.rollback();
      expect(await queue.bodies()).toEqual([]);
    },
  );

  it('keeps the queue from being quiet only near the end of its pause', async () => {
    const queue = await create();
    const quietForMs = async (): Promise<number | undefined> =>
      (
        await pool.query('select * from trunkline._check_idle_queues($1, true)', [
          JSON.stringify([queue.name]),
        ])
      ).rows[0]?.quiet_for_ms;
    await queue.send('held', { group: 'a' });
    await queue.pause('a', 60);
    expect(await quietForMs()).toBe(10_000);
    await queue.resume('a');
    expect(await quietForMs()).toBeUndefined();
    await queue.pause('a', 9);
    expect(await quietForMs()).toBe(0);
  });

  it('is a notice that makes the queue neither late nor blind to expiry and other groups', async () => {
    const queue = await create({ MessageRetentionPeriod: 3_600 });
    await queue.send('held', { group: 'a' });
    await queue.pause('a');
    expect(await problemsOf(queue, 4)).toEqual([]);
    expect(await problemsOf(queue, 30)).toEqual(['paused notice']);
    expect(await problemsOf(queue, 58)).toEqual(['paused notice', 'expiring problem']);
    const { rows } = await pool.query(
      'select visible::integer, oldest_visible_age, oldest_message_age from trunkline.queue_backlog where queue_name = $1',
      [queue.name],
    );
    expect(rows).toEqual([{ visible: 1, oldest_visible_age: null, oldest_message_age: null }]);
    await queue.send('late', { group: 'b' });
    expect(await problemsOf(queue, 30)).toEqual(['unattended problem', 'paused notice']);
  });
});

it('does not make a FIFO queue due with a message that was sent while its group was emptied', async () => {
  const queue = await PausableQueue.of(pool, 'fifo');
  const sender = await openParty(database);
  await queue.send('first', { group: 'a' });
  await sender.begin();
  await queue.send('second', { group: 'a', on: sender.client });
  await queue.delete(await queue.receive());
  await sender.commit();
  await queue.pause('a');
  expect([await queue.isDue(), await queue.bodies()]).toEqual([false, []]);
  await queue.resume('a');
  expect([await queue.isDue(), await queue.bodies()]).toEqual([true, ['second']]);
});

it('repeats a FIFO receive of a paused group only while its messages are in flight', async () => {
  const queue = await PausableQueue.of(pool, 'fifo');
  const attempt = async (timeout: number): Promise<string[]> => {
    const { rows } = await pool.query(
      `select body from trunkline.receive_message($1, 1, $2::integer, receive_request_attempt_id => 'x')`,
      [queue.name, timeout],
    );
    return rows.map(({ body }) => body);
  };
  await queue.send('first', { group: 'a' });
  await queue.send('second', { group: 'a' });
  expect(await attempt(600)).toEqual(['first']);
  await queue.pause('a');
  expect(await attempt(0)).toEqual(['first']);
  expect(await attempt(0)).toEqual([]);
  await queue.resume('a');
  expect(await queue.drain(1)).toEqual(['first', 'second']);
});

it('lets the low-water mark of a FIFO queue pass a paused group', async () => {
  const queue = await PausableQueue.of(pool, 'fifo');
  const id = await queue.id();
  await queue.fill(3, `'a'`);
  await queue.pause('a');
  const examined = await pool.query('select trunkline._queues_to_examine() as id');
  expect(examined.rows).toContainEqual({ id });
  const now = inMinutes(1);
  await pool.query('select trunkline._skip_groups($1, 100, $2)', [id, now]);
  const { rows } = await pool.query(`select trunkline._oldest_ready_group($1, '-infinity') as at`, [
    id,
  ]);
  expect(rows).toEqual([{ at: now }]);
});

it('holds back priorities, and works beside a limit per group', async () => {
  const queue = await PausableQueue.of(pool, 'standard');
  await queue.setLimit(1);
  await queue.fill(3, `'a'`, { priority: 2 });
  await queue.fill(2, `'b'`);
  await queue.pause('a');
  await queue.maintain();
  expect((await queue.receive()).map((each) => each.message_group_id)).toEqual(['b']);
  await queue.resume('a');
  expect((await queue.receive()).map((each) => each.message_group_id)).toEqual(['a']);
});

it('clears the flag after the last pause, unless another is about to commit', async () => {
  const queue = await PausableQueue.of(pool, 'standard');
  const flag = async (): Promise<boolean | null> =>
    (
      await pool.query('select has_group_pauses from trunkline.queues where name = $1', [
        queue.name,
      ])
    ).rows[0].has_group_pauses;
  const [operator, maintenance] = [await openParty(database), await openParty(database)];
  await queue.pause('a', 1);
  await operator.begin();
  await queue.pause('b', 600, operator.client);
  await reap(inMinutes(6));
  await operator.commit();
  await reap(inMinutes(6));
  expect(await flag()).toBe(true);

  await maintenance.begin();
  await maintenance.client.query('select trunkline._reap_group_pauses(100, $1)', [inMinutes(16)]);
  const pausing = queue.pause('c', null, operator.client);
  await operator.untilBlocked();
  await maintenance.commit();
  await pausing;
  expect(await flag()).toBe(true);

  await queue.resume('c');
  await reap(new Date());
  expect(await flag()).toBeNull();
});

it('keeps the ID of a skipped group only while the group is paused', async () => {
  const [queue, group] = [await PausableQueue.of(pool, 'standard'), 'ada-lovelace'];
  const isListed = async (): Promise<boolean> =>
    (await rowsWith(pool, group)).some((row) => row.startsWith('passed_groups '));
  await queue.fill(200, `'${group}'`);
  await queue.pause(group);
  await queue.maintain();
  await reap(new Date());
  expect(await isListed()).toBe(true);

  await queue.resume(group);
  await reap(new Date());
  expect(await isListed()).toBe(false);
  await queue.pause('other');
  expect(await queue.drain()).toHaveLength(200);
});

it('puts an idle queue into use when a paused backlog has come due', async () => {
  const queue = await PausableQueue.of(pool, 'standard');
  const id = await queue.id();
  await queue.pause('a');
  await queue.fill(200, `'a'`, { delay: 600 });
  await foldCountDeltas(pool, id);
  const isExamined = async (): Promise<boolean> =>
    (
      await pool.query('select from trunkline._queues_to_examine($2) as id where id = $1', [
        id,
        inMinutes(30),
      ])
    ).rowCount === 1;
  expect(await isExamined()).toBe(false);
  await reap(inMinutes(30));
  expect(await isExamined()).toBe(true);
});

it('refuses to move a queue with a long pause, or to pause a group during a move', async () => {
  const queue = await PausableQueue.of(pool, 'standard');
  const move = async () =>
    pool.query(`select trunkline._queue_to_move($1, 'other')`, [await queue.id()]);
  await queue.pause('a');
  await expect(move()).rejects.toThrow('has paused message groups');
  await queue.resume('a');
  await move();
  await expect(queue.pause('a')).rejects.toThrow('is moving to the database other');
});
