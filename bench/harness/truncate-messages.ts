import type { Client } from 'pg';

/**
 * Removes all messages, and the dead rows that earlier ones have left, as it is done for the other contenders.
 * Dead rows would slow down the next measurement, and vacuum would take part in it.
 */
export async function truncateMessages(client: Client): Promise<void> {
  await client.query(`
    truncate trunkline.messages, trunkline.message_groups, trunkline.message_group_names,
      trunkline.deduplications, trunkline.count_deltas`);
  // The row stays because a queue in steady use has an in-flight sample, and a new one takes about a second.
  await client.query('update trunkline.queue_progress set removed = added');
}
