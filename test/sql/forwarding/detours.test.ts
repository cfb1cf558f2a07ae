import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue, storedIn } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { runTasks, startTask } from '../../support/move-tasks.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import {
  createRoute,
  endDetour,
  finishMove,
  moveQueue,
  nextTransfer,
  otherDatabase,
  storeTransfer,
  transferAll,
} from '../../support/transfers.ts';
import { requireDefined } from '../../support/values.ts';

/** What is stored in the new place of a FIFO queue that moves. */

const source = useDatabase().pool;
const targetDatabase = useDatabase();
const target = targetDatabase.pool;

/** Moves a new queue, so long ago that the move may end. */
async function createMoved() {
  const from = await fifo.createFifoQueue(source);
  const to = await moveQueue(source, target, from, new Date(Date.now() - 600_000));
  const { rows } = await target.query(
    'select name, detour_id from trunkline.queues where id = $1',
    [to],
  );
  const { name, detour_id: detour } = requireDefined(rows[0]);
  return { from, to, name, detour };
}

async function send(connection: Connection, name: string, body: string, group = 'a') {
  await connection.query(
    `select trunkline.send_message(
      $1, $2::text, message_group_id => $3, message_deduplication_id => $2
    )`,
    [name, body, group],
  );
}

/** Closes the old place, and brings there what it has left. */
async function closeOldPlace(from: string): Promise<void> {
  const isOver = async () =>
    (await source.query('select trunkline._end_move($1) as is_over', [from])).rows[0].is_over;
  expect(await isOver()).toBe(false);
  await transferAll(source, target, from);
  expect(await isOver()).toBe(true);
}

async function hasDetour(queueId: string): Promise<boolean> {
  const { rows } = await target.query('select detour_id from trunkline.queues where id = $1', [
    queueId,
  ]);
  return rows[0]?.detour_id !== null;
}

it('brings messages through the old place, behind the earlier ones of their group', async () => {
  const { from, to, name, detour } = await createMoved();
  await fifo.send(source, from, 'a', '1');
  await send(target, name, '2');
  await send(target, name, '2');
  expect(await fifo.receiveBodies(target, to)).toEqual([]);
  await transferAll(target, source, detour, { from: otherDatabase });
  await transferAll(source, target, from);
  expect(await fifo.receiveBodies(target, to)).toEqual(['1', '2']);
});

it.each([
  {
    what: 'exhausted messages',
    async bring(queue: string, to: string) {
      await nameDeadLetterQueue(target, queue, to, 1);
      await fifo.receive(target, queue, { visibilityTimeoutSeconds: 0 });
      await fifo.receive(target, queue);
    },
  },
  {
    what: 'messages of a move task',
    async bring(queue: string, to: string) {
      await nameDeadLetterQueue(target, await fifo.createFifoQueue(target), queue, 1);
      await startTask(target, queue, { destination: to });
      await runTasks(target);
    },
  },
  {
    what: 'messages that somebody moves by hand',
    async bring(queue: string, to: string) {
      await target.query(
        `select trunkline._move_selected_messages(queue, destination, array(
          select id from trunkline.messages where queue_id = queue.id
        ))
        from trunkline.queues as queue, trunkline.queues as destination
        where queue.id = $1 and destination.id = $2`,
        [queue, to],
      );
    },
  },
])('gets $what', async ({ bring }) => {
  const { to, detour } = await createMoved();
  const queue = await fifo.createFifoQueue(target);
  await fifo.send(target, queue, 'a', '1');
  await bring(queue, to);
  expect(await storedIn(target, queue, to)).toEqual([]);
  expect(await storedIn(target, detour)).toMatchObject([{ body: '1' }]);
});

it('ends when the last transfer has arrived in the old place', async () => {
  const { from, to, name, detour } = await createMoved();
  await send(target, name, '1');
  await transferAll(target, source, detour, { from: otherDatabase });
  await closeOldPlace(from);
  await send(target, name, '2');

  expect(await finishMove(target, to)).toBe(true);
  await send(target, name, '3');
  await endDetour(target);
  expect(await hasDetour(to)).toBe(false);
  await send(target, name, '4');
  expect(await fifo.receiveBodies(target, to)).toEqual(['1', '2', '3', '4']);
});

it('stays while a transaction is open that has sent a message', async () => {
  const { from, to, name } = await createMoved();
  const party = await openParty(targetDatabase);
  await party.begin();
  await send(party.client, name, '1');
  await closeOldPlace(from);
  await finishMove(target, to);
  await send(target, name, '2', 'b');
  await endDetour(target);
  expect(await hasDetour(to)).toBe(true);
  expect(await fifo.receiveBodies(target, to)).toEqual(['2']);
  await party.commit();
  await endDetour(target);
  expect(await hasDetour(to)).toBe(false);
  expect(await fifo.receiveBodies(target, to)).toEqual(['1']);
});

it('fails a transaction under repeatable read that does not see its end', async () => {
  const { from, to, name } = await createMoved();
  const party = await openParty(targetDatabase);
  await party.begin('repeatable read');
  await party.client.query('select from trunkline.queues');
  await closeOldPlace(from);
  await finishMove(target, to);
  await endDetour(target);
  await expect(send(party.client, name, '1')).rejects.toMatchObject({ code: '40001' });
});

it('fails a transaction under repeatable read that still sees a forwarding queue', async () => {
  const from = await fifo.createFifoQueue(source);
  const { rows } = await source.query('select name from trunkline.queues where id = $1', [from]);
  const { name } = requireDefined(rows[0]);
  await createRoute(target, name, 'main');
  const party = await openParty(targetDatabase);
  await party.begin('repeatable read');
  await party.client.query('select from trunkline.queues');
  await moveQueue(source, target, from);
  await expect(send(party.client, name, '1')).rejects.toMatchObject({ code: '40001' });
});

it('gets what a third database forwards', async () => {
  const { from, to, detour } = await createMoved();
  const other = await fifo.createFifoQueue(source);
  await fifo.send(source, other, 'a', '1');
  await source.query(`update trunkline.queues set forwards_to = 'any' where id = $1`, [other]);
  const transfer = requireDefined(await nextTransfer(source, other));
  const { rows } = await source.query('select name from trunkline.queues where id = $1', [from]);
  const forwarded = { ...transfer, queue_name: rows[0].name };
  expect(await storeTransfer(target, forwarded, undefined, 'third')).toBe('stored');
  expect(await fifo.receiveBodies(target, to)).toEqual([]);
  expect(await nextTransfer(target, detour)).toMatchObject({ queue_name: rows[0].name });
});

it('is purged and deleted with its queue', async () => {
  const { from, to, name, detour } = await createMoved();
  await send(target, name, '1');
  await target.query('select trunkline.purge_queue($1)', [name]);
  expect(await nextTransfer(target, detour)).toBe(undefined);
  await send(target, name, '2');
  const { rows } = await target.query(
    'select id, detour_id from trunkline.queues where name = $1 and detour_id is not null',
    [name],
  );
  await transferAll(target, source, rows[0].detour_id, { from: otherDatabase });
  await transferAll(source, target, from);
  expect(rows[0].id).not.toBe(to);
  expect(await fifo.receiveBodies(target, rows[0].id)).toEqual(['2']);
  await target.query('select trunkline.delete_queue($1)', [name]);
  const left = await target.query('select from trunkline.queues where name = $1', [name]);
  expect(left.rowCount).toBe(0);
});
