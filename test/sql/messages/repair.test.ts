import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openSession, openSessionAs } from '../../support/sessions.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
  send,
} from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;
const fifo = { FifoQueue: true, ContentBasedDeduplication: true };

async function repair(
  action: 'redrive' | 'discard',
  queue: string,
  ids: unknown,
  { to, session = pool }: { to?: string; session?: Connection } = {},
): Promise<string[]> {
  const given = { queue_name: queue, message_ids: ids, destination_queue_name: to };
  const rows = await call<{ outcome: string }>(session, `${action}_messages`, given);
  return rows.map(({ outcome }) => outcome);
}

/** Each body is `group:text`, or just the group. */
async function sendAll(queue: string, bodies: string[]): Promise<string[]> {
  const { rows } = await pool.query(
    'select message_id from trunkline.send_message_batch($1, $2::text[], message_group_ids => $3)',
    [queue, bodies, bodies.map((body) => body.split(':')[0])],
  );
  return rows.map((row) => row.message_id);
}

async function failIn(dead: string, attributes: object, bodies: string[]) {
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
  const RedrivePolicy = { deadLetterTargetArn, maxReceiveCount: 1 };
  const source = await createQueue(pool, { ...attributes, RedrivePolicy });
  const ids = await sendAll(source, bodies);
  await receive(pool, source, { max_number_of_messages: 10, visibility_timeout: 0 });
  await receive(pool, source);
  return { source, ids };
}

async function receiveAll(queue: string): Promise<string[]> {
  return (await receive(pool, queue, { max_number_of_messages: 1000 })).map(({ body }) => body);
}

async function countOf(queue: string): Promise<number> {
  const { rows } = await pool.query(
    'select visible + in_flight + delayed as count from trunkline.queue_backlog where queue_name = $1',
    [queue],
  );
  return Number(rows[0].count);
}

describe.each([
  { kind: 'standard', attributes: {} },
  { kind: 'FIFO', attributes: fifo },
])('In a $kind queue', ({ attributes }) => {
  it('redrives each message to its own source and reports the rest', async () => {
    const dead = await createQueue(pool, attributes);
    const held = await failIn(dead, attributes, ['held']);
    await receiveOne(pool, dead);
    const one = await failIn(dead, attributes, ['one']);
    const two = await failIn(dead, attributes, ['two']);
    const orphan = await failIn(dead, attributes, ['orphan']);
    await call(pool, 'delete_queue', { queue_name: orphan.source });
    const direct = await sendAll(dead, ['direct']);
    const ids = [two.ids, randomUUID(), held.ids, orphan.ids, direct, one.ids, two.ids].flat();
    expect((await repair('redrive', dead, ids)).join(' ')).toBe(
      'redriven not_found in_flight no_source no_source redriven',
    );
    expect(await receiveOne(pool, one.source)).toMatchObject({ body: 'one', receive_count: 1 });
    expect(await repair('redrive', dead, direct, { to: two.source })).toEqual(['redriven']);
    expect((await receiveAll(two.source)).sort()).toEqual(['direct', 'two']);
    expect(await Promise.all([dead, one.source, two.source].map(countOf))).toEqual([2, 1, 2]);
  });

  it('cancels a delayed message only if the transaction commits', async () => {
    const queue = await createQueue(pool, { ...attributes, DelaySeconds: 900 });
    const ids = await sendAll(queue, ['reminder']);
    const session = await openSession(database);
    for (const end of ['rollback', 'commit']) {
      await session.query('begin');
      expect(await repair('discard', queue, ids, { session })).toEqual(['discarded']);
      expect(await repair('discard', queue, ids)).toEqual(['locked']);
      await session.query(end);
      expect(await countOf(queue)).toBe(end === 'commit' ? 0 : 1);
    }
  });

  it('holds up neither consumers nor senders from an open transaction', async () => {
    const queue = await createQueue(pool, attributes);
    const ids = await sendAll(queue, ['a']);
    const { receipt_handle } = await receiveOne(pool, queue);
    ids.push(...(await sendAll(queue, ['b'])));
    const [session, other] = [await openSession(database), await openSession(database)];
    await session.query('begin');
    expect(await repair('discard', queue, ids, { session })).toEqual(['in_flight', 'discarded']);
    await other.query(`set lock_timeout = '2s'`);
    await deleteMessage(other, queue, receipt_handle);
    await send(other, queue, 'later', { message_group_id: 'b' });
    await session.query('commit');
    expect(await receiveAll(queue)).toEqual(['later']);
  });
});

