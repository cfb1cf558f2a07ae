import type { ClientBase, Pool } from 'pg';
import { defaultTypes } from '../connections/default-types.ts';

export const sequencesNotice = 'Advanced sequences that were behind the stored rows.';

/**
 * Moves sequences up that are behind the rows that they numbered, as in a database that logical replication has filled.
 * It takes only one look-up per queue when none is behind.
 *
 * @returns whether they were behind
 */
export async function catchUpSequences(connection: ClientBase | Pool): Promise<boolean> {
  const { rows } = await connection.query<{ were_behind: boolean }>({
    text: 'select trunkline._catch_up_sequences() as were_behind',
    types: defaultTypes,
  });
  return rows[0]?.were_behind ?? false;
}
