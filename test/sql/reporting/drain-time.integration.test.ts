import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { pass } from './passing-time.ts';
import { backlogOf, storeMany } from './reports.ts';

const { pool } = useDatabase();

type Minute = [sent: number, deleted: number];

/** Returns the estimate in minutes after each minute of traffic. */
async function estimatesAfter(...minutes: Minute[]): Promise<(number | null)[]> {
  const queue = await createQueue(pool);
  await pass(pool, 60);
  const estimates = [];
  for (const [sent, deleted] of minutes) {
    if (sent > 0) {
      await storeMany(pool, queue, sent);
    }
    if (deleted > 0) {
      await pool.query(
        `select trunkline.delete_message_batch($1, array_agg(receipt_handle))
        from trunkline.receive_message($1, $2::integer)`,
        [queue, deleted],
      );
    }
    await pass(pool, 61);
    const { drain_seconds: seconds } = await backlogOf(pool, queue);
    estimates.push(seconds === null ? null : Math.round(seconds / 61));
  }
  return estimates;
}

it('estimates when an import will be done, until its consumers stop', async () => {
  expect(await estimatesAfter([100, 20], [0, 20], [0, 20], [0, 20], [0, 0])).toEqual([
    null,
    3,
    2,
    1,
    null,
  ]);
});

it('allows for steady arrivals, and for consumers that start in mid-minute', async () => {
  expect((await estimatesAfter([101, 0], [5, 6], [5, 25], [5, 25])).slice(2)).toEqual([4, 3]);
});

it('does not take the first seconds of new consumers for a whole minute', async () => {
  expect(await estimatesAfter([101, 0], [0, 1], [0, 20])).toEqual([null, null, 4]);
});

it('is not misled by a stall', async () => {
  const stall = Array<Minute>(2).fill([0, 0]);
  const estimates = await estimatesAfter([200, 20], [0, 20], [0, 20], ...stall, [0, 20], [0, 20]);
  expect(estimates.at(-1)).toBe(5);
});

it('has no estimate for a queue that grows, even if it sometimes falls for a minute', async () => {
  expect(await estimatesAfter([50, 20], [50, 20], [0, 20], [80, 20], [0, 20])).toEqual(
    Array(5).fill(null),
  );
});