it('redrives FIFO groups in order, however many there are and however the IDs are sorted', async () => {
  const [queue, to] = [await createQueue(pool, fifo), await createQueue(pool, fifo)];
  const groups = Array.from({ length: 200 }, (_, index) => `g${index}`);
  const bodies = [1, 2, 3].flatMap((step) => groups.map((group) => `${group}:${step}`));
  const ids = await sendAll(queue, bodies);
  expect(await repair('redrive', queue, ids.reverse(), { to })).toEqual(ids.map(() => 'redriven'));
  const byGroup = (list: string[]) =>
    groups.map((group) => list.filter((body) => body.startsWith(`${group}:`)));
  expect(byGroup(await receiveAll(to))).toEqual(byGroup(bodies));
});

it('keeps a FIFO group behind a selected message in flight, across batches', async () => {
  const [queue, to] = [await createQueue(pool, fifo), await createQueue(pool, fifo)];
  const behind = Array.from({ length: 300 }, (_, index) => `a:${index}`);
  const ids = await sendAll(queue, ['a', ...behind, 'b']);
  await receiveOne(pool, queue);
  expect(await repair('redrive', queue, ids, { to })).toEqual([
    'in_flight',
    ...behind.map(() => 'blocked'),
    'redriven',
  ]);
  expect(await receiveAll(to)).toEqual(['b']);
});

it('accepts arrays of uuid and of text', async () => {
  const queue = await createQueue(pool);
  const [a, b, c] = await sendAll(queue, ['a', 'b', 'c']);
  for (const ids of [`array['${a?.toUpperCase()}']`, `array['${b}']::uuid[]`, `'{${c}}'`, `'{}'`]) {
    await pool.query(`select trunkline.discard_messages('${queue}', ${ids})`);
  }
  expect(await countOf(queue)).toBe(0);
});

it('rejects bad input and changes nothing', async () => {
  const queue = await createQueue(pool);
  const ids = await sendAll(queue, ['a']);
  for (const action of ['redrive', 'discard'] as const) {
    await expect(repair(action, 'nowhere', ids)).rejects.toMatchObject({ code: 'TQ001' });
    await expect(repair(action, queue, null)).rejects.toMatchObject({ code: 'TQ013' });
    await expect(repair(action, queue, [...ids, 'x'])).rejects.toThrow('Value x for');
    await expect(repair(action, queue, [...ids, null])).rejects.toMatchObject({ code: 'TQ012' });
  }
  await expect(repair('redrive', queue, ids, { to: 'nowhere' })).rejects.toThrow('does not exist');
  for (const to of [queue, await createQueue(pool, fifo)]) {
    await expect(repair('redrive', queue, ids, { to })).rejects.toThrow('of the same type');
  }
  expect(await countOf(queue)).toBe(1);
});

it('requires receive on the queue, and send on every destination', async () => {
  const dead = await createQueue(pool);
  const { source, ids } = await failIn(dead, {}, ['a']);
  const role = await temporaryRole(pool);
  const grant = (queue: string, privilege: string) =>
    pool.query('select trunkline.grant_queues($1, $2, $3)', [role, queue, [privilege]]);
  await grant('another', 'receive');
  await grant(dead, 'peek');
  const session = await openSessionAs(database, role);
  await expect(repair('discard', dead, ids, { session })).rejects.toThrow('may not receive');
  await expect(repair('redrive', dead, ids, { session })).rejects.toThrow('may not receive');
  await grant(dead, 'receive');
  await grant(source, 'send_indirect');
  for (const options of [{ session }, { session, to: source }]) {
    await expect(repair('redrive', dead, ids, options)).rejects.toThrow('may not send');
  }
  await grant(source, 'send');
  expect(await repair('redrive', dead, ids, { session })).toEqual(['redriven']);
});
