import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue, purgeQueue } from '../../support/standard-calls.ts';

const { pool } = useDatabase();

const inSeconds = (seconds: number): Date => new Date(Date.now() + seconds * 1_000);
const hours = 3_600;

/** Forwards a message that has waited for five seconds, and returns whether the queue has kept it. */
async function keepsMessageAt(queueId: string, now: Date): Promise<boolean> {
  const { rows } = await pool.query(
    `select message.id, (trunkline._store_transfer(
      gen_random_uuid(), null, account_id, name, false,
      json_build_array(json_build_object(
        'id', 1, 'message_id', message.id, 'sent_at', message.at, 'queued_at', message.at, 'receive_count', 0,
        'receive_count_on_arrival', 0, 'sender_id', account_id, 'body', message.id
      )),
      'other', $2, $2
    )).outcome
    from trunkline.queues, (select gen_random_uuid() as id, $2::timestamptz - interval '5 seconds' as at) as message
    where queues.id = $1`,
    [queueId, now],
  );
  expect(rows).toMatchObject([{ outcome: 'stored' }]);
  const { rowCount } = await pool.query('select from trunkline.messages where body = $1', [
    rows[0].id,
  ]);
  return rowCount === 1;
}

it('keeps forwarded messages while a purge is dated in the future', async () => {
  const queueId = await purgeQueue(pool, await createQueue(pool), inSeconds(8 * hours));
  expect(await keepsMessageAt(queueId, inSeconds(0))).toBe(true);
  expect(await keepsMessageAt(queueId, inSeconds(8 * hours - 50))).toBe(true);
});

it('forgets a future purge when the clock is set back, and remembers an earlier one', async () => {
  const [past, future] = [inSeconds(-hours), inSeconds(8 * hours)];
  const earlier = await purgeQueue(pool, await createQueue(pool), past);
  const later = await purgeQueue(pool, await createQueue(pool), future);
  await pool.query('select trunkline._rewind_to_clock(clock_timestamp())');
  expect(await keepsMessageAt(later, future)).toBe(true);
  expect(await keepsMessageAt(earlier, past)).toBe(false);
});
