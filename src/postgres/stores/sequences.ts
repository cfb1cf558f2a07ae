import type { Pool } from 'pg';

/**
 * Moves sequences up that are behind the rows that they numbered, as in a database that logical replication has filled.
 * It takes only a few look-ups when none is behind.
 *
 * @returns whether they were behind
 */
export async function catchUpSequences(pool: Pool): Promise<boolean> {
  const { rows } = await pool.query<{ were_behind: boolean }>(
    'select trunkline._catch_up_sequences() as were_behind',
  );
  return rows[0]?.were_behind ?? false;
}
