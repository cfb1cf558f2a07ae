import { Counter, Gauge, Registry } from 'prom-client';
import type { Metric, MetricStatements } from './metric.ts';
import { sharedQuery } from './shared-query.ts';

interface QueueName {
  account_id: string;
  queue_name: string;
}

interface QueueStats extends QueueName {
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

type PausedQueue = QueueName & { paused_at_seconds: number; paused_by: string };
type LimitedQueue = QueueName & { limits: Record<string, number>; reached: string | null };
type TaggedQueue = QueueName & { finish_within: string };
type DeadLetterQueue = QueueName & { size: number; by_source: Record<string, number> };

/** The result of `_report_queue_metrics`. */
interface Report {
  /** Null on a standby. */
  dead_rows: number | null;
  oldest_snapshot_seconds: number;
  queues: QueueStats[];
  paused_queues: PausedQueue[];
  limited_queues: LimitedQueue[];
  tagged_queues: TaggedQueue[];
  dead_letter_queues: DeadLetterQueue[];
}

async function readReport(statements: MetricStatements, maxQueues: number): Promise<Report> {
  type Row = { report: Report; snapshot_seconds: number };
  // The report covers the sessions that the schema's owner may see. This role may see others, as with pg_monitor.
  const [{ report, snapshot_seconds }] = (await statements.run<Row>(
    'select trunkline._report_queue_metrics($1) as report, trunkline._report_snapshot_metric() as snapshot_seconds',
    [maxQueues],
  )) as [Row];
  return {
    ...report,
    oldest_snapshot_seconds: Math.max(report.oldest_snapshot_seconds, snapshot_seconds),
  };
}

/** Returns the largest counts. The source is empty for messages that were sent directly. */
function countsBySource(queues: readonly DeadLetterQueue[], limit: number) {
  return queues
    .flatMap(({ account_id: account, queue_name: queue, size, by_source }) => {
      const counts = new Map(Object.entries(by_source));
      const fromSources = [...counts.values()].reduce((sum, count) => sum + count, 0);
      counts.set('', size - fromSources);
      return [...counts].map(([source, count]) => ({ labels: { account, queue, source }, count }));
    })
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count)
    .slice(0, limit);
}

const queueLabels = ['account', 'queue'] as const;

/** The figures of the queues with most messages. They are in the database, so all servers have the same. */
export class QueueMetrics {
  readonly #read: () => Promise<Report | undefined>;
  readonly #maxQueues: number;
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
    'For how long the oldest open or prepared transaction has kept dead rows from being removed.',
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

  constructor(statements: MetricStatements, maxQueues: number) {
    this.#read = sharedQuery(() => readReport(statements, maxQueues));
    this.#maxQueues = maxQueues;
  }

  /** Leaves queues out when the database does not answer. */
  async collect(): Promise<Metric[]> {
    const found = await this.#read();
    this.#registry.resetMetrics();
    this.#databaseUp.set(found === undefined ? 0 : 1);
    // Gauges without labels are 0 after a reset, which would end an alert.
    this.#deadRows.remove();
    this.#oldestSnapshot.remove();
    if (found !== undefined) {
      this.#setReport(found);
    }
    return await this.#registry.getMetricsAsJSON();
  }

  #setReport(report: Report): void {
    if (report.dead_rows !== null) {
      this.#deadRows.set(report.dead_rows);
    }
    this.#oldestSnapshot.set(report.oldest_snapshot_seconds);
    for (const queue of report.queues) {
      this.#setQueue(queue);
    }
    for (const { account_id: account, queue_name: queue } of report.dead_letter_queues) {
      this.#deadLetterInfo.set({ account, queue }, 1);
    }
    for (const { labels, count } of countsBySource(report.dead_letter_queues, this.#maxQueues)) {
      this.#deadLetters.set(labels, count);
    }
    for (const paused of report.paused_queues) {
      const { account_id: account, queue_name: queue, paused_at_seconds, paused_by } = paused;
      this.#pausedAt.set({ account, queue, paused_by }, paused_at_seconds);
    }
    this.#setTags(report.tagged_queues);
    this.#setLimits(report.limited_queues);
  }

  #setTags(queues: readonly TaggedQueue[]): void {
    for (const { account_id: account, queue_name: queue, finish_within } of queues) {
      this.#finishWithinInfo.set({ account, queue, finish_within }, 1);
    }
  }

  #setLimits(queues: readonly LimitedQueue[]): void {
    for (const { account_id: account, queue_name: queue, reached, limits } of queues) {
      for (const [limit, value] of Object.entries(limits)) {
        this.#limit.set({ account, queue, limit }, value);
        this.#limited.set({ account, queue, limit }, Number(reached === limit));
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
