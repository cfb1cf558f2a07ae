import type { Pool } from 'pg';
import { expect } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { createQueue, receive, send } from '../../support/standard-calls.ts';

/** The lowest quota that samples enforce all the way. Its sampling interval is 1.2 seconds. */
export const quota = 20_001;

/** Adds messages that were received at `now` and stay in flight for an hour. */
export async function holdMany(
  pool: Pool,
  queueId: string,
  count: number,
  now: Date,
): Promise<void> {
  await pool.query(
    `with counted as (insert into trunkline.count_deltas (queue_id, added, removed) values ($1, $2::integer, 0))
    insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, received_at, receive_count, receipt_nonce, message_id, sender_id, body
    )
    select
      $1, nextval('trunkline.messages_id_seq'), $3::timestamptz + interval '1 hour', $3, $3, 1, 'held',
      gen_random_uuid(), 'sender', 'x'
    from generate_series(1, $2)`,
    [queueId, count, now],
  );
}

/** Folds all deltas, with the clock stopped. */
export async function foldAt(pool: Pool, now: Date): Promise<void> {
  await expect
    .poll(
      async () => {
        await advanceCommitHorizon(pool, now);
        return (await pool.query('select from trunkline.count_deltas limit 1')).rowCount;
      },
      { timeout: 40_000, interval: 5 },
    )
    .toBe(0);
}

/** Creates a sampled queue that is at the quota and has 200 visible messages. Returns 100 of its receipt handles. */
export async function createFullQueue(pool: Pool, now: Date) {
  const queueId = await createQueue(pool);
  await send(pool, queueId, Array(300).fill('body'), { now });
  const held = await receive(pool, queueId, { limit: 100, visibilityTimeoutSeconds: 3_600, now });
  await holdMany(pool, queueId, quota - 100, now);
  await foldAt(pool, now);
  return { queueId, handles: held.map(({ receiptHandle }) => receiptHandle) };
}
