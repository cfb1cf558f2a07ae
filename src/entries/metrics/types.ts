export interface MetricsOptions {
  /** A connection string. Its role needs only `trunkline_report`. */
  databaseUrl: string;
  /** The most queues to report, from 0 to 1,000. The default is 100. */
  queueLimit?: number | undefined;
}

/** What `addTo` uses of a prom-client `Registry`. */
export interface MetricsRegistry {
  // biome-ignore lint/suspicious/noExplicitAny: public types must not refer to a bundled package.
  registerMetric(metric: any): void;
  getSingleMetric(name: string): unknown;
  removeSingleMetric(name: string): void;
}

export interface MetricsHandler {
  /** Resolves to a `Response` unless it is given a response of Node.js or Fastify to write to. */
  // biome-ignore lint/suspicious/noExplicitAny: no other type satisfies the handler types of all frameworks.
  (request: any, response?: any): Promise<any>;
  /** Returns the metrics in the text format of Prometheus. If the database fails, `trunkline_database_up` is 0. */
  text(): Promise<string>;
  /** Adds the metrics to a prom-client registry, in place of any that were added before. It does not connect. */
  addTo(registry: MetricsRegistry): Promise<void>;
  /** Closes the connection, and removes the metrics from their registries. A process can also exit without it. */
  close(): Promise<void>;
}
