import { Gauge, Registry } from 'prom-client';
import type { Metric, MetricStatements } from './metric.ts';
import { sharedQuery } from './shared-query.ts';

/** Returns a collector. It has no label for the schedule, since there can be millions. */
export function scheduleMetrics(statements: MetricStatements): () => Promise<Metric[]> {
  const registry = new Registry();
  const failing = new Gauge({
    name: 'trunkline_schedules_failing',
    help: 'Schedules whose last attempt to send failed.',
    registers: [registry],
  });
  const lag = new Gauge({
    name: 'trunkline_schedule_lag_seconds',
    help: 'How long a due schedule has waited for maintenance.',
    registers: [registry],
  });
  // Both parts read partial indexes, so pending schedules cost nothing.
  const read = sharedQuery(() =>
    statements.run<{ failing: number; lag_seconds: number }>(
      `select
        (select count(*)::integer from trunkline.schedule_overview where failing_since is not null) as failing,
        greatest(0, extract(epoch from now() - (select min(next_attempt_at) from trunkline.schedule_overview)))::float8
          as lag_seconds`,
      [],
    ),
  );
  return async () => {
    const [health] = (await read()) ?? [];
    if (health === undefined) {
      // A zero would silence the alert.
      failing.remove();
      lag.remove();
    } else {
      failing.set(health.failing);
      lag.set(health.lag_seconds);
    }
    return await registry.getMetricsAsJSON();
  };
}
