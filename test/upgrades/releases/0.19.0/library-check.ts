// Compiles only while a program that uses what 0.19.0 added to the library does.
import type { Kysely } from 'kysely';
import type { Pool } from 'pg';
import type { TrunklineViews } from '../../../../src/client/index.ts';

export function readBacklog(
  db: Kysely<TrunklineViews>,
): Promise<{ queue_name: string; visible: string }[]> {
  return db.selectFrom('trunkline.queue_backlog').select(['queue_name', 'visible']).execute();
}

export async function readTimings(pool: Pool): Promise<[Date, number, number | undefined][]> {
  const { rows } = await pool.query<TrunklineViews['trunkline.archive_timings']>(
    'select * from trunkline.archive_timings',
  );
  return rows.map((row) => [row.archived_at, row.receive_count, row.waiting_time?.seconds]);
}
