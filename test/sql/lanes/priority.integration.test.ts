import { beforeAll, describe, expect, it } from 'vitest';
import { finishReceive } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { priorityOf, TenantQueue } from './tenant-queue.ts';

const database = useDatabase();
const { pool } = database;
/** Only here does the oldest message get its turn. */
const withTurns = useDatabase();

// After a stall of ten seconds, one receive in ten would start with the oldest message.
beforeAll(() =>
  pool.query(
    'create or replace function trunkline._roll(p_count integer) returns integer return p_count - 1',
  ),
);

/** Receives at a fixed time, so that a slow machine cannot make a message overdue. */
async function receiveAfter(queue: TenantQueue, seconds: number, limit: number): Promise<string[]> {
  const { rows } = await queue.pool.query(
    `select body
    from trunkline._find_queue($1, 'any') as queue
    cross join lateral (select max(sent_at) as at from trunkline.messages where queue_id = queue.id) as latest
    cross join trunkline._receive_messages(queue, $2, 600, 120000, at + make_interval(secs => $3))`,
    [queue.name, limit, seconds],
  );
  return rows.map(({ body }) => body);
}

describe.each([null, 100])('With a limit per group of %s', (limit) => {
  async function createMixed() {
    const queue = await TenantQueue.create(pool, limit);
    for (const [index, priority] of [undefined, 1, 2, 0, 2, 1].entries()) {
      await queue.send(String(index), { group: 'a', ...(priority !== undefined && { priority }) });
    }
    return queue;
  }

  it('delivers higher levels first and each by age, also within a batch', async () => {
    const order = ['2', '4', '1', '5', '0', '3'];
    expect(await (await createMixed()).drain(1)).toEqual(order);
    expect(await (await createMixed()).drain(10)).toEqual(order);
    const maintained = await createMixed();
    await maintained.maintain();
    expect(await maintained.drain(4)).toEqual(order);
  });

  it.each(['jit', 'enable_nestloop', 'enable_tidscan'])(
    'delivers a batch in order with one update, under stale statistics and with %s off',
    async (setting) => {
      const session = await openSession(database);
      await session.query(`
        begin;
        delete from trunkline.messages;
        analyze trunkline.messages;
        create function pg_temp.announce() returns trigger language plpgsql as 'begin raise notice ''update''; return null; end';
        create trigger announce after update on trunkline.messages execute function pg_temp.announce();
        set local ${setting} = off`);
      const queue = await TenantQueue.create(session, limit);
      for (const priority of [0, 1, 2]) {
        await queue.fill(20, `'a'`, { priority });
      }
      const { rows: expected } = await session.query(
        'select message_id from trunkline.messages order by precedence desc nulls last, visible_at',
      );
      let updates = 0;
      session.on('notice', () => {
        updates += 1;
      });
      const { rows } = await session.query(
        'select message_id from trunkline.receive_message($1, 60)',
        [queue.name],
      );
      await session.query('rollback');
      expect(rows).toEqual(expected);
      expect(updates).toBe(1);
    },
  );

  it('names the dead-letter queue once, after a batch', async () => {
    const { queue, dead } = await TenantQueue.withDeadLetters(pool, limit);
    await queue.send('exhausted', { priority: 2 });
    await queue.receive(1, 0);
    await queue.send('low', { priority: 1 });
    await queue.send('high', { priority: 2 });
    const { rows } = await pool.query(
      `select body, dead_letter_queue_id
      from trunkline._receive_messages(trunkline._find_queue($1, 'any'), 10, 600, 120000)`,
      [queue.name],
    );
    expect(rows.map(Object.values)).toEqual([
      ['high', null],
      ['low', null],
      [null, await dead.id()],
    ]);
  });

  it('gives about one receive in ten to the oldest message once it has waited ten seconds', async () => {
    const queue = await TenantQueue.create(withTurns.pool, limit);
    await queue.fill(100, `'old' || number`);
    await queue.fill(500, `'new' || number`, { priority: 2 });
    // Their age must not depend on how long the sends took.
    await queue.pool.query(
      `update trunkline.messages
      set body = 'old', visible_at = (select max(sent_at) - interval '1 second' from trunkline.messages where queue_id = $1)
      where queue_id = $1 and precedence is null`,
      [await queue.id()],
    );
    const countOld = async (receives: number, seconds: number) => {
      const bodies = [];
      for (let count = 0; count < receives; count += 1) {
        bodies.push(...(await receiveAfter(queue, seconds, 1)));
      }
      return bodies.filter((body) => body === 'old').length;
    };
    expect(await countOld(80, 1)).toBe(0);
    // The bounds are missed less than once in a million runs.
    const old = await countOld(400, 11);
    expect(old).toBeGreaterThan(11);
    expect(old).toBeLessThan(75);
  });

  it.each(['message', 'slot'])(
    'passes that turn on while a transaction holds a %s',
    async (held) => {
      const queue = await TenantQueue.create(withTurns.pool, limit && 1);
      await queue.fill(limit ? 2 : 1, `'held'`, { priority: 2 });
      await queue.send('old');
      await queue.fill(150, 'null', { priority: 2 });
      const session = await openSession(withTurns);
      await session.query('begin');
      if (held === 'message') {
        await queue.receive(1, 600, session);
      } else {
        await queue.delete(await queue.receive(1, 10), session);
      }
      let isFound = false;
      for (let count = 0; count < 150 && !isFound; count += 1) {
        isFound = (await receiveAfter(queue, 11, 1)).includes('old');
      }
      await session.query('rollback');
      expect(isFound).toBe(true);
    },
  );

  it('keeps the level after a timeout, a failure, a release and a give-back', async () => {
    const queue = await TenantQueue.create(pool, limit);
    await queue.send('newsletter', { group: 'a' });
    await queue.send('reset', { group: 'a', priority: 2 });
    for (const giveUp of [
      'change_message_visibility($1, $2, 0)',
      `fail_message($1, $2, 'error', 0)`,
      'release_message($1, $2)',
      '_release_messages_for_consumer($1, array[$2], 0, true)',
      'release_message($1, $2)',
    ]) {
      const [received] = await queue.receive(1);
      expect(received?.body).toBe('reset');
      await pool.query(`select trunkline.${giveUp}`, [queue.name, received?.receipt_handle]);
      await queue.maintain();
    }
    expect(await queue.drain(1)).toEqual(['reset', 'newsletter']);
  });

  it('dead-letters an exhausted message ahead of the backlog, and redrives it with its level', async () => {
    const { queue, dead } = await TenantQueue.withDeadLetters(pool, limit);
    await queue.fill(3, `'a'`);
    await queue.send('reset', { group: 'a', priority: 1 });
    expect(await queue.bodies(1, 0)).toEqual(['reset']);
    expect(await queue.bodies(1)).toEqual(['0']);

    await pool.query(
      `select trunkline.redrive_messages($1, array(select message_id from trunkline.messages where queue_id = $2))`,
      [dead.name, await dead.id()],
    );
    expect(await queue.bodies()).toEqual(['reset', '1', '2']);
  });

  it('leaves exhausted messages to maintenance under repeatable read', async () => {
    const { queue, dead } = await TenantQueue.withDeadLetters(pool, limit);
    await queue.fill(2, `'a'`);
    await queue.send('reset', { group: 'a', priority: 1 });
    await queue.receive(1, 0);
    const session = await openSession(database);
    await session.query('begin isolation level repeatable read');
    expect(await queue.bodies(1, 600, session)).toEqual(['0']);
    await session.query('commit');
    await finishReceive(pool, await queue.id());
    expect(await dead.bodies()).toEqual(['reset']);
  });

  it('follows the attributes and the group of a replaced keyed message', async () => {
    const queue = await TenantQueue.create(pool, limit);
    const replace = (body: string, group: string, level: number) =>
      pool.query(
        `select trunkline.send_keyed_message(
          $1, 'key', $2, on_conflict => 'replace', message_group_id => $3, message_attributes => $4::jsonb
        )`,
        [queue.name, body, group, priorityOf(level, 'String')],
      );
    await queue.fill(50, `'a'`);
    await replace('first', 'a', 0);
    await queue.maintain();
    await replace('second', 'b', 2);
    expect(await queue.bodies(1)).toEqual(['second']);
  });

  it.each([true, false])('passes through a topic with raw delivery %s', async (isRaw) => {
    const queue = await TenantQueue.create(pool, limit);
    await queue.send('newsletter');
    await pool.query('select trunkline.create_topic($1)', [queue.name]);
    await pool.query('select trunkline.subscribe($1, $1, $2::jsonb)', [
      queue.name,
      { RawMessageDelivery: String(isRaw) },
    ]);
    await pool.query(`select trunkline.publish($1, 'reset', message_attributes => $2::jsonb)`, [
      queue.name,
      priorityOf(1, 'String'),
    ]);
    expect(await queue.bodies(1)).toEqual([expect.stringContaining('reset')]);
  });
});

