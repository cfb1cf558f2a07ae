import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue, storedIn, totalsOf } from '../../support/dead-letters.ts';
import { runLength } from '../../support/run-length.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import {
  changeVisibility,
  countMessages,
  createQueue,
  deleteMessages,
  deleteQueue,
  receive,
  receiveOne,
} from '../../support/standard-calls.ts';
import { findNoisyGroups, preferredMessages, sendMany } from './fair-calls.ts';

/** Receives from queues with a noisy group. */

const database = useDatabase();
const { pool } = database;

/** A queue where the group "noisy" is noisy, with so many messages. */
async function createNoisyQueue(noisy = 100): Promise<string> {
  const queueId = await createQueue(pool);
  await sendMany(pool, queueId, 'noisy', noisy);
  await sendMany(pool, queueId, 'first', 1);
  await findNoisyGroups(pool, queueId);
  const { receiptHandle, body } = await receiveOne(pool, queueId);
  expect(body).toBe('first');
  await deleteMessages(pool, queueId, [receiptHandle]);
  return queueId;
}

async function bodiesOfReceive(queueId: string, limit: number): Promise<string[]> {
  return (await receive(pool, queueId, { limit })).map(({ body }) => body).sort();
}

describe('A receive', () => {
  it('takes preferred messages first, and then others up to its limit', async () => {
    const queueId = await createNoisyQueue();
    await sendMany(pool, queueId, 'quiet', 2);
    await sendMany(pool, queueId, null, 1);
    await sendMany(pool, queueId, 'noisy', 1);
    const expected = ['no group', 'noisy', 'noisy', 'quiet', 'quiet'];
    expect(await bodiesOfReceive(queueId, 5)).toEqual(expected);
    expect(await bodiesOfReceive(queueId, 100)).toHaveLength(99);
    expect(await countMessages(pool, queueId)).toEqual({ visible: 0, inFlight: 104, delayed: 0 });
  });

  it('prefers a message again that comes back, and one whose delay is over', async () => {
    const queueId = await createNoisyQueue();
    const past = new Date(Date.now() - 60_000);
    await sendMany(pool, queueId, 'quiet', 1, { delaySeconds: 10, now: past });
    const message = await receiveOne(pool, queueId);
    expect(message.body).toBe('quiet');
    await changeVisibility(pool, queueId, [{ ...message, timeoutSeconds: 0 }]);
    expect(await receiveOne(pool, queueId)).toMatchObject({ body: 'quiet', receiveCount: 2 });
  });

  it('obeys the limit of messages in flight', async () => {
    const queueId = await createNoisyQueue();
    await sendMany(pool, queueId, 'quiet', 3);
    const options = { limit: 10, inFlightLimit: 5 };
    const received = await receive(pool, queueId, options);
    expect(received.filter(({ body }) => body === 'quiet')).toHaveLength(3);
    expect(received).toHaveLength(5);
    await expect(receive(pool, queueId, options)).rejects.toMatchObject({ code: 'TQ002' });
  });

  it('returns no expired message', async () => {
    const queueId = await createNoisyQueue();
    const past = new Date(Date.now() - 346_000_000);
    await sendMany(pool, queueId, 'quiet', 1, { now: past });
    expect(await bodiesOfReceive(queueId, 1)).toEqual(['noisy']);
  });

  it('passes preferred messages that another transaction has locked', async () => {
    const queueId = await createNoisyQueue();
    await sendMany(pool, queueId, 'quiet', 2);
    const party = await openParty(database);
    await party.begin();
    expect(await receiveOne(party.client, queueId)).toMatchObject({ body: 'quiet' });
    expect(await bodiesOfReceive(queueId, 2)).toEqual(['noisy', 'quiet']);
    await party.rollback();
    expect(await bodiesOfReceive(queueId, 1)).toEqual(['quiet']);
  });

  it('finds every message when the preferred mark has passed it', async () => {
    const queueId = await createNoisyQueue(30);
    await sendMany(pool, queueId, 'quiet', 1);
    await pool.query(
      `insert into trunkline.queue_progress (queue_id, preferred_from) values ($1, 'infinity')
      on conflict (queue_id, version) do update set preferred_from = 'infinity'`,
      [queueId],
    );
    expect(await bodiesOfReceive(queueId, 100)).toHaveLength(31);
  });
});

