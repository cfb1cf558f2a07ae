import { Gauge, Registry } from 'prom-client';
import { readScheduleHealth } from '../schedules/read-schedule-health.ts';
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
  const read = sharedQuery(() => readScheduleHealth(statements.typed));
  return async () => {
    const health = await read();
    if (health === undefined) {
      // A zero would silence the alert.
      failing.remove();
      lag.remove();
    } else {
      failing.set(health.failing);
      lag.set(health.lagSeconds);
    }
    return await registry.getMetricsAsJSON();
  };
}
