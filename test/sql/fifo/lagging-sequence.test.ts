import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, deleteMessage, receive, send } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

const attributes = { FifoQueue: true, ContentBasedDeduplication: true };
const inGroup = { message_group_id: 'g' };

async function setMessageSequence(value: number) {
  await pool.query(`select setval('trunkline.messages_id_seq', $1)`, [value]);
}

async function drain(queue: string) {
  const messages = await receive(pool, queue, { max_number_of_messages: 10 });
  for (const message of messages) {
    await deleteMessage(pool, queue, message.receipt_handle);
  }
  return messages.map(({ body }) => body);
}

it.each([
  { position: "between the group's messages", value: 1_500, level: 'serializable' },
  { position: "before the group's head", value: 1, level: 'serializable' },
  { position: "before the group's head", value: 1, level: 'read committed' },
  { position: "between the group's messages", value: 1_500, level: 'read committed' },
])('delivers a $level send in order while the sequence is $position', async ({ value, level }) => {
  const queue = await createQueue(pool, attributes);
  const session = await openSession(database);
  await session.query(`set default_transaction_isolation = '${level}'`);
  await setMessageSequence(1_000);
  await send(pool, queue, 'first', inGroup);
  await setMessageSequence(2_000);
  await send(pool, queue, 'second', inGroup);
  await setMessageSequence(value);
  await send(session, queue, 'third', inGroup);
  await send(session, queue, 'fourth', inGroup);
  await setMessageSequence(value);
  await send(session, queue, 'fifth', inGroup);
  expect(await drain(queue)).toEqual(['first', 'second', 'third', 'fourth', 'fifth']);
});

it('delivers a send to an emptied group whose head is ahead of the sequence', async () => {
  const queue = await createQueue(pool, attributes);
  await setMessageSequence(10_000);
  await send(pool, queue, 'first', inGroup);
  await drain(queue);
  await setMessageSequence(5_000);
  await send(pool, queue, 'second', inGroup);
  expect(await drain(queue)).toEqual(['second']);
});

it('redrives behind the messages of the destination', async () => {
  const [source, queue] = [
    await createQueue(pool, attributes),
    await createQueue(pool, attributes),
  ];
  await setMessageSequence(20_000_000);
  const { message_id } = await send(pool, source, 'second', inGroup);
  await send(pool, queue, 'first', inGroup);
  await setMessageSequence(15_000_000);
  await pool.query('select trunkline.redrive_messages($1, $2::uuid[], $3)', [
    source,
    [message_id],
    queue,
  ]);
  expect(await drain(queue)).toEqual(['first', 'second']);
});

it('does not hold a send lock while waiting for another transaction to catch up', async () => {
  const queue = await createQueue(pool, attributes);
  await setMessageSequence(30_000_000);
  await send(pool, queue, 'first', inGroup);
  await setMessageSequence(25_000_000);

  // This is the state of a sender that is about to catch up, and will then need the group.
  const [holder, sender] = [await openSession(database), await openSession(database)];
  await holder.query(
    `begin; select pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'))`,
  );
  await sender.query(`set lock_timeout = '5s'`);
  await send(sender, queue, 'second', inGroup);
  await send(holder, queue, 'third', inGroup);
  await holder.query('commit');

  await pool.query('select trunkline._catch_up_sequences()');
  expect(await drain(queue)).toEqual(['first', 'second', 'third']);
});
