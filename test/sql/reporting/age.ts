import type { Connection } from '../../support/sessions.ts';

/** Moves a queue's messages and receives into the past. Call it before maintenance has run. */
export async function age(
  connection: Connection,
  queueName: string,
  interval: string,
): Promise<void> {
  await connection.query(
    `with queue as (select id from trunkline.queues where name = $1),
    messages as (
      update trunkline.messages
      set visible_at = visible_at - $2::interval, received_at = received_at - $2::interval
      where queue_id = (table queue)
    ),
    groups as (
      update trunkline.message_groups set visible_at = visible_at - $2::interval where queue_id = (table queue)
    )
    update trunkline.count_deltas set received_at = received_at - $2::interval where queue_id = (table queue)`,
    [queueName, interval],
  );
}
