import { expect } from 'vitest';
import type { Connection, Instant } from './sessions.ts';
import { onlyItem } from './values.ts';

/** The private SQL functions of background work, each as one run of its service. */

/** Advances the commit horizon, and returns whether deltas were folded. */
export async function advanceCommitHorizon(
  connection: Connection,
  now?: Instant,
): Promise<boolean> {
  const { rows } = await connection.query<{ folded: string | null }>(
    'select folded from trunkline._advance_commit_horizon(p_now => $1)',
    [now],
  );
  return typeof rows[0]?.folded === 'string';
}

/** Advances the commit horizon until a statement finds no row, as soon as no other transaction holds that up. */
async function advanceUntilNoneLeft(
  connection: Connection,
  statement: string,
  values: readonly unknown[] = [],
): Promise<void> {
  await expect
    .poll(
      async () => {
        await advanceCommitHorizon(connection);
        const { rowCount } = await connection.query(statement, [...values]);
        return rowCount;
      },
      { timeout: 40_000, interval: 20 },
    )
    .toBe(0);
}

/** Folds what has been written to a queue by now. */
export async function foldCountDeltas(connection: Connection, queueId: string): Promise<void> {
  const { rows } = await connection.query<{ id: string }>(
    'insert into trunkline.count_deltas (queue_id, added, removed) values ($1, 0, 0) returning id',
    [queueId],
  );
  const statement = 'select from trunkline.count_deltas where id = $1';
  await advanceUntilNoneLeft(connection, statement, [rows[0]?.id]);
}

/** Folds everything, without a change of a queue. */
export async function foldAllCountDeltas(connection: Connection): Promise<void> {
  await advanceUntilNoneLeft(connection, 'select from trunkline.count_deltas limit 1');
}

/**
 * Returns the time for a receive that must use the in-flight sample of the last fold. After four seconds it would count
 * instead, so this clock stops earlier.
 */
export async function timeOfFreshSample(connection: Connection, queueId: string): Promise<string> {
  const { rows } = await connection.query<{ time: string }>(
    `select least(clock_timestamp(), max(sampled_at) + interval '3 seconds')::text as time
    from trunkline.queue_progress
    where queue_id = $1`,
    [queueId],
  );
  return onlyItem(rows).time;
}

/** Returns the queues whose mark was lowered. */
export async function rescanLowWaterMarks(connection: Connection): Promise<string[]> {
  const { rows } = await connection.query<{ queue_id: string }>(
    'select queue_id from trunkline._rescan_low_water_marks()',
  );
  return rows.map((row) => row.queue_id);
}

/** As after a receive from the queue that met too many exhausted messages or idle groups. */
export async function finishReceive(
  connection: Connection,
  queueId: string,
  now?: Instant,
): Promise<void> {
  await connection.query('insert into trunkline.unfinished_receives (queue_id) values ($1)', [
    queueId,
  ]);
  await connection.query('select trunkline._finish_receive($1)', [now]);
}

export async function expireMessages(
  connection: Connection,
  limit: number,
  now?: Instant,
): Promise<number> {
  const { rows } = await connection.query<{ removed: string }>(
    'select removed from trunkline._expire_messages($1, $2)',
    [limit, now],
  );
  return Number(rows[0]?.removed);
}

export async function reapQueueTombstones(
  connection: Connection,
  limit: number,
  now?: Instant,
): Promise<number> {
  const { rows } = await connection.query<{ removed: string }>(
    'select trunkline._reap_queue_tombstones($1, $2) as removed',
    [limit, now],
  );
  return Number(rows[0]?.removed);
}

/** Reaps all deduplication ids that are due, and the rest of the FIFO history. Returns how many rows were removed. */
export async function reapFifoHistory(
  connection: Connection,
  limit: number,
  now?: Instant,
): Promise<number> {
  const { rows } = await connection.query<{ reaped: string }>(
    `select deduplications.removed + history.reaped as reaped
    from trunkline._reap_deduplications(100000, p_now => $2) as deduplications
    cross join trunkline._reap_fifo_history($1, null, $2) as history`,
    [limit, now],
  );
  return Number(rows[0]?.reaped);
}
