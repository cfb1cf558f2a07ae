import type { Connection, Instant } from '../../support/sessions.ts';
import { requireDefined } from '../../support/values.ts';

/** Sends many messages of one group, or without a group, with the same body. */
export async function sendMany(
  connection: Connection,
  queueId: string,
  groupId: string | null,
  count: number,
  options: { body?: string; delaySeconds?: number; now?: Instant } = {},
): Promise<void> {
  await connection.query(
    `select trunkline._send_standard_messages_returning_ids(
      trunkline._require_queue($1),
      array(select gen_random_uuid() from generate_series(1, $3)),
      array_fill($4::text, array[$3::integer]),
      array_fill(1, array[$3::integer]),
      array_fill($5::integer, array[$3::integer]),
      null,
      null,
      array_fill($2::text, array[$3::integer]),
      array_fill('sender'::text, array[$3::integer]),
      $6
    )`,
    [
      queueId,
      groupId,
      count,
      options.body ?? groupId ?? 'no group',
      options.delaySeconds ?? 0,
      options.now,
    ],
  );
}

/** One run of the background work on a queue. Returns whether there is more to do. */
export async function findNoisyGroupsOnce(
  connection: Connection,
  queueId: string,
  now?: Instant,
  limit = 5_000,
): Promise<boolean> {
  const { rows } = await connection.query<{ has_more: boolean }>(
    'select trunkline._find_noisy_groups($1, $2, $3) as has_more',
    [queueId, limit, now],
  );
  return requireDefined(rows[0]).has_more;
}

/** All that is to do on a queue. Returns in how many runs it was done. */
export async function findNoisyGroups(
  connection: Connection,
  queueId: string,
  now?: Instant,
  limit?: number,
): Promise<number> {
  let runs = 1;
  while (await findNoisyGroupsOnce(connection, queueId, now, limit)) {
    runs += 1;
    if (runs > 1_000) {
      throw new Error('There is always more to do.');
    }
  }
  return runs;
}

export async function noisyGroups(connection: Connection, queueId: string): Promise<string[]> {
  const { rows } = await connection.query<{ group_id: string; has_noisy_groups: boolean }>(
    'select group_id from trunkline.noisy_groups where queue_id = $1 order by group_id',
    [queueId],
  );
  return rows.map(({ group_id }) => group_id);
}

/** How many messages of each group are preferred. A message without a group counts under an empty name. */
export async function preferredMessages(
  connection: Connection,
  queueId: string,
): Promise<Record<string, number>> {
  const { rows } = await connection.query<{ group_id: string; count: number }>(
    `select coalesce(group_id, '') as group_id, count(*)::integer as count
    from trunkline.messages
    where queue_id = $1 and is_preferred
    group by group_id`,
    [queueId],
  );
  return Object.fromEntries(rows.map(({ group_id, count }) => [group_id, count]));
}
