import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import {
  createFifoQueue,
  deleteAll,
  receive,
  receiveBodies,
  send,
  sendInSql,
} from '../../support/fifo-calls.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import { storeGroups } from '../../support/stored-groups.ts';
import { handlesOf, queueWithHeadInFlight } from './interleavings.ts';

const database = useDatabase();
const { pool } = database;

/** Empties more groups than a receive examines. Only maintenance would confirm that they are empty. */
async function emptyManyGroups(queueId: string): Promise<void> {
  await storeGroups(pool, queueId, { count: 1_100, isExpired: false });
  const { rows } = await pool.query(
    `select receipt_handle from trunkline._receive_fifo_messages(trunkline._require_queue($1), '{1100}', 30, 20000)`,
    [queueId],
  );
  const handles = rows.map((row) => row.receipt_handle);
  expect(await deleteAll(pool, queueId, handles)).toEqual(Array(1_100).fill('deleted'));
}

async function isIdle(queueId: string): Promise<boolean> {
  const { rows } = await pool.query(
    'select trunkline._check_idle_queues(json_build_array((trunkline._require_queue($1)).name), false)',
    [queueId],
  );
  return rows.length > 0;
}

it.each([
  { open: 'send', heldGroups: 0, messagesPerGroup: 0 },
  { open: 'delete', heldGroups: 0, messagesPerGroup: 0 },
  { open: 'send', heldGroups: 1, messagesPerGroup: 1_500 },
  { open: 'send', heldGroups: 150, messagesPerGroup: 10 },
])(
  'delivers a group in order after a $open stayed open while it and many later groups were emptied, behind $heldGroups held groups',
  async ({ open, heldGroups, messagesPerGroup }) => {
    const { queueId, head } = await queueWithHeadInFlight(pool, '1');
    // These come before the group g, both by their IDs and by their times.
    await storeGroups(pool, queueId, {
      count: heldGroups,
      messagesPerGroup,
      isExpired: false,
      prefix: 'a',
    });
    for (let held = 0; held < heldGroups; held += 1) {
      await receive(pool, queueId, { limit: 1 });
    }
    const ann = await openParty(database);
    await ann.begin();
    const sendNext = (connection: Connection) =>
      sendInSql(connection, queueId, { group: 'g', deduplicationId: '2', body: '2' });
    const deleteHead = (connection: Connection) =>
      deleteAll(connection, queueId, [head.receiptHandle]);
    await (open === 'send' ? sendNext : deleteHead)(ann.client);
    await (open === 'send' ? deleteHead : sendNext)(pool);
    await emptyManyGroups(queueId);
    expect(await isIdle(queueId)).toBe(true);
    await ann.commit();
    await send(pool, queueId, 'g', '3');

    expect(await isIdle(queueId)).toBe(false);
    const second = await receive(pool, queueId, { limit: 1 });
    expect(second).toMatchObject([{ body: '2' }]);
    expect(await receive(pool, queueId)).toEqual([]);
    expect(await isIdle(queueId)).toBe(true);
    await deleteAll(pool, queueId, handlesOf(second));
    expect(await receiveBodies(pool, queueId)).toEqual(['3']);
  },
);

it('delivers a message once when its group is among the last of many emptied ones', async () => {
  const queueId = await createFifoQueue(pool);
  await emptyManyGroups(queueId);
  await send(pool, queueId, 'g', '1');
  const [head] = await receive(pool, queueId);
  const ann = await openParty(database);
  await ann.begin();
  await send(ann.client, queueId, 'g', '2');
  await deleteAll(pool, queueId, [head?.receiptHandle ?? '']);
  await send(pool, queueId, 'other', 'other');
  await storeGroups(pool, queueId, { count: 30, isExpired: true });
  expect(await receiveBodies(pool, queueId)).toEqual(['other']);
  await ann.commit();
  await send(pool, queueId, 'last', 'last');
  expect(await receiveBodies(pool, queueId)).toEqual(['last', '2']);
});
