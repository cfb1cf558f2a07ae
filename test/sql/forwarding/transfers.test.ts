import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue, totalsOf } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import { receive, send } from '../../support/sql-api-calls.ts';
import * as standard from '../../support/standard-calls.ts';
import { createPair, nextTransfer, storeTransfer, transferAll } from '../../support/transfers.ts';
import { requireDefined } from '../../support/values.ts';

const database = useDatabase();
const targetDatabase = useDatabase();
const source = database.pool;
const target = targetDatabase.pool;

/** All that a message keeps on its way. */
async function keptOf(connection: Connection, queueId: string) {
  const { rows } = await connection.query(
    `select message_id, sent_at, first_received_at, receive_count, receive_count_on_arrival, sender_id, group_id,
      deduplication_id, trace_header, dead_letter_source_arn, attributes, body
    from trunkline.messages where queue_id = $1 order by body`,
    [queueId],
  );
  return rows;
}

it.each([
  { kind: 'standard', create: (connection: Connection) => standard.createQueue(connection) },
  { kind: 'FIFO', create: (connection: Connection) => fifo.createFifoQueue(connection) },
])('transfers messages of a $kind queue with all that they have', async ({ create }) => {
  const { from, to } = await createPair(source, target, create);
  await source.query(
    `select trunkline.send_message_batch(
      name, array['first "1"\\n\\\\ 😀', 'second', 'third'],
      message_attributes => array_fill('{"key": {"DataType": "Number", "StringValue": "1.10"}}'::jsonb, array[3]),
      message_group_ids => array['a', 'b', 'a'],
      message_deduplication_ids => case when is_fifo then array['1', '2', '3'] end,
      trace_headers => array['Root=1', 'Root=2', null]
    ) from trunkline.queues where id = $1`,
    [from],
  );
  const stored = await keptOf(source, from);
  expect(stored.length).toBe(3);
  expect(await transferAll(source, target, from, { limit: 2 })).toBe(2);
  expect(await keptOf(target, to)).toEqual(stored);
  expect(await keptOf(source, from)).toEqual([]);
  expect(await totalsOf(source, from)).toEqual({ added: 3, removed: 3 });
  expect(await totalsOf(target, to)).toEqual({ added: 3, removed: 0 });
});

it('keeps the receive counts of dead letters', async () => {
  const { from, to } = await createPair(source, target, fifo.createFifoQueue);
  const origin = await fifo.createFifoQueue(source);
  await nameDeadLetterQueue(source, origin, from, 1);
  const sent = await fifo.send(source, origin, 'a', '1');
  await fifo.receive(source, origin, { visibilityTimeoutSeconds: 0 });
  expect(await fifo.receive(source, origin)).toEqual([]);
  await transferAll(source, target, from);
  expect(await fifo.receive(target, to)).toMatchObject([
    { messageId: sent.messageId, receiveCount: 2 },
  ]);
  // A dead letter claims no deduplication id, so it may come a second time.
  expect(await fifo.send(target, to, 'b', sent.messageId)).not.toMatchObject({
    messageId: sent.messageId,
  });
});

it('leaves hidden messages, and what is behind them in their group', async () => {
  const { from, to } = await createPair(source, target, fifo.createFifoQueue);
  for (const [group, body] of ['a1', 'a2', 'b1', 'b2'].map((text) => [...text, text])) {
    await fifo.send(source, from, String(group), `${group}${body}`);
  }
  const [received] = await fifo.receive(source, from, { limit: 1 });
  await transferAll(source, target, from);
  expect(await fifo.receiveBodies(target, to)).toEqual(['b1', 'b2']);
  await fifo.deleteAll(source, from, [requireDefined(received).receiptHandle]);
  await transferAll(source, target, from);
  expect(await fifo.receiveBodies(target, to)).toEqual(['a2']);
});

