import { describe, expect, it } from 'vitest';
import {
  advanceCommitHorizon,
  expireMessages,
  reapFifoHistory,
  rescanLowWaterMarks,
} from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import {
  configure,
  createFifoQueue,
  deleteAll,
  groupRows,
  receive,
  receiveBodies,
  send,
  sendAll,
} from '../../support/fifo-calls.ts';
import { openSession } from '../../support/sessions.ts';
import { countMessages, purgeQueue } from '../../support/standard-calls.ts';

const database = useDatabase();
const { pool } = database;

const start = new Date('2030-01-01T00:00:00Z');

function later(seconds: number): Date {
  return new Date(start.getTime() + seconds * 1000);
}

/** Rows of deduplication ids, receive attempts and groups. */
async function historyRows(queueId: string): Promise<number | undefined> {
  const { rows } = await pool.query<{ count: number }>(
    `select (
      (select count(*) from trunkline.deduplications where queue_id = $1)
      + (select count(*) from trunkline.receive_attempts where queue_id = $1)
      + (select count(*) from trunkline.message_groups where queue_id = $1)
      + (select count(*) from trunkline.message_group_names where queue_id = $1)
    )::integer as count`,
    [queueId],
  );
  return rows[0]?.count;
}

describe('Expired messages of a FIFO queue', () => {
  it('removes expired messages though their group went on and its row is gone', async () => {
    const queueId = await createFifoQueue(pool, { message_retention_seconds: 60 });
    await send(pool, queueId, 'g', 'expired', { now: start });
    const now = later(61);
    await send(pool, queueId, 'g', 'next', { now });
    const [next] = await receive(pool, queueId, { now });
    expect(next?.body).toBe('next');
    const handles = [next?.receiptHandle ?? ''];
    await deleteAll(pool, queueId, handles, { isAutocommit: true, now });
    await reapFifoHistory(pool, 100, now);
    await expireMessages(pool, 100, now);
    expect(await countMessages(pool, queueId, now)).toEqual({
      visible: 0,
      inFlight: 0,
      delayed: 0,
    });
    await reapFifoHistory(pool, 100, later(400));
    await reapFifoHistory(pool, 100, later(460));
    expect(await groupRows(pool, queueId)).toEqual({});
  });

  it('does not report expired messages as busy when the row of their group is gone', async () => {
    const queueId = await createFifoQueue(pool, { message_retention_seconds: 60 });
    await send(pool, queueId, 'g', 'expired', { now: start });
    const [expired] = await receive(pool, queueId, { visibilityTimeoutSeconds: 0, now: start });
    await send(pool, queueId, 'g', 'next', { now: later(300) });
    const [next] = await receive(pool, queueId, { now: later(300) });
    const options = { isAutocommit: true, now: later(300) };
    await deleteAll(pool, queueId, [next?.receiptHandle ?? ''], options);
    await reapFifoHistory(pool, 100, later(700));
    await reapFifoHistory(pool, 100, later(800));
    expect(await groupRows(pool, queueId)).toEqual({});
    const { rows } = await pool.query(
      `select
        trunkline._set_fifo_visibility(queue, $2, '{9}', true, $3) as changed,
        trunkline._delete_fifo_messages(queue, $2, true, $3) as deleted
      from trunkline._require_queue($1) as queue`,
      [queueId, [expired?.receiptHandle], later(800)],
    );
    expect(rows).toEqual([{ changed: ['missing'], deleted: ['stale'] }]);
  });

  it('does not return expired messages to a repeated receive', async () => {
    const queueId = await createFifoQueue(pool, { message_retention_seconds: 60 });
    await send(pool, queueId, 'g', 'expired', { now: start });
    const options = { attemptId: 'a', visibilityTimeoutSeconds: 60 };
    await receive(pool, queueId, { ...options, now: later(50) });
    const repeat = receive(pool, queueId, { ...options, now: later(70) });
    await expect(repeat).rejects.toMatchObject({ code: 'TQ005' });
  });

  it('returns expired messages when the retention is made longer before they are removed', async () => {
    const queueId = await createFifoQueue(pool, { message_retention_seconds: 60 });
    await send(pool, queueId, 'g', '1', { now: start });
    expect(await receive(pool, queueId, { now: later(61) })).toEqual([]);
    await reapFifoHistory(pool, 100, later(61));
    expect(await groupRows(pool, queueId)).toEqual({ g: 'emptied' });
    await configure(pool, queueId, { message_retention_seconds: 3_600 });
    expect(await receiveBodies(pool, queueId, { now: later(62) })).toEqual(['1']);
  });

  it('holds back a group for expired messages only until they are reaped', async () => {
    const queueId = await createFifoQueue(pool, { message_retention_seconds: 60 });
    await send(pool, queueId, 'g', 'expired', { now: start });
    await receive(pool, queueId, { visibilityTimeoutSeconds: 3_600, now: start });
    await send(pool, queueId, 'g', 'next', { now: later(30) });
    const now = later(61);
    await expireMessages(pool, 100, now);
    expect(await receiveBodies(pool, queueId, { now })).toEqual(['next']);
  });
});

