import { Gauge, Registry } from 'prom-client';
import { type QueueProblem, readProblems } from '../queue-problems.ts';
import { type Timings, timingColumns } from '../queue-timings.ts';
import type { Metric, MetricStatements } from './metric.ts';
import { sharedQuery } from './shared-query.ts';

/**
 * Problems and timings cost more than the other metrics, and their samples are taken only once a minute. Thousands of
 * late queues take many seconds, and every replica reads them, so a slow reading is shared for longer.
 */
function sharedForMs(durationMs: number): number {
  return Math.min(Math.max(60_000, 10 * durationMs), 300_000);
}

interface Health {
  problems: QueueProblem[];
  timings: (Timings & { account: string; queue: string })[];
}

async function readHealth(statements: MetricStatements, maxQueues: number): Promise<Health> {
  return {
    problems: (await readProblems(statements.typed)).slice(0, maxQueues),
    timings: await statements.run(
      `select account_id as account, queue_name as queue, ${timingColumns}
      from trunkline._report_timing_metrics($1) as timings, trunkline._report_latency_metrics(account_id, queue_name)
      where timings.message_count > 0`,
      [maxQueues],
    ),
  };
}

/** Returns a collector for the problems and timings of queues. */
export function healthMetrics(
  statements: MetricStatements,
  maxQueues: number,
): () => Promise<Metric[]> {
  const registry = new Registry();
  const gauge = (name: string, help: string, ...labels: string[]): Gauge =>
    new Gauge({ name, help, labelNames: ['account', 'queue', ...labels], registers: [registry] });
  const problemGauge = gauge(
    'trunkline_queue_problem',
    'Has the value 1 for each row of the view queue_problems.',
    'problem',
    'severity',
  );
  const timingGauges = {
    waitingSeconds: gauge(
      'trunkline_queue_waiting_seconds',
      'The time from being due to the first receive, for the messages deleted in the last five minutes.',
      'percentile',
    ),
    processingSeconds: gauge(
      'trunkline_queue_processing_seconds',
      'The time from the last receive to the delete, for the messages deleted in the last five minutes.',
      'percentile',
    ),
    latencySeconds: gauge(
      'trunkline_queue_latency_seconds',
      'The time from first being due to the delete, for the messages deleted in the last five minutes.',
      'percentile',
    ),
  };
  let latest: Health | undefined;
  const read = sharedQuery(async () => {
    try {
      latest = await readHealth(statements, maxQueues);
      return latest;
    } catch (error) {
      latest = undefined;
      throw error;
    }
  }, sharedForMs);

  return async () => {
    // With many queues a reading can outlast a scrape, and a gap once a minute would restart the alerts.
    const { problems = [], timings = [] } = (await read()) ?? latest ?? {};
    registry.resetMetrics();
    for (const { accountId: account, name: queue, problem, severity } of problems) {
      problemGauge.set({ account, queue, problem, severity }, 1);
    }
    for (const { account, queue, ...phases } of timings) {
      for (const phase of ['waitingSeconds', 'processingSeconds', 'latencySeconds'] as const) {
        for (const [name, seconds] of Object.entries(phases[phase] ?? {})) {
          timingGauges[phase].set({ account, queue, percentile: name.slice(1) }, seconds);
        }
      }
    }
    return await registry.getMetricsAsJSON();
  };
}
