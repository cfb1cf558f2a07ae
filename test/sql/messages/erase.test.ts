import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openParty, openSessionAs } from '../../support/sessions.ts';
import {
  createQueue,
  letTimePass,
  receive,
  receiveOne,
  send,
} from '../../support/sql-api-calls.ts';
import { rowsWith } from '../../support/stored-text.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;

const run = async (call: string, ...values: unknown[]) =>
  (await pool.query(`select * from trunkline.${call}`, values)).rows;

async function erase(queue: string, ids: string[], connection: Connection = pool) {
  const { rows } = await connection.query(
    'select outcome from trunkline.erase_messages($1, $2::uuid[])',
    [queue, ids],
  );
  return rows.map(({ outcome }) => outcome);
}

async function createQueues(isFifo = false) {
  const type = isFifo ? { FifoQueue: true } : {};
  const dead = await createQueue(pool, type);
  const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount: 5 };
  const queue = await createQueue(pool, { ...type, RedrivePolicy });
  await run('set_archive_retention($1, 3600)', queue);
  await run('set_archive_retention($1, 3600)', dead);
  return { queue, dead };
}

async function sendMarked(queue: string, marker: string, group: string = randomUUID()) {
  const sent = await send(pool, queue, marker, {
    message_attributes: JSON.stringify({ to: { DataType: 'String', StringValue: marker } }),
    ...(queue.endsWith('.fifo') && {
      message_group_id: group,
      message_deduplication_id: randomUUID(),
    }),
  });
  return sent.message_id;
}

const take = async (queue: string) =>
  (await receiveOne(pool, queue, { visibility_timeout: 600 })).receipt_handle;

/** Leaves a message in each state, and returns their IDs. None of them can be received for ten minutes. */
async function fillStates({ queue, dead }: { queue: string; dead: string }, marker: string) {
  const deadLetter = async () =>
    run('dead_letter_message($1, $2, $3)', queue, await take(queue), marker);
  const states: ((id: string) => Promise<unknown>)[] = [
    () => take(queue),
    async () => run('fail_message($1, $2, $3, 600)', queue, await take(queue), marker),
    async () => run('delete_message($1, $2)', queue, await take(queue)),
    (id) => run('discard_messages($1, $2::uuid[])', queue, [id]),
    (id) => deadLetter().then(() => run('discard_messages($1, $2::uuid[])', dead, [id])),
    () => deadLetter().then(() => take(dead)),
    (id) =>
      pool.query(
        `update trunkline.messages set sent_at = now() - interval '5 days' where message_id = $1`,
        [id],
      ),
  ];
  const ids = [];
  for (const enter of states) {
    const id = await sendMarked(queue, marker);
    await enter(id);
    ids.push(id);
  }
  return ids;
}

/** Has maintenance count the archives up to now. */
async function countArchive(queue: string) {
  await pool.query(
    `select trunkline._trim_archive(archive_id, '-infinity', clock_timestamp(), 1000) from trunkline.queues where name = $1`,
    [queue],
  );
}

async function expectRightTotals(queue: string) {
  const { rows } = await pool.query(
    `select
      array[
        (select added - removed from trunkline._queue_totals(id)), shown.message_count, shown.size_bytes
      ]::bigint[] as counted,
      array[(select count(*) from trunkline.messages where queue_id = queues.id), stored.entries, stored.bytes]::bigint[] as stored
    from trunkline.queues
    join trunkline.archive_statistics as shown on queue_name = name
    cross join lateral (
      select count(*) as entries, coalesce(sum(size_bytes), 0) as bytes
      from trunkline._archive_range(archive_id, '-infinity', 'infinity')
    ) as stored
    where name = $1`,
    [queue],
  );
  expect(rows[0].counted).toEqual(rows[0].stored);
}

describe.each([false, true])('With FIFO %s', (isFifo) => {
  it.each(['current', 'random'])(
    'erases every state under %s IDs, and no neighbor',
    async (format) => {
      const queues = await createQueues(isFifo);
      const { queue, dead } = queues;
      const [marker, neighbor] = [randomUUID(), randomUUID()];
      await fillStates(queues, neighbor);
      let ids = await fillStates(queues, marker);
      ids.push(await sendMarked(queue, marker));
      await countArchive(queue);
      if (format === 'random') {
        const { rows } = await pool.query(
          `with stored as (update trunkline.messages set message_id = gen_random_uuid() where body = $1 returning message_id),
        archived as (update trunkline.archive_entries set message_id = gen_random_uuid() where body = $1 returning message_id)
        table stored union all table archived`,
          [marker],
        );
        ids = rows.map((row) => row.message_id);
      }
      const neighbors = await rowsWith(pool, neighbor);

      expect(await erase(queue, [randomUUID(), ...ids])).toEqual([
        'not_found',
        ...Array(8).fill('erased'),
      ]);
      expect(await rowsWith(pool, marker)).toEqual([]);
      expect(await rowsWith(pool, neighbor)).toEqual(neighbors);
      await expectRightTotals(queue);
      await expectRightTotals(dead);
      expect(await erase(queue, ids)).toEqual(Array(8).fill('not_found'));
      expect(
        await run(`queue_events where action = 'erase_messages' and queue_name = $1`, queue),
      ).toMatchObject([{ actor: expect.any(String), details: { message_count: 8 } }]);
    },
  );

  it('erases what a purge has left to maintenance', async () => {
    const { queue } = await createQueues(isFifo);
    const marker = randomUUID();
    const id = await sendMarked(queue, marker);
    await run('purge_queue($1)', queue);
    expect(await erase(queue, [id])).toEqual(['erased']);
    expect(await rowsWith(pool, marker)).toEqual([]);
    await expectRightTotals(queue);
  });

  it('reports a message that is being dead-lettered as locked, and then follows it', async () => {
    const { queue } = await createQueues(isFifo);
    const marker = randomUUID();
    const id = await sendMarked(queue, marker);
    const worker = await openParty(database);
    await worker.begin();
    await worker.client.query('select trunkline.dead_letter_message($1, $2, $2)', [
      queue,
      await take(queue),
    ]);
    expect(await erase(queue, [id])).toEqual(['locked']);
    await worker.commit();
    expect(await erase(queue, [id])).toEqual(['erased']);
    expect(await rowsWith(pool, marker)).toEqual([]);
  });
});

