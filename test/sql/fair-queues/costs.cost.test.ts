import type { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { foldCountDeltas, timeOfFreshSample } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue } from '../../support/dead-letters.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, deleteMessages, receive } from '../../support/standard-calls.ts';
import { findNoisyGroups, noisyGroups, sendMany } from './fair-calls.ts';

/** What fair queues cost, in calls, in index scans, and in pages of the buffer cache. */

const database = useDatabase();
const { pool } = database;

const receiveCall = 'trunkline._receive_messages(trunkline._require_queue($1), 10, 600, 120000)';
const timedReceiveCall = receiveCall.replace(/\)$/, ', p_now => $2)');
const sendCall = `trunkline._send_standard_messages_returning_ids(
  trunkline._require_queue($1), array[gen_random_uuid()], array['body'], array[4], null, null, null, array['quiet'],
  array['sender']
)`;

async function createNoisyQueue(backlog: number): Promise<string> {
  const queueId = await createQueue(pool);
  await sendMany(pool, queueId, 'noisy', backlog);
  await sendMany(pool, queueId, 'quiet', 1);
  await findNoisyGroups(pool, queueId);
  expect(await noisyGroups(pool, queueId)).toEqual(['noisy']);
  return queueId;
}

/** The functions of fair queues that a send and a receive call. */
async function calledFunctions(session: Client, queueId: string): Promise<string[]> {
  await session.query(`set track_functions = 'all'`);
  await session.query('begin');
  await session.query(`select from ${sendCall}`, [queueId]);
  await session.query(`select from ${receiveCall}`, [queueId]);
  const { rows } = await session.query<{ funcname: string }>(
    `select funcname
    from pg_stat_xact_user_functions
    where funcname ~ 'noisy|from_lanes|prefer|crowd|judge|flag_messages'
    order by funcname`,
  );
  await session.query('rollback');
  return rows.map(({ funcname }) => funcname);
}

/** How many scans of each index of messages a receive makes. */
async function indexScans(queueId: string): Promise<Record<string, number>> {
  // Its own session, because the numbers are those of the session since they were last reported.
  const session = await openSession(database);
  await session.query('begin');
  await session.query(`select from ${receiveCall}`, [queueId]);
  const { rows } = await session.query<{ name: string; scans: number }>(
    `select indexrelname as name, pg_stat_get_xact_numscans(indexrelid)::integer as scans
    from pg_stat_user_indexes
    where relname = 'messages' and pg_stat_get_xact_numscans(indexrelid) > 0`,
  );
  await session.query('rollback');
  return Object.fromEntries(rows.map(({ name, scans }) => [name, scans]));
}

describe('On a queue without noisy groups', () => {
  it('sends and receives call nothing of fair queues', async () => {
    const session = await openSession(database);
    const queueId = await createQueue(pool);
    await sendMany(pool, queueId, 'noisy', 900);
    await findNoisyGroups(pool, queueId);
    expect(await calledFunctions(session, queueId)).toEqual([]);
    const noisyId = await createNoisyQueue(1_000);
    expect(await calledFunctions(session, noisyId)).toEqual(['_claim_from_lanes', '_noisy_groups']);
  });

  it('a receive scans the index of preferred messages only beside a noisy group', async () => {
    const queueId = await createQueue(pool);
    await sendMany(pool, queueId, 'noisy', 1_000);
    const noisyId = await createNoisyQueue(1_000);
    for (const id of [queueId, noisyId]) {
      await foldCountDeltas(pool, id);
    }
    // Every receive also looks for the two raised priorities.
    const always = { messages_visible_at_idx: 1, messages_precedence_idx: 2 };
    expect(Object.keys(await indexScans(queueId)).sort()).toEqual(Object.keys(always).sort());
    expect(await indexScans(noisyId)).toEqual({ ...always, messages_preferred_idx: 2 });
  });

  it('a send makes no entry in the index of preferred messages', async () => {
    async function indexBytes(): Promise<number> {
      const { rows } = await pool.query<{ bytes: string }>(
        `select pg_relation_size('trunkline.messages_preferred_idx') as bytes`,
      );
      return Number(rows[0]?.bytes);
    }
    const queueId = await createQueue(pool);
    const before = await indexBytes();
    await sendMany(pool, queueId, 'group', 10_000);
    expect(await indexBytes()).toBe(before);
    const noisyId = await createNoisyQueue(100);
    await sendMany(pool, noisyId, 'group', 10_000);
    expect(await indexBytes()).toBeGreaterThan(before);
  });
});

describe.each([{ hasDeadLetterQueue: false }, { hasDeadLetterQueue: true }])(
  'Beside a noisy group (dead-letter queue: $hasDeadLetterQueue)',
  ({ hasDeadLetterQueue }) => {
    it('a receive reads no more of a large backlog', async () => {
      const session = await openSession(database);
      async function pages(backlog: number): Promise<number> {
        const queueId = await createNoisyQueue(backlog);
        if (hasDeadLetterQueue) {
          await nameDeadLetterQueue(pool, queueId, await createQueue(pool), 5);
        }
        await foldCountDeltas(pool, queueId);
        await pagesOf(session, receiveCall, [queueId]);
        return await pagesOf(session, receiveCall, [queueId]);
      }
      const small = await pages(100);
      expect(await pages(30_000)).toBeLessThan(small + 100);
    });

    it('a receive reads no more under an old snapshot, after many messages of a quiet group', async () => {
      const queueId = await createNoisyQueue(2_000);
      if (hasDeadLetterQueue) {
        await nameDeadLetterQueue(pool, queueId, await createQueue(pool), 5);
      }
      const report = await openSession(database);
      await report.query('begin isolation level repeatable read');
      await report.query('select from trunkline.queues');
      const session = await openSession(database);

      async function consume(count: number): Promise<void> {
        await sendMany(session, queueId, 'quiet', count);
        const received = await receive(session, queueId, { limit: count });
        expect(received.filter(({ body }) => body === 'quiet').length).toBeGreaterThan(count - 5);
        const handles = received.map(({ receiptHandle }) => receiptHandle);
        await deleteMessages(session, queueId, handles);
      }
      async function pages(): Promise<number> {
        await foldCountDeltas(pool, queueId);
        const values = [queueId, await timeOfFreshSample(pool, queueId)];
        await session.query('begin');
        await pagesOf(session, timedReceiveCall, values);
        const again = await pagesOf(session, timedReceiveCall, values);
        await session.query('rollback');
        return again;
      }
      await consume(10);
      const few = await pages();
      for (let round = 1; round <= 60; round += 1) {
        await consume(300);
      }
      expect(await pages()).toBeLessThan(few + 100);
    });
  },
);