it('puts a message that was given back behind higher levels, and ahead of its own', async () => {
  const queue = await TenantQueue.create(pool, null);
  await queue.fill(2, 'null');
  const [first] = await queue.receive(1);
  await pool.query('select trunkline._release_messages_for_consumer($1, array[$2], 0, true)', [
    queue.name,
    first?.receipt_handle,
  ]);
  await queue.send('reset', { priority: 1 });
  expect(await queue.drain(1)).toEqual(['reset', '0', '1']);
});

it('keeps the order of a FIFO queue, and returns the attribute', async () => {
  await pool.query(`select trunkline.create_queue('ordered.fifo', '{"FifoQueue": true}')`);
  await pool.query(
    `select trunkline.send_message_batch(
      'ordered.fifo', array['a', 'b'], message_attributes => array[null, $1::jsonb],
      message_group_ids => array['1', '2'], message_deduplication_ids => array['a', 'b']
    )`,
    [priorityOf(2)],
  );
  const receive = `select body, message_attributes from trunkline.receive_message('ordered.fifo')`;
  expect((await pool.query(receive)).rows).toMatchObject([{ body: 'a' }]);
  expect((await pool.query(receive)).rows).toEqual([
    { body: 'b', message_attributes: priorityOf(2) },
  ]);
});

