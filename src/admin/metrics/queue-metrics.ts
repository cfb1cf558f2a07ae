import { type NotNull, sql } from 'kysely';
import { Counter, Gauge, Registry } from 'prom-client';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import { countDeadLetters, type DeadLetterQueue } from '../dead-letter-counter.ts';
import type { Metric } from './metric.ts';
import { sharedQuery } from './shared-query.ts';

interface DatabaseFigures {
  dead_rows: number;
  oldest_snapshot_seconds: number;
}

interface QueueStats {
  account_id: string;
  queue_name: string;
  visible: number;
  in_flight: number;
  delayed: number;
  retrying: number;
  sent: number;
  deleted: number;
  failed: number;
  timed_out: number;
  dead_lettered: number;
  discarded: number;
  expired: number;
  moved_in: number;
  moved_out: number;
  oldest_visible_seconds: number;
  oldest_message_seconds: number;
}

/** A row for each queue, and one without a queue when there is none. */
type Row = DatabaseFigures & (QueueStats | { account_id: null });

type QueueName = Pick<QueueStats, 'account_id' | 'queue_name'>;

/**
 * Returns which of the reported queues are the target of a redrive policy. Forwarding queues are included, because a
 * dead-letter queue in another database knows nothing of the policies in this one.
 */
function findDeadLetterQueues(
  statements: StatementRunner,
  rows: Row[],
  maxQueues: number,
): Promise<QueueName[]> {
  const queues = rows.filter((row) => row.account_id !== null);
  const reported = sql<QueueName>`unnest(
    ${queues.map((queue) => queue.account_id)}::text[], ${queues.map((queue) => queue.queue_name)}::text[]
  )`.as<'reported'>(sql`reported (account_id, queue_name)`);
  const forwarding = statements.typed
    .selectFrom('trunkline.queues')
    .select(['account_id', 'name as queue_name'])
    .where('forwards_to', 'is not', null)
    .limit(maxQueues);
  const targets = statements.typed
    .selectFrom(reported)
    .select(['account_id', 'queue_name'])
    .union(({ parens }) => parens(forwarding));
  return statements.typed
    .selectFrom(targets.as('target'))
    .crossJoinLateral(({ selectFrom }) =>
      selectFrom('trunkline.queues as source')
        .select('source.name')
        .whereRef('source.account_id', '=', 'target.account_id')
        .where('source.dead_letter_target_arn', 'is not', null)
        .whereRef(sql`split_part(source.dead_letter_target_arn, ':', 6)`, '=', 'target.queue_name')
        // Keeps the planner on the index queues_dead_letter_target.
        .orderBy('source.name', (order) => order.collate('C'))
        .limit(sql.lit(1))
        .as('first_source'),
    )
    .select(['account_id', 'queue_name'])
    .execute();
}

type TaggedQueue = QueueName & { finish_within: string };

/** Returns which of these queues have a valid tag `trunkline:finish-within`. */
function findTaggedQueues(
  statements: StatementRunner,
  queues: QueueName[],
): Promise<TaggedQueue[]> {
  return statements.run<TaggedQueue>(
    `select account_id, queue_name, tags ->> 'trunkline:finish-within' as finish_within
    from unnest($1::text[], $2::text[]) as given (account_id, queue_name)
    cross join lateral (
      select tags from trunkline.queues where account_id = given.account_id and name = given.queue_name limit 1
    ) as queue
    where trunkline._finish_within_seconds(tags) is not null`,
    [queues.map((queue) => queue.account_id), queues.map((queue) => queue.queue_name)],
  );
}

type PausedQueue = QueueName & { paused_at: Date; paused_by: string };

/** Includes queues that have too few messages for the other metrics. */
function findPausedQueues(statements: StatementRunner, maxQueues: number): Promise<PausedQueue[]> {
  return statements.typed
    .selectFrom('trunkline.queues')
    .select(['account_id', 'name as queue_name', 'paused_at', 'paused_by'])
    .where('paused_at', 'is not', null)
    .orderBy('paused_at')
    .limit(maxQueues)
    .$narrowType<{ paused_at: NotNull; paused_by: NotNull }>()
    .execute();
}

/** Includes queues that have too few messages for the other metrics. */
function findLimitedQueues(statements: StatementRunner, maxQueues: number) {
  return statements.typed
    .selectFrom('trunkline.queues as queue')
    .select([
      'account_id',
      'name as queue_name',
      'max_in_flight',
      'max_per_second',
      'max_in_flight_per_group',
    ])
    .select(
      sql<string | null>`case
        when paused_at is null
          and trunkline._oldest_message(id, trunkline._message_low_water_mark(queue), statement_timestamp()) is not null
        then trunkline._report_reached_limit(id, statement_timestamp())
      end`.as('reached'),
    )
    .where((eb) =>
      eb('max_in_flight', 'is not', null)
        .or('max_per_second', 'is not', null)
        .or('max_in_flight_per_group', 'is not', null),
    )
    .orderBy('id')
    .limit(maxQueues)
    .execute();
}

type LimitedQueue = Awaited<ReturnType<typeof findLimitedQueues>>[number];

