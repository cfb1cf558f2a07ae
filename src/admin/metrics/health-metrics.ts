import { Gauge, Registry } from 'prom-client';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import { readProblems } from '../queue-problems.ts';
import { type Timings, timingColumns } from '../queue-timings.ts';
import type { Metric } from './metric.ts';
import { sharedQuery } from './shared-query.ts';

/** Problems and timings cost more than the other metrics, and their samples are taken only once a minute. */
const sharedForMs = 60_000;

/** Returns a collector for the problems and timings of queues. */
export function healthMetrics(
  statements: StatementRunner,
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
  };
  const read = sharedQuery(
    async () => ({
      problems: (await readProblems(statements.typed)).slice(0, maxQueues),
      timings: await statements.run<Timings & { account: string; queue: string }>(
        `select account_id as account, queue_name as queue, ${timingColumns}
        from trunkline._metrics_of_queues($1),
          trunkline._queue_timings(account_id, queue_name, now() - interval '5 minutes', null)`,
        [maxQueues],
      ),
    }),
    sharedForMs,
  );

  return async () => {
    const { problems = [], timings = [] } = (await read()) ?? {};
    registry.resetMetrics();
    for (const { accountId: account, name: queue, problem, severity } of problems) {
      problemGauge.set({ account, queue, problem, severity }, 1);
    }
    for (const { account, queue, ...phases } of timings) {
      for (const phase of ['waitingSeconds', 'processingSeconds'] as const) {
        for (const [name, seconds] of Object.entries(phases[phase] ?? {})) {
          timingGauges[phase].set({ account, queue, percentile: name.slice(1) }, seconds);
        }
      }
    }
    return await registry.getMetricsAsJSON();
  };
}
