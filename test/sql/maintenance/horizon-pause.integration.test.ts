import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { createQueue, send } from '../../support/standard-calls.ts';
import { onlyItem } from '../../support/values.ts';

const { pool } = useDatabase();

/** Sends one batch per run, and returns the pause after the first run that folds any. */
async function pauseAfterBatchesOf(size: number): Promise<number> {
  const queueId = await createQueue(pool);
  let pauseMs = 0;
  await expect
    .poll(
      async () => {
        // Deltas must not pile up while a transaction in another database holds the horizon back.
        await pool.query('delete from trunkline.count_deltas');
        await send(pool, queueId, Array(size).fill('body'));
        await pool.query('select trunkline._advance_commit_horizon()');
        await send(pool, queueId, Array(size).fill('body'));
        const { rows } = await pool.query<{ pause_ms: number }>(
          `select pause_ms from trunkline._run_maintenance_task('advance commit horizon', null)`,
        );
        pauseMs = onlyItem(rows).pause_ms;
        return pauseMs;
      },
      { timeout: 20_000, interval: 10 },
    )
    // This pause means that nothing was folded.
    .not.toBe(500);
  return pauseMs;
}

it('advances the low-water marks more often when few statements carry many messages', async () => {
  expect(await pauseAfterBatchesOf(1)).toBe(2_000);
  expect(await pauseAfterBatchesOf(100)).toBe(300);
});

it('pauses in proportion after a slow rescan of the low-water marks', async () => {
  const holder = await pool.connect();
  try {
    await holder.query(
      `begin; select pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'))`,
    );
    const run = pool.query(
      `select pause_ms from trunkline._run_maintenance_task('rescan low-water marks', null)`,
    );
    await untilStatementsWait(pool, 'rescan low-water marks');
    await holder.query('select pg_sleep(1.1); commit');
    expect(onlyItem((await run).rows).pause_ms).toBeGreaterThan(200_000);
  } finally {
    holder.release();
  }
});
