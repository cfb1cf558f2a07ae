import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { releaseMessages } from '../../support/repair-calls.ts';
import { openParty } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';
import {
  createRoute,
  endDetour,
  finishMove,
  moveQueue,
  nextTransfer,
  otherDatabase,
  transferAll,
} from '../../support/transfers.ts';
import { requireDefined } from '../../support/values.ts';

const source = useDatabase().pool;
const targetDatabase = useDatabase();
const target = targetDatabase.pool;

const start = new Date();
const after = (seconds: number) => new Date(start.getTime() + seconds * 1_000);

async function endMove(queueId: string, now: Date): Promise<boolean> {
  const { rows } = await source.query('select trunkline._end_move($1, $2) as is_over', [
    queueId,
    now,
  ]);
  return rows[0].is_over;
}

/** As a server that still sends through the old place. */
async function sendThrough(queueId: string, body: string, now: Date): Promise<string> {
  const { rows } = await source.query(
    `select message_ids[1] as message_id from trunkline._send_fifo_messages(
      trunkline._require_moving_queue($1), array[gen_random_uuid()], array[$2], array[1], null, null, array['a'],
      array[$2], array['sender'], true, $3
    )`,
    [queueId, body, now],
  );
  return rows[0].message_id;
}

it('moves all attributes of a queue, and its messages but for those in flight', async () => {
  const from = await standard.createQueue(source, { visibility_timeout_seconds: 7 });
  await source.query(`update trunkline.queues set tags = '{"team": "one"}' where id = $1`, [from]);
  await standard.send(source, from, ['one', 'two'], { now: start });
  const { receiptHandle, body } = await standard.receiveOne(source, from, { now: start });
  const to = await moveQueue(source, target, from, start);
  const { rows } = await target.query(
    'select visibility_timeout_seconds, tags, moves_from from trunkline.queues where id = $1',
    [to],
  );
  expect(rows).toEqual([
    { visibility_timeout_seconds: 7, tags: { team: 'one' }, moves_from: 'main' },
  ]);

  // A receive that has looked the queue up before may still take messages.
  expect(await nextTransfer(source, from, { now: after(0.9) })).toBe(undefined);
  await transferAll(source, target, from, { now: after(1) });
  const rest = ['one', 'two'].filter((text) => text !== body);
  expect(await standard.bodiesOf(standard.receive(target, to, { now: after(2) }))).toEqual(rest);
  expect(await endMove(from, after(2))).toBe(false);
  expect(await standard.deleteMessages(source, from, [receiptHandle])).toEqual(['deleted']);
  expect(await endMove(from, after(3))).toBe(false);
  expect(await endMove(from, after(3))).toBe(true);
});

it('moves a retrying message when it is due, without using an attempt', async () => {
  const from = await standard.createQueue(source);
  await standard.send(source, from, ['one'], { now: start });
  const { receiptHandle } = await standard.receiveOne(source, from, { now: start });
  const to = await moveQueue(source, target, from, start);
  expect(await releaseMessages(source, from, [receiptHandle], 60, after(1))).toBe(1);
  expect([await endMove(from, after(2)), await endMove(from, after(3))]).toEqual([false, false]);
  expect(await nextTransfer(source, from, { now: after(60) })).toBe(undefined);
  await transferAll(source, target, from, { now: after(61) });
  expect(await standard.receiveOne(target, to, { now: after(62) })).toMatchObject({
    receiveCount: 1,
  });
  expect([await endMove(from, after(62)), await endMove(from, after(63))]).toEqual([false, true]);
});

it('keeps order and deduplication of a FIFO queue until all servers send to the new place', async () => {
  const from = await fifo.createFifoQueue(source, { delay_seconds: 10 });
  await fifo.configure(source, from, { delay_seconds: 0 });
  const send = (id: string, now: Date) => fifo.send(source, from, 'a', id, { now });
  const [deleted, inFlight] = [await send('1', start), await send('2', start)];
  const [first, second] = await fifo.receive(source, from, { now: start });
  await fifo.deleteAll(source, from, [requireDefined(first).receiptHandle], { now: start });
  const to = await moveQueue(source, target, from, start);

  expect(await sendThrough(from, '1', after(2))).toBe(deleted.messageId);
  await sendThrough(from, '3', after(2));
  await transferAll(source, target, from, { now: after(2) });
  expect(await fifo.receive(target, to, { now: after(2) })).toEqual([]);
  // The timeout is over.
  await transferAll(source, target, from, { now: after(40) });
  const received = await fifo.receive(target, to, { now: after(40) });
  expect(received).toMatchObject([
    { messageId: inFlight.messageId, body: '2', receiveCount: 2 },
    { body: '3', receiveCount: 1 },
  ]);
  expect(received[0]?.sequence).toBeGreaterThan(requireDefined(second).sequence);

  expect(await endMove(from, after(299))).toBe(false);
  await sendThrough(from, '4', after(299));
  expect(await endMove(from, after(301))).toBe(false);
  await expect(sendThrough(from, '5', after(301))).rejects.toMatchObject({ code: '55P03' });
  expect(await endMove(from, after(301))).toBe(false);
  const transfer = requireDefined(await nextTransfer(source, from, { now: after(301) }));
  expect(await endMove(from, after(301))).toBe(false);
  await nextTransfer(source, from, { now: after(301), stored: transfer });
  expect(await endMove(from, after(301))).toBe(true);
  await source.query('delete from trunkline.queue_moves where queue_id = $1', [from]);
  await expect(sendThrough(from, '5', after(301))).rejects.toMatchObject({ code: 'TQ001' });
});

