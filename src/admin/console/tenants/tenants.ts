import type { Access, Resource } from '../../../access/access.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import { keepAllowed } from '../access/visibility.ts';
import { isAllowed } from '../console-app.ts';
import { groupPauseActions, longestPauseSeconds } from './tenant-rules.ts';
import type {
  PausedTenant,
  PausedTenants,
  PausedTenantsQuery,
  TenantQueue,
  TenantQueues,
} from './tenant-shapes.ts';

const maxNamedQueues = 20;

/** A group that is derived from a key is a hash, so its pause records the key after the user: `ann (for Acme Ltd)`. */
export function signPause(userName: string, key: string): string {
  return `${userName} (for ${key})`;
}

/** Splits what `signPause` has joined. */
const signedPause = String.raw`^(.*?) \(for (.*)\)$`;

interface QueueRow extends TenantQueue {
  id: string;
  policy: string | null;
  tags: Resource['tags'];
}

type ReadQueue = TenantQueue & { id: string; mayPause: boolean };

/**
 * Returns the queues of one database whose groups the caller may see.
 *
 * @param paused selects the queues in which this tenant is paused, or with `true` any tenant
 */
async function readQueues(
  statements: StatementRunner,
  access: Access,
  paused: string | boolean,
): Promise<ReadQueue[]> {
  const { accountId } = access;
  const rows = await statements.run<QueueRow>(
    `select
      id::text, name, policy, tags,
      trunkline._is_job(queue) and not trunkline._is_hook(queue) as "isJob",
      trunkline._group_of_key(queue, 'key') is not null as "hasKeyGroups",
      message_retention_seconds as "retentionSeconds",
      message_retention_seconds - coalesce((
        select date_part('epoch', now() - (trunkline._find_oldest_due(queue, now())).first_sent_at)
        from trunkline._queue_totals(queue.id) as totals
        -- A job keeps its messages for ten years, which no pause comes near.
        where message_retention_seconds < 2 * $4 and totals.added > totals.removed
      ), 0) as "secondsToExpiry"
    from trunkline.queues as queue
    where account_id = $1 and forwards_to is null and (not $2 or has_group_pauses and exists (
      select from trunkline.group_pauses
      where queue_id = queue.id and ends_at > now() and ($3::text is null or group_id = trunkline._key_as_group_id($3))
    ))`,
    [accountId, paused !== false, typeof paused === 'string' ? paused : null, longestPauseSeconds],
  );
  const may = (action: string, { name, policy, tags }: QueueRow): boolean =>
    isAllowed(access, action, { accountId, name, policy: policy ?? undefined, tags });
  const viewable = await keepAllowed(rows, (row) => may('ReceiveMessage', row));
  const pausable = new Set(
    await keepAllowed(viewable, (row) => groupPauseActions.every((action) => may(action, row))),
  );
  return viewable.map((row) => {
    const { policy: _policy, tags: _tags, ...queue } = row;
    return { ...queue, mayPause: pausable.has(row) };
  });
}

/** Returns the queues in which the caller may pause a tenant, or resume the given one. */
export async function listTenantQueues(
  databases: Databases,
  access: Access,
  paused: string | undefined,
): Promise<TenantQueues> {
  const lists = await databases.queryAll(({ statements }) =>
    readQueues(statements, access, paused ?? false),
  );
  const queues = new Map(lists.flat().map((queue) => [queue.name, queue]));
  return {
    queues: [...queues.values()]
      .filter(({ mayPause }) => mayPause)
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
  };
}

