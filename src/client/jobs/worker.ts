import { Consumer } from '../consumer/consumer.ts';
import {
  DatabaseSource,
  type DatabaseSourceOptions,
} from '../consumer/database/database-source.ts';
import { type ConsumerOptions, hasSiblingsKey } from '../consumer/options.ts';
import { optionMembers } from '../mistakes/members.ts';
import { consumerOptionsOf } from './consumer-options.ts';
import { requireKnownOptions } from './known-options.ts';
import { listJobs, withHooks } from './list-jobs.ts';
import type { AnyJob, Jobs } from './types.ts';

export type WorkerOptions = DatabaseSourceOptions &
  Pick<
    ConsumerOptions,
    'stopOnSignals' | 'stopTimeoutMs' | 'maintenance' | 'recordErrors' | 'tracing'
  >;

/** Runs jobs. Each has a {@link Consumer}, and all are started, checked and stopped together. */
export class Worker {
  /** The consumers by the names of their jobs. Use them to listen for events. */
  readonly consumers: ReadonlyMap<string, Consumer>;

  constructor(jobs: Jobs, options: WorkerOptions = {}) {
    requireKnownOptions('A Worker', options, optionMembers.Worker);
    const given = listJobs(jobs);
    const hasSiblings = given.length > 1;
    this.consumers = new Map(
      withHooks(given).map((job) => [job.name, consumerFor(job, options, hasSiblings)]),
    );
  }

  /** Whether every consumer is healthy. Use it for readiness, not liveness. */
  isHealthy(): boolean {
    return [...this.consumers.values()].every((consumer) => consumer.isHealthy());
  }

  start(): void {
    for (const consumer of this.consumers.values()) {
      consumer.start();
    }
  }

  /** Starts the worker, and resolves when it has stopped. */
  async run(): Promise<void> {
    await Promise.all([...this.consumers.values()].map((consumer) => consumer.run()));
  }

  /** Stops receiving and waits for the running jobs, whose signals abort after `timeoutMs`. */
  async stop(options?: { timeoutMs?: number }): Promise<void> {
    await Promise.all([...this.consumers.values()].map((consumer) => consumer.stop(options)));
  }
}

function consumerFor(
  job: AnyJob,
  { poolSize, ...shared }: WorkerOptions,
  hasSiblings: boolean,
): Consumer {
  try {
    const options = { ...shared, ...consumerOptionsOf(job, DatabaseSource, { poolSize }) };
    return new Consumer(Object.assign(options, { [hasSiblingsKey]: hasSiblings }));
  } catch (error) {
    throw error instanceof RangeError
      ? new RangeError(`Cannot run the job ${job.name}: ${error.message}`)
      : error;
  }
}
