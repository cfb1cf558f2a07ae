import type { Connection } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';

/** Reports as a dashboard reads them. Ages and times to go come in seconds, counts as numbers. */

export interface Backlog {
  queue_type: string;
  visible: number;
  in_flight: number;
  delayed: number;
  oldest_visible_seconds: number | null;
  oldest_in_flight_seconds: number | null;
  dead_letters_waiting: number | null;
  in_per_minute: number | null;
  out_per_minute: number | null;
  drain_seconds: number | null;
  noisy_groups: number;
  left_to_move: number | null;
}

export async function backlogOf(connection: Connection, queueName: string): Promise<Backlog> {
  const { rows } = await connection.query<Backlog>(
    `select
      queue_type,
      visible::integer,
      in_flight::integer,
      delayed::integer,
      extract(epoch from oldest_visible_age)::double precision as oldest_visible_seconds,
      extract(epoch from oldest_in_flight_age)::double precision as oldest_in_flight_seconds,
      dead_letters_waiting::integer,
      in_per_minute::double precision,
      out_per_minute::double precision,
      extract(epoch from estimated_drain_time)::double precision as drain_seconds,
      noisy_groups::integer,
      left_to_move::integer
    from trunkline.queue_backlog
    where queue_name = $1`,
    [queueName],
  );
  return onlyItem(rows);
}

export interface GroupBacklog {
  message_group_id: string;
  depth: number;
  is_blocked: boolean;
  blocked_since: Date | null;
  blocked_until: Date | null;
  blocked_by_message_id: string | null;
  blocked_by_receive_count: number | null;
  oldest_sent_at: Date;
}

export async function groupsOf(connection: Connection, queueName: string): Promise<GroupBacklog[]> {
  const { rows } = await connection.query<GroupBacklog>(
    `select *, depth::integer
    from trunkline.message_group_backlog
    where queue_name = $1
    order by message_group_id`,
    [queueName],
  );
  return rows;
}

export interface Sample {
  sampled_at: Date;
  visible: number;
  in_flight: number;
  delayed: number;
  added: number | null;
  removed: number | null;
  elapsed_seconds: number | null;
}

export async function historyOf(connection: Connection, queueName: string): Promise<Sample[]> {
  const { rows } = await connection.query<Sample>(
    `select
      sampled_at,
      visible::integer,
      in_flight::integer,
      delayed::integer,
      added::integer,
      removed::integer,
      extract(epoch from elapsed)::double precision as elapsed_seconds
    from trunkline.queue_history
    where queue_name = $1
    order by sampled_at`,
    [queueName],
  );
  return rows;
}

export const outcomeNames = [
  'sent',
  'deleted',
  'failed',
  'dead_lettered',
  'expired',
  'discarded',
] as const;

export type Outcomes = Record<(typeof outcomeNames)[number], number>;

/** Sums the outcomes over the whole history of a queue. */
export async function outcomesOf(connection: Connection, queueName: string): Promise<Outcomes> {
  const sums = outcomeNames.map((name) => `coalesce(sum(${name}), 0)::integer as ${name}`);
  const { rows } = await connection.query<Outcomes>(
    `select ${sums} from trunkline.queue_history where queue_name = $1`,
    [queueName],
  );
  return onlyItem(rows);
}

/** When figures were sampled, and up to which changes; in milliseconds. */
export interface SamplePosition {
  is_sampled: boolean;
  sampled_at: Date;
  delta_id: string | null;
  queue_id: string | null;
}

/** Samples queues as of a time: those that changed since another, or all. */
export async function sampleSince(
  connection: Connection,
  last: SamplePosition | undefined,
  at: Date,
): Promise<SamplePosition> {
  const { rows } = await connection.query<SamplePosition>(
    'select * from trunkline._sample_statistics($1, $2, $3, $4)',
    [last?.sampled_at, last?.delta_id, last?.queue_id, at],
  );
  return onlyItem(rows);
}

/**
 * Samples all queues as of a time; returns whether there was a change and this was the first to do so in that minute.
 */
export async function sample(connection: Connection, at: Date): Promise<boolean> {
  return (await sampleSince(connection, undefined, at)).is_sampled;
}

/** Stores many visible messages. `group` and `source` are SQL expressions of `number`; `idStep` spreads the IDs. */
export async function storeMany(
  connection: Connection,
  queueName: string,
  count: number,
  { group = 'null', source = 'null', idStep = 1 } = {},
): Promise<void> {
  await connection.query(
    `with queue as (select id from trunkline.queues where name = $1),
    reserved as materialized (
      select setval('trunkline.messages_id_seq', nextval('trunkline.messages_id_seq') + $2::bigint * $3::bigint) as last_id
    ),
    counted as (insert into trunkline.count_deltas (queue_id, added, removed) select id, $2, 0 from queue)
    insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, message_id, sender_id, body, group_id, dead_letter_source_arn
    )
    select
      queue.id, last_id - number * $3, now(), now(), gen_random_uuid(), 'sender', 'x', ${group},
      'arn:aws:sqs:us-east-1:000000000000:' || ${source}
    from queue, reserved, generate_series($2, 1, -1) as number`,
    [queueName, count, idStep],
  );
}
