import type { Pool } from 'pg';
import { defaultTypes } from '../connections/default-types.ts';

/** Says whether the send that got this sequence number was dropped. Ask once for each message, in their order. */
export type DuplicateTest = (sequenceNumber: string | undefined) => boolean;

/**
 * Prepares to recognize the sends that a FIFO queue or topic drops as duplicates. Call it just before sending, on the
 * database of the queue or topic. As on AWS, a duplicate is answered like the first send, so it has a sequence number
 * that was drawn earlier. Of two equal sends at the same moment, both may pass for the first.
 */
export async function watchForDuplicates(pool: Pool, name: string): Promise<DuplicateTest> {
  if (!name.endsWith('.fifo')) {
    return () => false;
  }
  const { rows } = await pool.query<{ latest: string }>({
    text: `select trunkline._sequence_number(last_value - (not is_called)::integer) as latest
    from trunkline.messages_id_seq`,
    types: defaultTypes,
  });
  let latest = BigInt(rows[0]?.latest ?? 0);
  return (sequenceNumber) => {
    if (sequenceNumber === undefined) {
      return false;
    }
    if (BigInt(sequenceNumber) <= latest) {
      return true;
    }
    latest = BigInt(sequenceNumber);
    return false;
  };
}
