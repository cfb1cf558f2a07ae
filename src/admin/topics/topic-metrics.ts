import { type NotNull, sql } from 'kysely';
import { Gauge, Registry } from 'prom-client';
import type { Metric, MetricStatements } from '../metrics/metric.ts';
import { sharedQuery } from '../metrics/shared-query.ts';

/** Returns a collector. It reads the database's log of failures, so that SQL publishes are included. */
export function topicMetrics(
  statements: MetricStatements,
  maxSeries: number,
): () => Promise<Metric[]> {
  const registry = new Registry();
  const failedDeliveries = new Gauge({
    name: 'trunkline_topic_failed_deliveries',
    help: 'Deliveries from a topic that failed in the last hour.',
    labelNames: ['account', 'topic', 'reason', 'outcome'],
    registers: [registry],
  });
  const readFailures = sharedQuery(() =>
    statements.typed
      .selectFrom('trunkline.failed_deliveries')
      .select(({ fn }) => [
        'account_id as account',
        'topic_name as topic',
        'reason',
        sql<string>`case when dead_letter_queue_name is null then 'dropped' else 'dead_lettered' end`.as(
          'outcome',
        ),
        fn.countAll().as('count'),
      ])
      .where('failed_at', '>', sql<Date>`now() - interval '1 hour'`)
      .groupBy(['account', 'topic', 'reason', 'outcome'])
      // Dropped messages come first, so that the limit cannot silence their alert.
      .orderBy('outcome', 'desc')
      .orderBy('count', 'desc')
      .limit(Math.max(maxSeries, 1))
      .$narrowType<{ account: NotNull; topic: NotNull; reason: NotNull }>()
      .execute(),
  );
  return async () => {
    const failures = await readFailures();
    failedDeliveries.reset();
    for (const { count, ...labels } of failures ?? []) {
      failedDeliveries.set(labels, Number(count));
    }
    return await registry.getMetricsAsJSON();
  };
}
