import { randomUUID } from 'node:crypto';
import type { Pool } from 'pg';
import { onTestFinished } from 'vitest';
import type { ByteBudget } from '../../src/engine/byte-budget.ts';

export const mebibyte = 1_048_576;

/** Creates a queue of messages that begin with their numbers, in groups of ten. Returns its name. */
export async function createBacklog(
  pool: Pool,
  count: number,
  { bytes = mebibyte, isFifo = false } = {},
): Promise<string> {
  const name = `${randomUUID()}${isFifo ? '.fifo' : ''}`;
  await pool.query('select trunkline.create_queue($1, $2::jsonb)', [
    name,
    { VisibilityTimeout: '600', ...(isFifo && { FifoQueue: 'true' }) },
  ]);
  await pool.query(
    `select trunkline.send(
      $1, rpad(number::text, 4) || repeat(' ', $3::integer - 4), message_group_id => (number / 10)::text,
      message_deduplication_id => case when $4 then number::text end
    )
    from generate_series(0, $2::integer - 1) as number`,
    [name, count, bytes, isFifo],
  );
  return name;
}

/** Takes room as other clients would, until the returned function is called or the test ends. */
export function occupy(budget: ByteBudget, mebibytes: number, holder = 'others'): () => void {
  let bytes = mebibytes * mebibyte;
  const release = () => {
    budget.add(holder, -bytes);
    bytes = 0;
  };
  budget.add(holder, bytes);
  onTestFinished(release);
  return release;
}