it('applies the delay of a FIFO queue where the messages arrive', async () => {
  const from = await fifo.createFifoQueue(source, { delay_seconds: 10 });
  const to = await moveQueue(source, target, from, start);
  await sendThrough(from, '1', after(5));
  await transferAll(source, target, from, { now: after(6) });
  expect(await fifo.receiveBodies(target, to, { now: after(14) })).toEqual([]);
  expect(await fifo.receiveBodies(target, to, { now: after(16) })).toEqual(['1']);
});

it('begins to move to one database only', async () => {
  const from = await standard.createQueue(source);
  const moveTo = (database: string) =>
    source.query('select trunkline._queue_to_move($1, $2)', [from, database]);
  await moveTo('one');
  await moveTo('one');
  await expect(moveTo('two')).rejects.toMatchObject({
    code: 'TQ012',
    message: expect.stringContaining('is moving to the database one.'),
  });
});

it('stays a queue that moves here while somebody wants it to forward', async () => {
  const from = await standard.createQueue(source);
  const { rows } = await source.query(
    'select name, trunkline._queue_to_move(id, $2) as queue from trunkline.queues where id = $1',
    [from, otherDatabase],
  );
  const { name, queue } = requireDefined(rows[0]);
  const forward = () => createRoute(target, name, 'main');
  await forward();
  const party = await openParty(targetDatabase);
  await party.begin();
  await party.client.query(`select trunkline._take_over_queue($1, 'main')`, [queue]);
  const forwarding = Promise.allSettled([forward()]);
  await untilStatementsWait(target, '_set_route');
  await party.commit();
  await forwarding;
  const { rows: moved } = await target.query(
    'select forwards_to, moves_from from trunkline.queues where name = $1',
    [name],
  );
  expect(moved).toEqual([{ forwards_to: null, moves_from: 'main' }]);
});

it('moves a FIFO message back while its deduplication id counts', async () => {
  const from = await fifo.createFifoQueue(source);
  const sent = await fifo.send(source, from, 'a', 'one', { now: start });
  const to = await moveQueue(source, target, from, start);
  await transferAll(source, target, from, { now: after(1) });
  await finishMove(target, to);
  await endDetour(target);
  const back = await moveQueue(target, source, to, after(2));
  await transferAll(target, source, to, { now: after(3) });
  await finishMove(source, back);
  await endDetour(source);
  const again = await moveQueue(source, target, back, after(4));
  await transferAll(source, target, back, { now: after(5) });
  expect(await fifo.receive(target, again, { now: after(5) })).toMatchObject([
    { messageId: sent.messageId, body: 'one' },
  ]);
  const repeated = await fifo.send(target, again, 'a', 'one', { now: after(299) });
  expect(repeated.messageId).toBe(sent.messageId);
});

it('moves a queue back, and away again', async () => {
  const from = await standard.createQueue(source);
  const to = await moveQueue(source, target, from, start);
  await standard.send(source, from, ['one'], { now: start });
  await target.query('update trunkline.queues set moves_from = null where id = $1', [to]);
  expect(await moveQueue(target, source, to, start)).toBe(from);
  await standard.send(target, to, ['two'], { now: start });
  await transferAll(target, source, to, { now: after(1) });
  expect(await standard.bodiesOf(standard.receive(source, from, { now: after(1) }))).toEqual([
    'one',
    'two',
  ]);
  await source.query('update trunkline.queues set moves_from = null where id = $1', [from]);
  await standard.send(source, from, ['three'], { now: after(1) });
  expect(await moveQueue(source, target, from, after(1))).toBe(to);
  await transferAll(source, target, from, { now: after(2) });
  expect(await standard.bodiesOf(standard.receive(target, to, { now: after(2) }))).toEqual([
    'three',
  ]);
});
