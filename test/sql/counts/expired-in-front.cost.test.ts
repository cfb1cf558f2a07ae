import { describe, expect, it } from 'vitest';
import {
  advanceCommitHorizon,
  foldCountDeltas,
  rescanLowWaterMarks,
} from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import {
  bodiesOf,
  createQueue,
  paths,
  receive,
  receiveCallOn,
  send,
} from '../../support/standard-calls.ts';

/** Messages past their retention that the reaper has not removed yet. Receives do not read them again and again. */

const database = useDatabase();
const { pool } = database;

const receiveCall = receiveCallOn('short', 10, 0);

async function createQueueWithExpired(count: number): Promise<string> {
  const queueId = await createQueue(pool, { message_retention_seconds: 3_600 });
  await pool.query(
    `insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
    select
      $1, nextval('trunkline.messages_id_seq'), sent.at, sent.at, gen_random_uuid(), 'sender', 'expired'
    from generate_series(1, $2) as number
    cross join lateral (select clock_timestamp() - interval '2 hours' + number * interval '1 ms' as at) as sent`,
    [queueId, count],
  );
  return queueId;
}

async function setRetention(queueId: string, seconds: number): Promise<void> {
  await pool.query(
    `select trunkline._set_queue_attributes($1, json_build_object('MessageRetentionPeriod', $2::text))`,
    [queueId, String(seconds)],
  );
}

describe('Expired messages in front of a queue', () => {
  it('moves the low-water mark past expired messages, a bounded number at a time', async () => {
    const queueId = await createQueueWithExpired(120_000);
    await send(pool, queueId, ['young']);
    const session = await openSession(database);
    await pagesOf(session, receiveCall, [queueId]);
    const before = await pagesOf(session, receiveCall, [queueId]);
    const marks: number[] = [];
    await foldCountDeltas(pool, queueId);
    await expect
      .poll(
        async () => {
          await advanceCommitHorizon(pool);
          const { rows } = await pool.query<{ passed: string }>(
            `select count(*) as passed
          from trunkline.messages as message
          where message.queue_id = $1
            and message.visible_at < (
              select max(progress.visible_from) from trunkline.queue_progress as progress where progress.queue_id = $1
            )`,
            [queueId],
          );
          const passed = Number(rows[0]?.passed);
          if (passed !== marks.at(-1)) {
            marks.push(passed);
          }
          return passed;
        },
        { timeout: 40_000, interval: 20 },
      )
      .toBe(120_000);
    expect(marks.length).toBeGreaterThan(2);
    for (const call of paths.map((path) => receiveCallOn(path, 10, 0))) {
      await pagesOf(session, call, [queueId]);
      expect(await pagesOf(session, call, [queueId])).toBeLessThan(before / 20);
    }
    expect(await bodiesOf(receive(pool, queueId))).toEqual(['young']);
  });

  it('returns expired messages after all when the retention is made longer', async () => {
    const queueId = await createQueueWithExpired(3);
    await foldCountDeltas(pool, queueId);
    await foldCountDeltas(pool, queueId);
    expect(await receive(pool, queueId)).toEqual([]);
    await setRetention(queueId, 86_400);
    const options = { limit: 1, visibilityTimeoutSeconds: 0 };
    expect(await bodiesOf(receive(pool, queueId, options))).toEqual(['expired']);
    // By a mark for the longer retention, from a fold or a rescan.
    await foldCountDeltas(pool, queueId);
    expect(await bodiesOf(receive(pool, queueId, options))).toEqual(['expired']);
    await setRetention(queueId, 3_600);
    await rescanLowWaterMarks(pool);
    await setRetention(queueId, 86_400);
    await rescanLowWaterMarks(pool);
    expect(await receive(pool, queueId, { visibilityTimeoutSeconds: 0 })).toHaveLength(3);
  });

  it('returns expired messages after all when the retention is made longer during a fold', async () => {
    const queueId = await createQueueWithExpired(3);
    await foldCountDeltas(pool, queueId);
    await send(pool, queueId, ['young']);
    const advancing = await openSession(database);
    await advancing.query('begin');
    await advanceCommitHorizon(advancing);
    await setRetention(queueId, 86_400);
    await advancing.query('commit');
    expect(await receive(pool, queueId)).toHaveLength(4);
    await foldCountDeltas(pool, queueId);
    const { rows } = await pool.query(
      `select distinct on (queue_id) retention_seconds from trunkline.queue_progress
      where queue_id = $1 order by queue_id, version desc`,
      [queueId],
    );
    expect(rows).toEqual([{ retention_seconds: 86_400 }]);
  });

  it('does not lower a mark in a rescan that has passed expired messages', async () => {
    const queueId = await createQueueWithExpired(60_000);
    await send(pool, queueId, ['young']);
    for (let round = 1; round <= 4; round += 1) {
      await foldCountDeltas(pool, queueId);
    }
    const markOf = async () =>
      (
        await pool.query(
          'select max(visible_from) as mark from trunkline.queue_progress where queue_id = $1',
          [queueId],
        )
      ).rows;
    const before = await markOf();
    expect(await rescanLowWaterMarks(pool)).toEqual([]);
    expect(await markOf()).toEqual(before);
  });
});
