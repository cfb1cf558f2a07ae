import { describe, expect, it } from 'vitest';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import {
  createQueue,
  deleteMessages,
  deleteQueue,
  purgeQueue,
  receive,
} from '../../support/standard-calls.ts';
import {
  findNoisyGroups,
  findNoisyGroupsOnce,
  noisyGroups,
  preferredMessages,
  sendMany,
} from './fair-calls.ts';

/** Which groups become noisy, and until when. */

const database = useDatabase();
const { pool } = database;

/** A queue with so many messages of each group; '' stands for messages without a group. */
async function queueWith(messages: Record<string, number>): Promise<string> {
  const queueId = await createQueue(pool);
  for (const [groupId, count] of Object.entries(messages)) {
    await sendMany(pool, queueId, groupId, count);
  }
  return queueId;
}

async function receiveAndDelete(queueId: string, limit: number): Promise<number> {
  const received = await receive(pool, queueId, { limit });
  await deleteMessages(
    pool,
    queueId,
    received.map(({ receiptHandle }) => receiptHandle),
  );
  return received.length;
}

async function hasNoisyGroups(queueId: string): Promise<boolean | undefined> {
  const { rows } = await pool.query<{ has_noisy_groups: boolean }>(
    'select has_noisy_groups from trunkline.queues where id = $1',
    [queueId],
  );
  return rows[0]?.has_noisy_groups;
}

describe('Among visible messages', () => {
  it.each([
    { name: 'one with a large backlog', messages: { a: 3_000, b: 1 }, noisy: ['a'] },
    { name: 'one with thirty of thirty-one', messages: { a: 30, b: 1 }, noisy: ['a'] },
    { name: 'none with twenty-nine', messages: { a: 29, b: 1 }, noisy: [] },
    { name: 'none that is alone with a short backlog', messages: { a: 999 }, noisy: [] },
    { name: 'one that is alone with a long backlog', messages: { a: 1_000 }, noisy: ['a'] },
    { name: 'none that are about equal', messages: { a: 12, b: 30, c: 40 }, noisy: [] },
    { name: 'none where all have as much', messages: { a: 100, b: 100, c: 100 }, noisy: [] },
    {
      name: 'none with a tenth',
      messages: Object.fromEntries(Array.from({ length: 10 }, (_, index) => [`g${index}`, 50])),
      noisy: [],
    },
    { name: 'several', messages: { a: 300, b: 300, c: 5 }, noisy: ['a', 'b'] },
    { name: 'none of messages without a group', messages: { '': 3_000, b: 1 }, noisy: [] },
    { name: 'one beside messages without a group', messages: { '': 300, a: 300 }, noisy: ['a'] },
  ])('finds $name noisy', async ({ messages, noisy }) => {
    const queueId = await queueWith(messages);
    await findNoisyGroups(pool, queueId);
    expect(await noisyGroups(pool, queueId)).toEqual(noisy);
    expect(await hasNoisyGroups(queueId)).toBe(noisy.length > 0);
  });
});

it('finds a group noisy by its messages in flight', async () => {
  const queueId = await queueWith({ a: 40 });
  await receive(pool, queueId, { limit: 40 });
  await sendMany(pool, queueId, 'b', 1);
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual(['a']);
});

it('does not count delayed messages', async () => {
  const queueId = await queueWith({ b: 1 });
  await sendMany(pool, queueId, 'a', 100, { delaySeconds: 900 });
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual([]);
});

it('looks at queues in use that have messages with a group, and at no others', async () => {
  const [withGroups, without, unused] = [
    await queueWith({ '': 50, a: 1 }),
    await queueWith({ '': 100 }),
    await queueWith({ a: 100, b: 1 }),
  ];
  for (const queueId of [withGroups, without, unused]) {
    await foldCountDeltas(pool, queueId);
  }
  await pool.query('update trunkline.queue_progress set watched_until = null where queue_id = $1', [
    unused,
  ]);
  const { rows } = await pool.query<{ id: string }>('select trunkline._queues_to_examine() as id');
  const examined = rows.map(({ id }) => id);
  expect(examined).toContain(withGroups);
  expect(examined).not.toContain(without);
  expect(examined).not.toContain(unused);
});

it('keeps a group noisy until it has less than half of what makes it so', async () => {
  const queueId = await queueWith({ a: 100, b: 1 });
  await findNoisyGroups(pool, queueId);
  // The one of the other group, and then those of the noisy group.
  expect(await receiveAndDelete(queueId, 86)).toBe(86);
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual(['a']);
  expect(await receiveAndDelete(queueId, 1)).toBe(1);
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual([]);
  expect(await hasNoisyGroups(queueId)).toBe(false);
});

it.each([
  { when: 'it has most of the visible messages', backlog: 100, stays: 101 },
  { when: 'too many preferred messages wait', backlog: 3_000, stays: 999 },
])('finds another group noisy when $when', async ({ backlog, stays }) => {
  const queueId = await queueWith({ a: backlog, c: 1 });
  await findNoisyGroups(pool, queueId);
  await sendMany(pool, queueId, 'b', stays);
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual(['a']);
  expect(await preferredMessages(pool, queueId)).toEqual({ b: stays, c: 1 });
  await sendMany(pool, queueId, 'b', 1);
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual(['a', 'b']);
  expect(await preferredMessages(pool, queueId)).toEqual({ c: 1 });
});

describe('A queue that is', () => {
  it.each([
    { what: 'purged', change: purgeQueue },
    { what: 'deleted', change: deleteQueue },
  ])('$what forgets its noisy groups', async ({ change }) => {
    const queueId = await queueWith({ a: 6_000, b: 1 });
    await findNoisyGroupsOnce(pool, queueId);
    expect(await noisyGroups(pool, queueId)).toEqual(['a']);
    const newId = (await change(pool, queueId)) ?? queueId;
    expect(await noisyGroups(pool, queueId)).toEqual([]);
    const { rows } = await pool.query(
      'select from trunkline.preference_scans where queue_id = $1',
      [queueId],
    );
    expect(rows).toEqual([]);
    expect(await hasNoisyGroups(newId)).toBe(newId === queueId ? undefined : false);
    expect(await findNoisyGroupsOnce(pool, queueId)).toBe(false);
    expect(await noisyGroups(pool, queueId)).toEqual([]);
  });

  it('being changed by others is left to the next run, without a wait', async () => {
    const queueId = await queueWith({ a: 100, b: 1 });
    const party = await openParty(database);
    await party.begin();
    await party.client.query('select from trunkline.queues where id = $1 for update', [queueId]);
    expect(await findNoisyGroupsOnce(pool, queueId)).toBe(false);
    expect(await noisyGroups(pool, queueId)).toEqual([]);
    await party.commit();
    await findNoisyGroups(pool, queueId);
    expect(await noisyGroups(pool, queueId)).toEqual(['a']);
  });
});
