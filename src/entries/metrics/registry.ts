import { libraryMetrics } from '../../admin/metrics/library-metrics.ts';
import type { Metric } from '../../admin/metrics/metric.ts';
import { createKysely } from '../../postgres/statements/typed-database.ts';
import type { MetricsRegistry } from './types.ts';

/** Returns every metric without asking the database. A collector lists its metrics even if its statements fail. */
function listMetrics(): Promise<Metric[]> {
  const run = (): Promise<never> => Promise.reject(new Error('There is no database.'));
  const statements = { run, typed: createKysely(run) };
  return libraryMetrics(statements, statements, 0)();
}

/**
 * Adds metrics to a registry of the application's own prom-client. They replace those of an earlier call, as after a
 * hot reload. Returns a function that removes those that have not been replaced since.
 */
export async function register(
  registry: MetricsRegistry,
  collect: () => Promise<Metric[]>,
): Promise<() => void> {
  const entries = new Map((await listMetrics()).map((each) => [each.name, toEntry(each, collect)]));
  for (const [name, entry] of entries) {
    registry.removeSingleMetric(name);
    registry.registerMetric(entry);
  }
  return () => {
    for (const [name, entry] of entries) {
      if (registry.getSingleMetric(name) === entry) {
        registry.removeSingleMetric(name);
      }
    }
  };
}

function toEntry({ name, help, type }: Metric, collect: () => Promise<Metric[]>): object {
  return {
    name,
    help,
    type,
    reset(): void {},
    async get(this: { name: string }): Promise<object> {
      const { values = [] } = (await collect()).find((metric) => metric.name === name) ?? {};
      return {
        // For OpenMetrics, the registry renames a counter.
        name: this.name,
        help,
        type,
        // The registry writes its default labels into the values.
        values: values.map((value) => ({ ...value })),
        // A cluster's registry would otherwise add up what its processes have read from the same database.
        aggregator: 'max',
      };
    },
  };
}
