import { randomUUID } from 'node:crypto';
import type { PoolClient } from 'pg';
import { onTestFinished } from 'vitest';
import {
  type Job,
  type JobFilter,
  type JobOptions,
  type Jobs,
  Trunkline,
  Worker,
  type WorkerOptions,
} from '../../../src/client/index.ts';
import type { TestDatabase } from '../../support/database.ts';
import { onlyItem } from '../../support/values.ts';
import { deployJobs } from './deploy-jobs.ts';

type Options = Partial<JobOptions<unknown, unknown, PoolClient>>;

/** Deploys jobs, and plays their worker by hand. */
export function jobHarness({ pool }: TestDatabase) {
  const trunkline = new Trunkline(pool);

  async function deploy(options: Options = {}, suffix = '') {
    const handler = options.transactionalHandler ? undefined : () => {};
    const job = trunkline.defineJob(`${randomUUID()}${suffix}`, { handler, ...options } as never);
    await deployJobs(pool, [job]);
    return job;
  }

  function work(jobs: Jobs, options?: WorkerOptions) {
    const worker = new Worker(jobs, options);
    for (const consumer of worker.consumers.values()) {
      consumer.on('failed', () => {});
    }
    onTestFinished(() => worker.stop({ timeoutMs: 0 }));
    worker.start();
    return worker;
  }

  /** Starts an attempt, and returns the function that fails it. */
  async function start({ name: queueName }: Pick<Job, 'name'>, visibilityTimeout = 600) {
    const received = await trunkline.receiveMessages({ queueName, visibilityTimeout });
    const { receiptHandle } = onlyItem(received);
    const fail = (error: unknown = 'failed', retryInSeconds = 600) =>
      trunkline.failMessage({ queueName, receiptHandle, error, retryInSeconds });
    return Object.assign(fail, { receiptHandle });
  }

  const failNext = async (job: Pick<Job, 'name'>, error?: unknown, retryInSeconds?: number) =>
    (await start(job))(error, retryInSeconds);

  return { trunkline, deploy, work, start, failNext };
}

/** Returns the listed jobs as `value phase`. */
export async function listed(job: Pick<Job, 'list'>, filter?: JobFilter): Promise<string[]> {
  const found: string[] = [];
  for await (const { value, phase } of job.list(filter)) {
    found.push(`${value} ${phase}`);
  }
  return found;
}