describe('The value', () => {
  const sends = [
    `send_message($1, 'x', message_attributes => $2::jsonb)`,
    `send_message_batch($1, array['x'], message_attributes => array[$2::jsonb])`,
  ];

  it.each([
    ['2', 'Number.int'],
    ['2.0', 'Number.int'],
    ['+02', 'Number.int'],
    ['2', 'String'],
    ['2.0', 'String.level'],
  ])('%s as a %s is level 2', async (value, type) => {
    const queue = await TenantQueue.create(pool, null);
    await queue.send('lower', { priority: 1 });
    for (const send of sends) {
      await pool.query(`select trunkline.${send}`, [queue.name, priorityOf(value, type)]);
    }
    expect(await queue.bodies()).toEqual(['x', 'x', 'lower']);
  });

  it.each([
    priorityOf(3),
    priorityOf(-1),
    priorityOf(1.5),
    priorityOf(10),
    priorityOf(3, 'String'),
    priorityOf('high', 'String'),
    { 'Trunkline.Priority': { DataType: 'Binary', BinaryValue: 'Mg==' } },
  ])('%j is refused', async (attributes) => {
    const queue = await TenantQueue.create(pool, null);
    for (const send of sends) {
      await expect(
        pool.query(`select trunkline.${send}`, [queue.name, attributes]),
      ).rejects.toMatchObject({
        code: 'TQ012',
        message: expect.stringMatching(/Trunkline.Priority.*0, 1 or 2/),
      });
    }
  });
});