it('keeps the order of a FIFO group, and commits or rolls back with the caller', async () => {
  const { queue } = await createQueues(true);
  const ids = [];
  for (const body of 'abcd') {
    ids.push(await sendMarked(queue, body, 'group'));
  }
  await take(queue);
  const erased = ids.filter((_, index) => index % 2 === 0);
  const application = await openParty(database);
  for (const end of [application.rollback, application.commit]) {
    await application.begin();
    expect(await erase(queue, erased, application.client)).toEqual(['erased', 'erased']);
    expect(await erase(queue, erased)).toEqual(['locked', 'locked']);
    await end();
  }
  const received = await receive(pool, queue, { max_number_of_messages: 10 });
  expect(received.map(({ body }) => body)).toEqual(['b', 'd']);
});

it("erases each of a topic's copies through its own queue", async () => {
  const [topic, marker] = [randomUUID(), randomUUID()];
  const queues = [await createQueue(pool), await createQueue(pool)];
  await run('create_topic($1)', topic);
  for (const queue of queues) {
    await run('subscribe($1, $2)', topic, queue);
  }
  await run('publish($1, $2::text)', topic, marker);
  const copies = await run('queue_messages where strpos(body, $1) > 0', marker);
  expect(copies).toHaveLength(2);
  for (const { queue_name, message_id } of copies) {
    expect(await erase(queues.find((other) => other !== queue_name) ?? '', [message_id])).toEqual([
      'not_found',
    ]);
    expect(await erase(queue_name, [message_id])).toEqual(['erased']);
  }
  expect(await rowsWith(pool, marker)).toEqual([]);
});

it('needs manage on each queue that it changes, and reaches a former dead-letter queue', async () => {
  const { queue, dead } = await createQueues();
  const failed = await sendMarked(queue, 'failed');
  await run('dead_letter_message($1, $2, $2)', queue, await take(queue));
  await run('set_queue_attributes($1, $2::json)', queue, { RedrivePolicy: '' });
  const [waiting, stranger] = [await sendMarked(queue, 'a'), await sendMarked(dead, 'b')];
  const role = await temporaryRole(pool);
  await run(`grant_queues($1, $2, '{manage}')`, role, queue);
  const session = await openSessionAs(database, role);
  expect(await erase(queue, [waiting, stranger], session)).toEqual(['erased', 'not_found']);
  await expect(erase(queue, [failed], session)).rejects.toMatchObject({ code: '42501' });
  await run(`grant_queues($1, $2, '{manage}')`, role, dead);
  expect(await erase(queue, [failed], session)).toEqual(['erased']);
});

it('refuses a snapshot from before maintenance counted the archive', async () => {
  const { queue } = await createQueues();
  const id = await sendMarked(queue, 'a');
  await run('discard_messages($1, $2::uuid[])', queue, [id]);
  const application = await openParty(database);
  await application.begin('repeatable read');
  await application.client.query('select');
  await countArchive(queue);
  await expect(erase(queue, [id], application.client)).rejects.toMatchObject({ code: '40001' });
  await application.rollback();
  await application.begin('repeatable read');
  expect(await erase(queue, [id], application.client)).toEqual(['erased']);
  await application.commit();
  await expectRightTotals(queue);
});

it('leaves no copy of a keyed message that an open transaction has sent again', async () => {
  const [queue, marker] = [await createQueue(pool), randomUUID()];
  const statement = `select message_id from trunkline.send_keyed_message($1, $2, $2::text, on_conflict => 'replace')`;
  const id = (await pool.query(statement, [queue, marker])).rows[0].message_id;
  // A send copies only a message that has been due for a while.
  await letTimePass(pool, queue, '1 second');
  const application = await openParty(database);
  await application.begin();
  await application.client.query(statement, [queue, marker]);
  expect(await erase(queue, [id])).toEqual(['locked']);
  expect(await erase(queue, [id], application.client)).toEqual(['erased']);
  await application.commit();
  expect(await rowsWith(pool, marker)).toEqual([]);
});
