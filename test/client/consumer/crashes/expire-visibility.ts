import { expect } from 'vitest';
import type { TestDatabase } from '../../../support/database.ts';

/** Does what the passing of the visibility timeout would, once the statements of a dead process have ended. */
export async function expireVisibility(
  { pool }: TestDatabase,
  applicationName: string,
  queueNames: string[] = [applicationName],
): Promise<void> {
  const sessions = `select from pg_stat_activity where application_name = $1`;
  await expect.poll(async () => (await pool.query(sessions, [applicationName])).rowCount).toBe(0);
  await pool.query(
    `select trunkline.change_message_visibility_batch(
      queue.name, array_agg(trunkline._receipt_handle(message.id, receipt_nonce) order by message.id), array_agg(0::bigint)
    )
    from trunkline.messages as message
    join trunkline.queues as queue on queue.id = message.queue_id
    where queue.name = any ($1) and receipt_nonce is not null and visible_at > clock_timestamp()
    group by queue.name`,
    [queueNames],
  );
}
