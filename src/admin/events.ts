import { sql } from 'kysely';
import type { TypedDatabase } from '../postgres/statements/typed-database.ts';
import type { QueueEvent } from './event-shapes.ts';

export interface EventQuery {
  accountId: string;
  queueName?: string | undefined;
  action?: string | undefined;
  withinSeconds?: number | undefined;
  limit: number;
  /** Leaves out the IDs of message groups. */
  hidesGroups?: boolean;
}

type Changes = Record<string, { from?: unknown; to?: unknown }>;

/** Returns the latest events of one database, the newest first. */
export async function readEvents(
  database: TypedDatabase,
  { accountId, queueName, action, withinSeconds, limit, hidesGroups }: EventQuery,
): Promise<QueueEvent[]> {
  const rows = await database
    .selectFrom('trunkline.queue_events')
    .select([
      // The microseconds keep the events of one transaction in order.
      sql<string>`to_char(occurred_at at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')`.as(
        'occurredAt',
      ),
      'queue_name as queueName',
      'action',
      'actor',
      'source',
      'login_role as loginRole',
      'application_name as applicationName',
      sql`details - ${hidesGroups ? 'message_group_id' : ''}::text`.as('details'),
    ])
    .where('account_id', '=', accountId)
    .$if(queueName !== undefined, (all) => all.where('queue_name', '=', queueName ?? ''))
    .$if(action !== undefined, (all) => all.where('action', '=', action ?? ''))
    .$if(withinSeconds !== undefined, (all) =>
      all.where('occurred_at', '>', sql<Date>`now() - make_interval(secs => ${withinSeconds})`),
    )
    .orderBy('occurred_at', 'desc')
    .limit(limit)
    .$castTo<Omit<QueueEvent, 'summary'>>()
    .execute();
  return rows.map((row) => ({ ...row, summary: summarize(row.details) }));
}

/** A queue that has moved has events in several databases. */
export function mergeEvents(lists: readonly QueueEvent[][]): QueueEvent[] {
  return lists.flat().sort((a, b) => (a.occurredAt < b.occurredAt ? 1 : -1));
}

function summarize({
  changes = {},
  schedule_name,
  message_group_id,
  message_count,
  ...rest
}: QueueEvent['details']): string {
  return [
    ...(schedule_name === undefined ? [] : [`schedule ${schedule_name}`]),
    ...(message_group_id === undefined ? [] : [`group ${message_group_id}`]),
    ...(typeof message_count !== 'number'
      ? []
      : [`${message_count.toLocaleString('en')} message${message_count === 1 ? '' : 's'}`]),
    ...Object.entries(rest).map(([name, value]) => `${name}: ${value}`),
    ...Object.entries(changes as Changes).map(([name, { from, to }]) => {
      if (to === undefined) {
        return name;
      }
      return from === null ? `${name}: ${to}` : `${name}: ${from} → ${to ?? 'none'}`;
    }),
  ].join(', ');
}
