import { expect, vi } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import type { Connection, Instant } from '../../support/sessions.ts';
import { deleteMessages, receive, send } from '../../support/standard-calls.ts';

export const advancedWithinMs = 60_000;
vi.setConfig({ testTimeout: 90_000 });

/** A database in which time is moved by hand, and never back, as the commit horizon never goes back. */
export function useMovedTime() {
  const database = useDatabase();
  const { pool } = database;

  let nowMs = Date.UTC(2030, 0);

  function now(): Date {
    return new Date(nowMs);
  }

  function pass(seconds: number): void {
    nowMs += seconds * 1000;
  }

  async function visibleFromMs(connection: Connection, queueId: string): Promise<number> {
    const { rows } = await connection.query<{ visible_from_ms: string }>(
      `select extract(epoch from visible_from) * 1000 as visible_from_ms
      from trunkline.queue_progress
      where queue_id = $1`,
      [queueId],
    );
    return Number(rows[0]?.visible_from_ms ?? Number.NEGATIVE_INFINITY);
  }

  /** Sends, receives and deletes: what a mark moves over. */
  async function traffic(queueId: string, count = 1, at: Instant = now()): Promise<void> {
    await send(pool, queueId, Array(count).fill('traffic'), { now: at });
    const received = await receive(pool, queueId, { limit: count, now: at });
    await deleteMessages(
      pool,
      queueId,
      received.map(({ receiptHandle }) => receiptHandle),
    );
  }

  /** Advances the commit horizon until the mark reaches a time. */
  async function advanceHorizonUntil(queueId: string, atLeastMs: number): Promise<void> {
    await expect
      .poll(
        async () => {
          await traffic(queueId);
          pass(1);
          await advanceCommitHorizon(pool, now());
          return await visibleFromMs(pool, queueId);
        },
        { timeout: advancedWithinMs, interval: 5 },
      )
      .toBeGreaterThanOrEqual(atLeastMs);
  }

  return { database, pool, now, pass, traffic, visibleFromMs, advanceHorizonUntil };
}
