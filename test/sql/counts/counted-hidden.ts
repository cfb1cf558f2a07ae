import type { Connection } from '../../support/sessions.ts';

/** Divides the number of hidden messages that reports count one by one, so that a smaller queue is sampled. */
export async function divideMaxCountedHidden(
  connection: Connection,
  divisor: number,
): Promise<void> {
  const { rows } = await connection.query('select trunkline._max_counted_hidden() as count');
  await connection.query(
    `create or replace function trunkline._max_counted_hidden() returns bigint immutable parallel safe
    return ${rows[0].count / divisor}`,
  );
}
