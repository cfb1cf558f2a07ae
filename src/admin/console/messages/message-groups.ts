import { type NotNull, sql } from 'kysely';
import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import type { Queue } from '../../../postgres/stores/queue-store.ts';
import type { GroupBacklog, MessageGroup, PausedGroups } from '../shapes.ts';

/** What a standard queue does not know of its groups. */
const unknown = {
  depth: null,
  isBlocked: false,
  blockedSince: null,
  blockedUntil: null,
  firstMessageId: null,
  firstReceiveCount: null,
  oldestSentAt: null,
  isRetrying: false,
  stuckSince: null,
  lastError: null,
};

/** Returns message groups: of a FIFO queue the stuck and the blocked ones first, of a standard queue the noisy ones. */
export async function listMessageGroups(
  statements: StatementRunner,
  queue: Queue,
  { blocked, search, limit }: { blocked?: boolean; search: string; limit: number },
): Promise<MessageGroup[]> {
  if (!queue.isFifo) {
    const noisy = await statements.typed
      .selectFrom('trunkline.noisy_groups')
      .select('group_id')
      .where('queue_id', '=', queue.id)
      .where(({ fn, val }) => fn('starts_with', ['group_id', val(search)]))
      .orderBy('noisy_since')
      .limit(limit)
      .execute();
    return blocked
      ? []
      : noisy.map(({ group_id }) => ({ ...unknown, messageGroupId: group_id, isNoisy: true }));
  }
  const groups = await statements.run<{
    group_id: string;
    depth: string;
    is_blocked: boolean;
    blocked_since: Date | null;
    blocked_until: Date | null;
    first_message_id: string;
    first_receive_count: number;
    oldest_sent_at: Date;
    is_retrying: boolean | null;
    stuck_since: Date | null;
    last_error: string | null;
  }>(
    `select listed.*, head.*
    from trunkline._require_queue($1) as queue
    cross join lateral trunkline._list_message_groups(queue, $2, $3, $4, statement_timestamp())
      with ordinality as listed
    left join lateral (
      select
        trunkline._is_retrying(message, statement_timestamp()) as is_retrying,
        trunkline._report_stuck_since(queue_id, group_id, id, message_id, statement_timestamp()) as stuck_since,
        trunkline._error_in_queue(message) as last_error
      from trunkline.messages as message
      where (listed.is_blocked or listed.first_receive_count > 0)
        and queue_id = queue.id
        and id = (select (trunkline._locate_messages(queue.id, array[listed.first_message_id]))[1])
      limit 1
    ) as head on true
    order by listed.ordinality`,
    [queue.id, blocked, search, limit],
  );
  return groups.map((group) => ({
    messageGroupId: group.group_id,
    depth: Number(group.depth),
    isBlocked: group.is_blocked,
    isNoisy: false,
    blockedSince: toText(group.blocked_since),
    blockedUntil: toText(group.blocked_until),
    firstMessageId: group.first_message_id,
    firstReceiveCount: group.first_receive_count,
    oldestSentAt: toText(group.oldest_sent_at),
    isRetrying: group.is_retrying ?? false,
    stuckSince: toText(group.stuck_since),
    lastError: group.last_error,
  }));
}

export async function listLargestGroups(
  statements: StatementRunner,
  { accountId, name }: Queue,
  limit: number,
): Promise<GroupBacklog['groups']> {
  // The argument refers to the setting, which therefore comes first.
  return await statements.run<GroupBacklog['groups'][number]>(
    `with account as materialized (select set_config('trunkline.account_id', $1, true), $2::text as queue_name)
    select
      message_group_id as "messageGroupId",
      visible::double precision,
      in_flight::double precision as "inFlight",
      delayed::double precision,
      date_part('epoch', oldest_visible_age) as "oldestVisibleSeconds",
      limited_by as "limitedBy",
      is_estimate as "isEstimate"
    from account, trunkline.group_backlog(account.queue_name, $3)`,
    [accountId, name, limit],
  );
}

const maxPausedGroups = 1_000;

/** Returns the groups that have been paused for longest. */
export async function listPausedGroups(
  statements: StatementRunner,
  { accountId, name }: Queue,
  onlyGroupId?: string,
): Promise<PausedGroups> {
  const groups = await statements.typed
    .selectFrom('trunkline.paused_groups')
    .select([
      'message_group_id as messageGroupId',
      'paused_by as pausedBy',
      'paused_until as pausedUntil',
    ])
    .where('account_id', '=', accountId)
    .where('queue_name', '=', name)
    .$if(onlyGroupId !== undefined, (query) =>
      query.where('message_group_id', '=', onlyGroupId ?? ''),
    )
    .orderBy('paused_at')
    .limit(maxPausedGroups + 1)
    .$narrowType<{ messageGroupId: NotNull; pausedBy: NotNull }>()
    .execute();
  return {
    groups: groups
      .slice(0, maxPausedGroups)
      .map((group) => ({ ...group, pausedUntil: toText(group.pausedUntil) })),
    hasMore: groups.length > maxPausedGroups,
  };
}

function toText(time: Date | null): string | null {
  return time?.toISOString() ?? null;
}

/** Whether a group stays paused beyond the seconds that were just asked for, because an earlier pause ends later. */
export async function isPausedLonger(
  statements: StatementRunner,
  endsAt: Date | null,
  seconds: number | null,
): Promise<boolean> {
  if (seconds === null || endsAt === null) {
    return seconds !== null;
  }
  const { isLonger } = await statements.typed
    .selectNoFrom(
      sql<boolean>`${endsAt}::timestamptz > clock_timestamp() + make_interval(secs => ${seconds})`.as(
        'isLonger',
      ),
    )
    .executeTakeFirstOrThrow();
  return isLonger;
}