describe('Reaping', () => {
  it('leaves no deduplication id, attempt and group whose time is over', async () => {
    const queueId = await createFifoQueue(pool);
    const messages = Array.from({ length: 20 }, (_, index) => ({
      group: `g${index}`,
      deduplicationId: `d${index}`,
    }));
    await sendAll(pool, queueId, messages, { now: start });
    for (const attemptId of ['a', 'b']) {
      const received = await receive(pool, queueId, { attemptId, now: start });
      const handles = received.map(({ receiptHandle }) => receiptHandle);
      await deleteAll(pool, queueId, handles, { now: start });
    }
    expect(await historyRows(queueId)).toBe(62);
    // The groups are seen to be empty, and a minute later they go.
    await reapFifoHistory(pool, 1_000, later(239));
    expect(await historyRows(queueId)).toBe(62);
    await reapFifoHistory(pool, 1_000, later(299));
    expect(await historyRows(queueId)).toBe(22);
    await reapFifoHistory(pool, 1_000, later(300));
    expect(await historyRows(queueId)).toBe(0);
  });

  it('removes no more rows at a time than the given limit', async () => {
    const queueId = await createFifoQueue(pool);
    await sendAll(
      pool,
      queueId,
      Array.from({ length: 10 }, (_, index) => ({ group: 'g', deduplicationId: `d${index}` })),
      { now: start },
    );
    for (let number = 0; number < 10; number += 1) {
      const options = { attemptId: `${number}`, visibilityTimeoutSeconds: 0, now: start };
      await receive(pool, queueId, options);
    }
    const now = later(300);
    for (const left of [10 + 2 - 4, 10 + 2 - 8, 2, 2]) {
      await reapFifoHistory(pool, 4, now);
      expect(await historyRows(queueId)).toBe(left);
    }
    expect(await receive(pool, queueId, { now })).toHaveLength(10);
  });

  it('leaves no note of a repeatable read transaction that has ended', async () => {
    const queueId = await createFifoQueue(pool);
    const notes = async () =>
      (await pool.query('select from trunkline.repeatable_read_sends')).rowCount;
    const session = await openSession(database);
    await session.query('begin isolation level repeatable read');
    await send(session, queueId, 'g', '1');
    await reapFifoHistory(pool, 100);
    await session.query('commit');
    expect(await notes()).toBe(1);
    // As soon as no earlier transaction of the whole PostgreSQL is writing.
    await expect
      .poll(async () => {
        await reapFifoHistory(pool, 100);
        return await notes();
      })
      .toBe(0);
  });
});

describe('A rescan of low-water marks', () => {
  it('reports nothing of a queue that was purged', async () => {
    const queueId = await createFifoQueue(pool);
    const [past, now] = [later(1_000), later(2_000)];
    await send(pool, queueId, 'g', '1', { now: past });
    await send(pool, queueId, 'g', '2', { now: past });
    await receive(pool, queueId, { limit: 1, visibilityTimeoutSeconds: 3_600, now: past });
    for (let round = 0; round < 3; round += 1) {
      await send(pool, queueId, 'h', `passing ${round}`, { now });
      const received = await receive(pool, queueId, { now });
      const handles = received.map(({ receiptHandle }) => receiptHandle);
      await deleteAll(pool, queueId, handles, { isAutocommit: true, now });
      await advanceCommitHorizon(pool, now);
    }
    await purgeQueue(pool, queueId, now);
    expect(await rescanLowWaterMarks(pool)).toEqual([]);
  });
});