/** Lists the paused groups of all queues whose groups the caller may see, in the order of their IDs. */
export async function listPausedTenants(
  databases: Databases,
  access: Access,
  { search, offset, limit }: PausedTenantsQuery,
): Promise<PausedTenants> {
  const end = offset + limit;
  const lists = await databases.queryAll(async ({ statements }) =>
    readPausedTenants(statements, await readQueues(statements, access, true), search, end + 1),
  );
  const tenants = new Map<string, PausedTenant>();
  for (const tenant of lists.flat()) {
    const known = tenants.get(tenant.messageGroupId);
    tenants.set(tenant.messageGroupId, known ? merge(known, tenant) : tenant);
  }
  return {
    tenants: [...tenants.values()]
      .sort((a, b) => (a.messageGroupId < b.messageGroupId ? -1 : 1))
      .slice(offset, end),
    hasMore: tenants.size > end,
  };
}

function readPausedTenants(
  statements: StatementRunner,
  queues: readonly ReadQueue[],
  search: string,
  limit: number,
): Promise<PausedTenant[]> {
  return statements.run<PausedTenant>(
    `with pause as (
      select
        queue.*, stored.*, expiry.*,
        row_number() over (partition by group_id order by expiry.is_expiring desc, name) as place
      from json_to_recordset($1::text::json)
        as queue (id bigint, name text, "retentionSeconds" integer, "secondsToExpiry" float8, "mayPause" boolean)
      cross join lateral (
        select
          group_id, min(paused_at) as paused_at, max(ends_at) as ends_at,
          (array_agg(coalesce(signed[1], paused_by) order by ends_at desc))[1] as paused_by,
          max(signed[2]) as key
        from trunkline.group_pauses
        left join lateral regexp_match(paused_by, $5) as signed on trunkline._key_as_group_id(signed[2]) = group_id
        where queue_id = queue.id and ends_at > now()
        group by group_id
      ) as stored
      cross join lateral (
        select "secondsToExpiry" <= least(date_part('epoch', stored.ends_at) - date_part('epoch', now()), $4)
      ) as expiry (is_expiring)
    )
    select
      group_id as "messageGroupId",
      coalesce(max(key), case when group_id = trunkline._key_as_group_id($2) then $2 end, group_id) as name,
      trunkline._iso_time(min(paused_at)) as "pausedAt",
      trunkline._iso_time(nullif(max(ends_at), 'infinity')) as "pausedUntil",
      trunkline._iso_time(nullif(min(ends_at), 'infinity')) as "firstEndsAt",
      (array_agg(paused_by order by ends_at desc, paused_at desc))[1] as "pausedBy",
      count(*)::integer as "queueCount",
      (count(*) filter (where is_expiring))::integer as "expiringCount",
      json_agg(
        json_build_object('name', name, 'retentionSeconds', "retentionSeconds", 'isExpiring', is_expiring)
        order by place
      ) filter (where place <= $6) as queues,
      bool_or("mayPause") as "mayResume"
    from pause
    group by group_id
    having strpos(lower(coalesce(max(key), group_id)), lower($2)) > 0 or group_id = trunkline._key_as_group_id($2)
    order by group_id collate "C"
    limit $3`,
    [JSON.stringify(queues), search, limit, longestPauseSeconds, signedPause, maxNamedQueues],
  );
}

/** Joins the pauses of a tenant in two databases. */
function merge(a: PausedTenant, b: PausedTenant): PausedTenant {
  const endsLast =
    a.pausedUntil === null || (b.pausedUntil !== null && a.pausedUntil > b.pausedUntil) ? a : b;
  return {
    ...endsLast,
    name: a.name === a.messageGroupId ? b.name : a.name,
    pausedAt: (a.pausedAt < b.pausedAt ? a : b).pausedAt,
    firstEndsAt: [a, b].flatMap(({ firstEndsAt }) => firstEndsAt ?? []).sort()[0] ?? null,
    queueCount: a.queueCount + b.queueCount,
    expiringCount: a.expiringCount + b.expiringCount,
    queues: [...a.queues, ...b.queues]
      .sort((one, other) => Number(other.isExpiring) - Number(one.isExpiring))
      .slice(0, maxNamedQueues),
    mayResume: a.mayResume || b.mayResume,
  };
}
