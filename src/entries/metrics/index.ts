/** The database's metrics inside an application: `import { createMetrics } from 'trunkline/metrics'`. */

import { Readable } from 'node:stream';
import { libraryMetrics } from '../../admin/metrics/library-metrics.ts';
import { contentType, type Metric, writeMetrics } from '../../admin/metrics/metric.ts';
import { connectionStringProblem } from '../../config/connection-string.ts';
import { checkOptions } from '../../core/options/check-options.ts';
import { number, type OptionTable, text as textOption } from '../../core/options/option-types.ts';
import { serve } from '../frameworks.ts';
import { MetricsDatabase } from './database.ts';
import { register } from './registry.ts';
import type { MetricsHandler, MetricsOptions, MetricsRegistry } from './types.ts';

export type { MetricsHandler, MetricsOptions, MetricsRegistry } from './types.ts';

const metricsOptions: OptionTable<MetricsOptions> = { databaseUrl: textOption, queueLimit: number };

/**
 * Returns a route handler for Express, Fastify, Hono, Next.js or `node:http`, which checks no credentials. It connects
 * on the first scrape, never writes, and runs nothing in the background.
 *
 * @throws {TypeError} for a missing or invalid option
 */
export function createMetrics(options: MetricsOptions): MetricsHandler {
  const { databaseUrl, queueLimit = 100 } = { ...options };
  const problem =
    typeof databaseUrl === 'string' ? connectionStringProblem(databaseUrl) : 'it is not a string';
  if (problem !== undefined) {
    throw new TypeError(
      `createMetrics needs databaseUrl, a PostgreSQL connection string: ${problem}.`,
    );
  }
  checkOptions('createMetrics', options, metricsOptions);
  if (!Number.isInteger(queueLimit) || queueLimit < 0 || queueLimit > 1_000) {
    throw new TypeError('The queueLimit of createMetrics must be a whole number from 0 to 1000.');
  }
  const database = new MetricsDatabase(databaseUrl);
  const read = libraryMetrics(database.statements, database.slowStatements, queueLimit);
  const registrations: Promise<() => void>[] = [];

  // A registry asks for all its metrics at once, and they share one reading.
  let reading: Promise<Metric[]> | undefined;
  function collect(): Promise<Metric[]> {
    reading ??= read().finally(() => {
      reading = undefined;
    });
    return reading;
  }

  const text = async (): Promise<string> => await writeMetrics(await collect());
  const handler = (request: unknown, response?: unknown): Promise<Response | undefined> =>
    serve(request, response, async () => ({
      status: 200,
      headers: { 'content-type': contentType, 'cache-control': 'no-store' },
      body: Readable.from([Buffer.from(await text())]),
    }));
  return Object.assign(handler, {
    text,
    async addTo(registry: MetricsRegistry): Promise<void> {
      if (typeof registry?.registerMetric !== 'function') {
        throw new TypeError(
          "addTo needs a Registry of prom-client, such as its export 'register'.",
        );
      }
      const registration = register(registry, collect);
      registrations.push(registration);
      await registration;
    },
    async close(): Promise<void> {
      await database.close();
      for (const unregister of await Promise.all(registrations.splice(0))) {
        unregister();
      }
    },
  });
}
