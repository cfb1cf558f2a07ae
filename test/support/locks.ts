import { expect } from 'vitest';
import type { Connection } from './sessions.ts';

/** Resolves when so many statements of a database with this text in them wait for a lock. */
export async function untilStatementsWait(
  connection: Connection,
  text = '',
  count = 1,
): Promise<void> {
  await expect
    .poll(
      async () => {
        const { rows } = await connection.query(
          `select from pg_stat_activity
          where datname = current_database() and wait_event_type = 'Lock' and query like $1`,
          [`%${text}%`],
        );
        return rows.length;
      },
      { timeout: 60_000, interval: 20 },
    )
    .toBeGreaterThanOrEqual(count);
}
