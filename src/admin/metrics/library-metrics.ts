import { Gauge, Registry } from 'prom-client';
// Unlike config/package.ts, this reads no file at run time, so an application can bundle it.
import manifest from '#package.json' with { type: 'json' };
import { emitWarning } from '../../core/standard-error.ts';
import { hasCluster } from '../../postgres/connections/citus-nodes.ts';
import { topicMetrics } from '../topics/topic-metrics.ts';
import { commitHorizonLag } from './database-metrics.ts';
import { healthMetrics } from './health-metrics.ts';
import type { Metric, MetricStatements } from './metric.ts';
import { QueueMetrics } from './queue-metrics.ts';
import { scheduleMetrics } from './schedule-metrics.ts';
import { sharedQuery } from './shared-query.ts';

/**
 * Returns a collector for everything that an application can report without a server. It never rejects.
 *
 * @param slowStatements for problems and timings, which take longer with many queues and must not delay the rest
 */
export function libraryMetrics(
  statements: MetricStatements,
  slowStatements: MetricStatements,
  maxQueues: number,
): () => Promise<Metric[]> {
  const queues = new QueueMetrics(statements, maxQueues);
  const collectors = [
    () => queues.collect(),
    healthMetrics(slowStatements, maxQueues),
    topicMetrics(statements, maxQueues),
    scheduleMetrics(statements),
    ownMetrics(statements),
  ];
  return async () => (await Promise.all(collectors.map((collect) => collect()))).flat();
}

/** Returns a collector for the metrics that a server has in its own memory. */
function ownMetrics(statements: MetricStatements): () => Promise<Metric[]> {
  const registry = new Registry();
  new Gauge({
    name: 'trunkline_build_info',
    help: 'Always 1. The label has the version of the library.',
    labelNames: ['version', 'trunkline_component'],
    registers: [registry],
  }).set({ version: manifest.version, trunkline_component: 'library' }, 1);
  const lag = new Gauge({ ...commitHorizonLag, registers: [registry] });
  const readLag = sharedQuery(() =>
    statements.run<{ seconds: number | null; is_cluster: boolean }>(
      `select trunkline._report_horizon_metric() as seconds, ${hasCluster} as is_cluster`,
      [],
    ),
  );
  let hasWarned = false;
  return async () => {
    const { seconds, is_cluster: isCluster } = (await readLag())?.[0] ?? {};
    if (isCluster && !hasWarned) {
      hasWarned = true;
      emitWarning(
        'createMetrics covers only the queues on one node of this Citus cluster. For the others, scrape a server, or call it once for each node.',
        'TrunklineMetrics',
      );
    }
    if (typeof seconds === 'number') {
      lag.set(seconds);
    } else {
      lag.remove();
    }
    return await registry.getMetricsAsJSON();
  };
}
