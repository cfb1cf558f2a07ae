import type { Connection } from './sessions.ts';

export interface StoredGroups {
  count: number;
  messagesPerGroup?: number;
  isExpired: boolean;
  /** The start of the groups' IDs. */
  prefix?: string;
}

/** Adds groups, which have waited for the longer the earlier they are added. */
export async function storeGroups(
  connection: Connection,
  queueId: string,
  { count, messagesPerGroup = 1, isExpired, prefix = 'group ' }: StoredGroups,
): Promise<void> {
  await connection.query(
    `with stored as (
      insert into trunkline.messages
        (queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, deduplication_id, body)
      select
        $1::bigint, nextval('trunkline.messages_id_seq'), clock_timestamp(),
        clock_timestamp() - case when $4 then interval '30 days' else '0' end,
        gen_random_uuid(), 'sender', $5::text || gen_random_uuid(), 'id', 'receivable'
      from generate_series(1, $2)
      returning *
    ),
    more as (
      insert into trunkline.messages
        (queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, deduplication_id, body)
      select
        queue_id, nextval('trunkline.messages_id_seq'), visible_at, sent_at, gen_random_uuid(), sender_id, group_id, 'id', body
      from stored
      cross join generate_series(2, $3)
    ),
    named as (
      insert into trunkline.message_group_names (queue_id, group_id) select queue_id, group_id from stored
    )
    insert into trunkline.message_groups (queue_id, group_id, head_id, visible_at)
    select queue_id, group_id, id, visible_at from stored`,
    [queueId, count, messagesPerGroup, isExpired, prefix],
  );
}
