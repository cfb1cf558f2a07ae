import { describe, expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue } from '../../support/dead-letters.ts';
import { runTasks, startTask } from '../../support/move-tasks.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import { createQueue, deleteMessages, receive, send } from '../../support/standard-calls.ts';
import {
  findNoisyGroups,
  findNoisyGroupsOnce,
  noisyGroups,
  preferredMessages,
  sendMany,
} from './fair-calls.ts';

/** What becomes of messages that were stored before a group was found noisy. */

const database = useDatabase();
const { pool } = database;

/** Messages of a quiet group in front of, between and behind those of a noisy one. */
async function createBacklog(noisy: number): Promise<string> {
  const queueId = await createQueue(pool);
  await sendMany(pool, queueId, 'quiet', 2);
  await sendMany(pool, queueId, 'noisy', noisy / 2);
  await sendMany(pool, queueId, 'quiet', 3);
  await sendMany(pool, queueId, 'noisy', noisy / 2);
  await sendMany(pool, queueId, null, 4);
  await sendMany(pool, queueId, 'delayed', 5, { delaySeconds: 900 });
  return queueId;
}

describe('The background work', () => {
  it('flags the messages of others that are visible, delayed or in flight', async () => {
    const queueId = await createBacklog(200);
    const inFlight = await receive(pool, queueId, { limit: 2 });
    expect(inFlight.map(({ body }) => body)).toEqual(['quiet', 'quiet']);
    await findNoisyGroups(pool, queueId);
    expect(await preferredMessages(pool, queueId)).toEqual({ quiet: 5, '': 4, delayed: 5 });
  });

  it('flags a bounded number in each run, from the latest on, and goes on in another session', async () => {
    const queueId = await createBacklog(1_000);
    const flagged: Record<string, number>[] = [];
    let hasMore = true;
    while (hasMore) {
      const session = await openSession(database);
      hasMore = await findNoisyGroupsOnce(session, queueId, undefined, 300);
      flagged.push(await preferredMessages(pool, queueId));
    }
    const latest = { '': 4, delayed: 5 };
    const middle = { ...latest, quiet: 3 };
    expect(flagged).toEqual([{}, latest, middle, middle, { ...latest, quiet: 5 }]);
    expect(await findNoisyGroupsOnce(pool, queueId)).toBe(false);
  });

  it('passes messages that others have locked', async () => {
    const queueId = await createBacklog(200);
    const party = await openParty(database);
    await party.begin();
    await receive(party.client, queueId, { limit: 1 });
    await findNoisyGroups(pool, queueId);
    await party.rollback();
    expect(await preferredMessages(pool, queueId)).toMatchObject({ quiet: 4 });
  });

  it('flags no more while too many preferred messages wait, and goes on later', async () => {
    const queueId = await createQueue(pool);
    await sendMany(pool, queueId, null, 3_000);
    await sendMany(pool, queueId, 'noisy', 1_000);
    await findNoisyGroups(pool, queueId, undefined, 500);
    expect(await preferredMessages(pool, queueId)).toEqual({ '': 1_500 });
    await receive(pool, queueId, { limit: 1_000 });
    await findNoisyGroups(pool, queueId, undefined, 500);
    expect(await preferredMessages(pool, queueId)).toEqual({ '': 2_500 });
  });

  it('flags the messages of a group that was noisy before the one that still is', async () => {
    const queueId = await createQueue(pool);
    await sendMany(pool, queueId, 'first', 1_000);
    await findNoisyGroups(pool, queueId);
    await sendMany(pool, queueId, 'second', 3_000);
    await findNoisyGroups(pool, queueId);
    await sendMany(pool, queueId, 'first', 1);
    expect(await noisyGroups(pool, queueId)).toEqual(['first', 'second']);

    const received = await receive(pool, queueId, { limit: 1_000 });
    await deleteMessages(
      pool,
      queueId,
      received.map(({ receiptHandle }) => receiptHandle),
    );
    await findNoisyGroups(pool, queueId);
    expect(await preferredMessages(pool, queueId)).toEqual({ first: 1 });
  });

  it('does not flag a backlog again and again that the sample misses', async () => {
    const queueId = await createQueue(pool);
    await sendMany(pool, queueId, 'noisy', 1_000);
    await sendMany(pool, queueId, 'missed', 1_500);
    await sendMany(pool, queueId, 'noisy', 1_000);
    await findNoisyGroups(pool, queueId);
    await findNoisyGroups(pool, queueId);
    expect(await findNoisyGroups(pool, queueId)).toBe(1);
    expect(await preferredMessages(pool, queueId)).toEqual({});
  });

  it('leaves what is flagged when no group is noisy any more, and corrects it when one is', async () => {
    const queueId = await createBacklog(200);
    await findNoisyGroups(pool, queueId);
    await pool.query(`delete from trunkline.messages where queue_id = $1 and group_id = 'noisy'`, [
      queueId,
    ]);
    await findNoisyGroups(pool, queueId);
    expect(await noisyGroups(pool, queueId)).toEqual([]);
    const left = { quiet: 5, '': 4, delayed: 5 };
    expect(await preferredMessages(pool, queueId)).toEqual(left);
    await sendMany(pool, queueId, 'quiet', 100);
    expect(await preferredMessages(pool, queueId)).toEqual(left);
    await findNoisyGroups(pool, queueId);
    expect(await noisyGroups(pool, queueId)).toEqual(['quiet']);
    expect(await preferredMessages(pool, queueId)).toEqual({ '': 4, delayed: 5 });
  });

  it('lets the mark of preferred messages start at one that has become preferred', async () => {
    const queueId = await createBacklog(200);
    // Nobody was noisy, so nothing was preferred until now.
    await pool.query(
      `insert into trunkline.queue_progress (queue_id, preferred_from) values ($1, clock_timestamp())`,
      [queueId],
    );
    await findNoisyGroups(pool, queueId);
    await expectMarkBefore(queueId);
    const other = await createQueue(pool);
    for (let run = 1; run <= 4; run += 1) {
      await send(pool, other, ['body']);
      await send(pool, queueId, ['body']);
      await advanceCommitHorizon(pool);
    }
    await expectMarkBefore(queueId);
  });
});

describe('A message that comes back from a dead-letter queue', () => {
  it('is preferred when its group is quiet', async () => {
    const queueId = await createQueue(pool);
    const dead = await createQueue(pool);
    await nameDeadLetterQueue(pool, queueId, dead, 1);
    for (const group of ['quiet', 'noisy', null]) {
      await sendMany(pool, queueId, group, 1);
    }
    await receive(pool, queueId, { limit: 3, visibilityTimeoutSeconds: 0 });
    await receive(pool, queueId);
    await sendMany(pool, queueId, 'noisy', 100);
    await sendMany(pool, queueId, 'other', 1);
    await findNoisyGroups(pool, queueId);
    await startTask(pool, dead);
    await runTasks(pool);
    expect(await preferredMessages(pool, queueId)).toEqual({ quiet: 1, other: 1, '': 1 });
  });
});

/** No preferred message is before the mark. */
async function expectMarkBefore(queueId: string): Promise<void> {
  const { rows } = await pool.query(
    `select from trunkline.messages as message
    join trunkline.queue_progress as progress using (queue_id)
    where message.queue_id = $1 and message.is_preferred and message.visible_at < progress.preferred_from`,
    [queueId],
  );
  expect(rows).toEqual([]);
}
