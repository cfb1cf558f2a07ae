import {
  AggregatorRegistry,
  type MetricObjectWithValues,
  type MetricValue,
  Registry,
} from 'prom-client';
import type { StatementRunner } from '../../postgres/statements/statement.ts';

/** A metric with its values, as it goes from one process to another. */
export type Metric = MetricObjectWithValues<MetricValue<string>>;

/** What a collector reads the database with. Its role may have no more than the privileges of `trunkline_report`. */
export type MetricStatements = Pick<StatementRunner, 'run' | 'typed'>;

export const contentType = Registry.PROMETHEUS_CONTENT_TYPE;

/** Adds a label to all values of metrics. */
export function withLabel(metrics: readonly Metric[], name: string, value: string): Metric[] {
  return metrics.map((metric) => ({
    ...metric,
    values: metric.values.map((one) => ({ ...one, labels: { [name]: value, ...one.labels } })),
  }));
}

/** Writes metrics in the text format of Prometheus. Values of one metric differ in their labels. */
export async function writeMetrics(metrics: readonly Metric[]): Promise<string> {
  // The default is to add up, or to leave out, what processes have in common.
  const separate = metrics.map((metric) => ({ ...metric, aggregator: 'first' as const }));
  return await AggregatorRegistry.aggregate([separate]).metrics();
}