it('transfers what an open transaction has sent after its commit, in order', async () => {
  const { from, to } = await createPair(source, target, fifo.createFifoQueue);
  const party = await openParty(database);
  await party.begin();
  await fifo.send(party.client, from, 'late', '1');
  await fifo.send(source, from, 'other', '2');
  await transferAll(source, target, from);
  await party.commit();
  await fifo.send(source, from, 'late', '3');
  await transferAll(source, target, from);
  expect(await fifo.receiveBodies(target, to)).toEqual(['2', '1', '3']);
});

it('counts a deduplication id in both databases', async () => {
  const { from, to } = await createPair(source, target, fifo.createFifoQueue);
  const sentAt = new Date();
  const later = (seconds: number) => new Date(sentAt.getTime() + seconds * 1_000);
  const sent = await fifo.send(source, from, 'a', 'one', { now: sentAt });
  const other = await fifo.send(target, to, 'a', 'two', { now: sentAt });
  await fifo.send(source, from, 'a', 'two', { now: sentAt });
  // The other database was away for four minutes. The five minutes go on.
  await transferAll(source, target, from, { now: later(240) });
  expect(await fifo.receive(target, to, { now: later(240), limit: 10 })).toMatchObject([
    { messageId: other.messageId },
    { messageId: sent.messageId },
  ]);
  expect(await fifo.send(target, to, 'a', 'one', { now: later(299) })).toMatchObject({
    messageId: sent.messageId,
  });
  expect(await fifo.send(target, to, 'a', 'one', { now: later(301) })).not.toMatchObject({
    messageId: sent.messageId,
  });
});

it('waits for nobody for long', async () => {
  const { from, to } = await createPair(source, target, fifo.createFifoQueue);
  await fifo.send(source, from, 'a', '1');
  const transfer = requireDefined(await nextTransfer(source, from));
  const party = await openParty(targetDatabase);
  await party.begin();
  await fifo.send(party.client, to, 'a', '2');
  expect(await storeTransfer(target, transfer)).toBe('busy');
  await party.commit();
  await party.begin();
  await party.client.query('select trunkline._delete_queue($1)', [to]);
  expect(await storeTransfer(target, transfer)).toBe('busy');
  await party.commit();
  expect(await storeTransfer(target, transfer)).toBe('no_queue');
});

it('forgets what was in a purged queue', async () => {
  const { from } = await createPair(source, target, standard.createQueue);
  await standard.send(source, from, ['one', 'two']);
  await nextTransfer(source, from, { limit: 1 });
  const purged = await standard.purgeQueue(source, from);
  expect(await nextTransfer(source, purged)).toBe(undefined);
});

it('tells SQL programs where a queue lives', async () => {
  const { from } = await createPair(source, target, standard.createQueue);
  const { rows } = await source.query('select name from trunkline.queues where id = $1', [from]);
  const { name } = rows[0];
  await source.query(`select trunkline.send_message($1, 'one')`, [name]);
  await expect(source.query('select trunkline.receive_message($1)', [name])).rejects.toMatchObject({
    code: 'TQ001',
    hint: `The queue ${name} lives in the database other. Messages sent to it here are forwarded. Receive from it there, or through a server.`,
  });
});

it('stores FIFO messages behind their group while the sequence of a copy is behind', async () => {
  const { from, to } = await createPair(source, target, (connection) =>
    fifo.createFifoQueue(connection),
  );
  const { rows } = await target.query('select name from trunkline.queues where id = $1', [to]);
  const { name } = requireDefined(rows[0]);
  const inGroup = (id: string) => ({ message_group_id: 'g', message_deduplication_id: id });
  await target.query(`select setval('trunkline.messages_id_seq', 50000000)`);
  await send(target, name, 'first', inGroup('1'));
  await target.query(`select setval('trunkline.messages_id_seq', 1)`);

  await send(source, name, 'second', inGroup('2'));
  await transferAll(source, target, from);

  const messages = await receive(target, name, { max_number_of_messages: 10 });
  expect(messages.map(({ body }) => body)).toEqual(['first', 'second']);
});