/** Returns the largest counts. The source is empty for messages that were sent directly. */
function countsBySource(queues: readonly DeadLetterQueue[], limit: number) {
  return queues
    .flatMap(({ accountId: account, name: queue, contents }) => {
      const counts = new Map(contents?.bySource);
      const fromSources = [...counts.values()].reduce((sum, count) => sum + count, 0);
      counts.set('', (contents?.size ?? 0) - fromSources);
      return [...counts].map(([source, count]) => ({ labels: { account, queue, source }, count }));
    })
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count)
    .slice(0, limit);
}

const queueLabels = ['account', 'queue'] as const;

/** The figures of the queues with most messages. They are in the database, so all servers have the same. */
export class QueueMetrics {
  readonly #read: () => Promise<
    | {
        rows: Row[];
        deadLetterQueues: QueueName[];
        pausedQueues: PausedQueue[];
        taggedQueues: TaggedQueue[];
        limitedQueues: LimitedQueue[];
        deadLetters: ReturnType<typeof countsBySource>;
      }
    | undefined
  >;
  readonly #registry = new Registry();
  readonly #databaseUp = this.#gauge(
    'trunkline_database_up',
    'Whether the database answered when it was asked for the metrics of queues: 1 or 0.',
  );
  readonly #deadRows = this.#gauge(
    'trunkline_dead_message_rows',
    'Rows of deleted messages that vacuum has not removed yet.',
  );
  readonly #oldestSnapshot = this.#gauge(
    'trunkline_oldest_snapshot_age_seconds',
    'For how long the oldest snapshot has kept dead rows from being removed.',
  );
  readonly #messages = this.#gauge('trunkline_queue_messages', 'Messages in a queue.', [
    ...queueLabels,
    'state',
  ]);
  // A metric of its own, because sums over the states above would count these messages twice.
  readonly #retrying = this.#gauge(
    'trunkline_queue_retrying_messages',
    'Messages in flight that were failed or released, and are not due yet.',
    queueLabels,
  );
  readonly #oldestVisibleAge = this.#gauge(
    'trunkline_queue_oldest_visible_age_seconds',
    'For how long the message that is visible longest has been visible; 0 when none is.',
    queueLabels,
  );
  readonly #oldestMessageAge = this.#gauge(
    'trunkline_queue_oldest_message_age_seconds',
    'The time since the oldest message became due, whether it is visible or in flight; 0 when there is none.',
    queueLabels,
  );
  readonly #finishWithinInfo = this.#gauge(
    'trunkline_queue_finish_within_info',
    'Has the value 1 for a queue with the tag trunkline:finish-within.',
    [...queueLabels, 'finish_within'],
  );
  readonly #deadLetterInfo = this.#gauge(
    'trunkline_queue_dead_letter_info',
    'Has the value 1 for a queue that is the target of a redrive policy.',
    queueLabels,
  );
  readonly #deadLetters = this.#gauge(
    'trunkline_queue_dead_letters',
    'Messages in a dead-letter queue, by the queue that they came from.',
    [...queueLabels, 'source'],
  );
  readonly #pausedAt = this.#gauge(
    'trunkline_queue_paused_timestamp_seconds',
    'When a queue was paused, in Unix time. Retention keeps running while it is.',
    [...queueLabels, 'paused_by'],
  );
  readonly #limit = this.#gauge('trunkline_queue_limit', 'The value of a limit that a queue has.', [
    ...queueLabels,
    'limit',
  ]);
  readonly #limited = this.#gauge(
    'trunkline_queue_limited',
    'Whether a limit holds back visible messages: 1 or 0.',
    [...queueLabels, 'limit'],
  );
  readonly #sent = this.#counter('sent', 'Messages sent to a queue.', queueLabels);
  readonly #deleted = this.#counter('deleted', 'Messages that consumers deleted.', queueLabels);
  readonly #failed = this.#counter(
    'failed',
    'Attempts that consumers reported as failed.',
    queueLabels,
  );
  readonly #timedOut = this.#counter(
    'timed_out',
    'Deliveries that ended without a delete, a failure or a release.',
    queueLabels,
  );
  readonly #deadLettered = this.#counter(
    'dead_lettered',
    'Messages that a queue moved to its dead-letter queue.',
    queueLabels,
  );
  readonly #discarded = this.#counter(
    'discarded',
    'Messages discarded, or canceled by key.',
    queueLabels,
  );
  readonly #expired = this.#counter(
    'expired',
    'Messages removed after their retention.',
    queueLabels,
  );
  readonly #moved = this.#counter('moved', 'Messages moved from or to another queue.', [
    ...queueLabels,
    'direction',
  ]);

  constructor(statements: StatementRunner, maxQueues: number) {
    this.#read = sharedQuery(async () => {
      const rows = await statements.run<Row>(
        `select account_id, queue_name, visible::double precision, in_flight::double precision,
            delayed::double precision, sent::double precision, deleted::double precision, expired::double precision,
            failed::double precision, dead_lettered::double precision, discarded::double precision,
            moved_in::double precision, moved_out::double precision, timed_out::double precision,
            coalesce(extract(epoch from oldest_message_age), 0)::double precision as oldest_message_seconds,
            coalesce(extract(epoch from oldest_visible_age), 0)::double precision as oldest_visible_seconds,
            case
              when in_flight > 0 then least(trunkline._sampled_retrying(account_id, queue_name), in_flight) else 0
            end::double precision as retrying,
            dead_rows, oldest_snapshot_seconds
          from (
            select coalesce(sum(n_dead_tup), 0)::double precision as dead_rows
            from pg_stat_user_tables
            where schemaname = 'trunkline' and relname = 'messages'
          ) as vacuum
          cross join (
            select
              coalesce(extract(epoch from clock_timestamp() - min(xact_start)), 0)::double precision
                as oldest_snapshot_seconds
            from pg_stat_activity
            where backend_xmin is not null and pid <> pg_backend_pid() and backend_type <> 'autovacuum worker'
          ) as snapshots
          left join trunkline._metrics_of_queues($1) on true`,
        [maxQueues],
      );
      const deadLetterQueues = await findDeadLetterQueues(statements, rows, maxQueues);
      const addresses = deadLetterQueues.map((row) => ({
        accountId: row.account_id,
        name: row.queue_name,
      }));
      const pausedQueues = await findPausedQueues(statements, maxQueues);
      const reported = [...rows.filter((row) => row.account_id !== null), ...pausedQueues];
      return {
        rows,
        deadLetterQueues,
        deadLetters: countsBySource(await countDeadLetters(statements, addresses), maxQueues),
        pausedQueues,
        taggedQueues: await findTaggedQueues(statements, reported),
        limitedQueues: await findLimitedQueues(statements, maxQueues),
      };
    });
  }

  /** Leaves queues out when the database does not answer. */
  async collect(): Promise<Metric[]> {
    const found = await this.#read();
    this.#registry.resetMetrics();
    this.#databaseUp.set(found === undefined ? 0 : 1);
    // Gauges without labels are 0 after a reset, which would end an alert.
    this.#deadRows.remove();
    this.#oldestSnapshot.remove();
    for (const row of found?.rows ?? []) {
      this.#deadRows.set(row.dead_rows);
      this.#oldestSnapshot.set(row.oldest_snapshot_seconds);
      if (row.account_id !== null) {
        this.#setQueue(row);
      }
    }
    for (const { account_id: account, queue_name: queue } of found?.deadLetterQueues ?? []) {
      this.#deadLetterInfo.set({ account, queue }, 1);
    }
    for (const { labels, count } of found?.deadLetters ?? []) {
      this.#deadLetters.set(labels, count);
    }
    for (const paused of found?.pausedQueues ?? []) {
      const { account_id: account, queue_name: queue, paused_at, paused_by } = paused;
      this.#pausedAt.set({ account, queue, paused_by }, paused_at.getTime() / 1_000);
    }
    this.#setTags(found?.taggedQueues ?? []);
    this.#setLimits(found?.limitedQueues ?? []);
    return await this.#registry.getMetricsAsJSON();
  }

  #setTags(queues: readonly TaggedQueue[]): void {
    for (const { account_id: account, queue_name: queue, finish_within } of queues) {
      this.#finishWithinInfo.set({ account, queue, finish_within }, 1);
    }
  }

  #setLimits(queues: readonly LimitedQueue[]): void {
    for (const { account_id: account, queue_name: queue, reached, ...values } of queues) {
      for (const [limit, value] of Object.entries(values)) {
        if (value !== null) {
          this.#limit.set({ account, queue, limit }, value);
          this.#limited.set({ account, queue, limit }, Number(reached === limit));
        }
      }
    }
  }

  #setQueue(row: QueueStats): void {
    const labels = { account: row.account_id, queue: row.queue_name };
    for (const state of ['visible', 'in_flight', 'delayed'] as const) {
      this.#messages.set({ ...labels, state }, row[state]);
    }
    this.#retrying.set(labels, row.retrying);
    this.#oldestVisibleAge.set(labels, row.oldest_visible_seconds);
    this.#oldestMessageAge.set(labels, row.oldest_message_seconds);
    this.#sent.inc(labels, row.sent);
    this.#deleted.inc(labels, row.deleted);
    this.#failed.inc(labels, row.failed);
    this.#timedOut.inc(labels, row.timed_out);
    this.#deadLettered.inc(labels, row.dead_lettered);
    this.#discarded.inc(labels, row.discarded);
    this.#expired.inc(labels, row.expired);
    this.#moved.inc({ ...labels, direction: 'in' }, row.moved_in);
    this.#moved.inc({ ...labels, direction: 'out' }, row.moved_out);
  }

  #gauge<Label extends string>(
    name: string,
    help: string,
    labelNames: readonly Label[] = [],
  ): Gauge<Label> {
    return new Gauge({ name, help, labelNames, registers: [this.#registry] });
  }

  #counter<Label extends string>(
    what: string,
    help: string,
    labelNames: readonly Label[],
  ): Counter<Label> {
    const name = `trunkline_queue_messages_${what}_total`;
    return new Counter({ name, help, labelNames, registers: [this.#registry] });
  }
}