describe('With a dead-letter queue, a receive', () => {
  async function createQueues(quiet: number) {
    const queueId = await createNoisyQueue();
    const target = await createQueue(pool);
    await nameDeadLetterQueue(pool, queueId, target, 1);
    await sendMany(pool, queueId, 'quiet', quiet);
    return { queueId, target };
  }

  /** Receives preferred messages so often that they have to move. */
  async function exhaust(queueId: string, count: number): Promise<void> {
    const received = await receive(pool, queueId, { limit: count, visibilityTimeoutSeconds: 0 });
    expect(received.filter(({ body }) => body === 'quiet')).toHaveLength(count);
  }

  it('moves exhausted preferred messages, and returns those behind them', async () => {
    const { queueId, target } = await createQueues(3);
    await exhaust(queueId, 3);
    await sendMany(pool, queueId, 'alive', 1);
    expect(await bodiesOfReceive(queueId, 2)).toEqual(['alive', 'noisy']);
    expect((await storedIn(pool, target)).map(({ body }) => body)).toEqual(Array(3).fill('quiet'));
    expect(await preferredMessages(pool, target)).toEqual({});
    expect(await totalsOf(pool, queueId)).toMatchObject({ removed: 4 });
    expect(await totalsOf(pool, target)).toEqual({ added: 3, removed: 0 });
  });

  it('moves a bounded number at a time', async () => {
    const { queueId, target } = await createQueues(2_500);
    await exhaust(queueId, 2_500);
    expect(await bodiesOfReceive(queueId, 1)).toEqual(['noisy']);
    expect(await storedIn(pool, target)).toHaveLength(1_000);
    expect(await bodiesOfReceive(queueId, 1_200)).toEqual(Array(99).fill('noisy'));
    expect(await storedIn(pool, target)).toHaveLength(2_500);
  });

  it('keeps exhausted messages while the dead-letter queue is busy, and returns others', async () => {
    const { queueId, target } = await createQueues(2);
    await exhaust(queueId, 2);
    const party = await openParty(database);
    await party.begin();
    await party.client.query('select from trunkline.queues where id = $1 for update', [target]);
    expect(await bodiesOfReceive(queueId, 3)).toEqual(['noisy', 'noisy', 'noisy']);
    await party.commit();
    await receive(pool, queueId, { limit: 1 });
    expect(await storedIn(pool, target)).toHaveLength(2);
  });

  it('returns exhausted messages when the dead-letter queue is gone', async () => {
    const { queueId, target } = await createQueues(3);
    await exhaust(queueId, 3);
    await deleteQueue(pool, target);
    await sendMany(pool, queueId, 'alive', 1);
    expect(await bodiesOfReceive(queueId, 3)).toEqual(['quiet', 'quiet', 'quiet']);
    expect(await bodiesOfReceive(queueId, 2)).toEqual(['alive', 'noisy']);
  });
});

describe('Many receivers', () => {
  it.each([
    { maxReceiveCount: undefined, name: 'without a dead-letter queue' },
    { maxReceiveCount: 2, name: 'with a dead-letter queue' },
  ])(
    'get every message $name, none at the same time, while flags change',
    async ({ maxReceiveCount }) => {
      const total = runLength({ quick: 400, full: 2_000 });
      const queueId = await createNoisyQueue(total / 2);
      const target = await createQueue(pool);
      if (maxReceiveCount !== undefined) {
        await nameDeadLetterQueue(pool, queueId, target, maxReceiveCount);
      }
      await sendMany(pool, queueId, 'a', total / 4);
      await sendMany(pool, queueId, null, total / 4);
      const held = new Set<string>();
      const deleted = new Set<string>();
      let isDone = false;

      async function consume(): Promise<void> {
        const session = await openSession(database);
        while (deleted.size < total) {
          for (const message of await receive(session, queueId, { limit: 7 })) {
            expect(held.has(message.messageId) || deleted.has(message.messageId)).toBe(false);
            held.add(message.messageId);
            if (message.receiveCount === 1 && Math.random() < 0.2) {
              held.delete(message.messageId);
              await changeVisibility(session, queueId, [{ ...message, timeoutSeconds: 0 }]);
            } else {
              expect(await deleteMessages(session, queueId, [message.receiptHandle])).toEqual([
                'deleted',
              ]);
              deleted.add(message.messageId);
            }
          }
        }
      }

      /** Makes one group noisy and then another, so that all messages are flagged again and again. */
      async function changeFlags(): Promise<number> {
        const session = await openSession(database);
        let changes = 0;
        while (!isDone) {
          const noisy = changes % 2 === 0 ? 'a' : 'noisy';
          await session.query(
            `update trunkline.noisy_groups set group_id = $2 where queue_id = $1`,
            [queueId, noisy],
          );
          await session.query(
            `insert into trunkline.preference_scans (queue_id) values ($1)
            on conflict (queue_id) do update set before_id = null`,
            [queueId],
          );
          await session.query(
            `select trunkline._flag_messages($1, null, array[$2::text], 400, clock_timestamp())`,
            [queueId, noisy],
          );
          changes += 1;
        }
        return changes;
      }

      const flags = changeFlags();
      await Promise.all(Array.from({ length: 6 }, consume));
      isDone = true;
      expect(await flags).toBeGreaterThan(total / 200);
      expect(deleted.size).toBe(total);
      expect(await storedIn(pool, queueId, target)).toEqual([]);
    },
    60_000,
  );
});
