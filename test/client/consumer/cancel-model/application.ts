import type { Client } from 'pg';
import type { Trunkline } from '../../../../src/client/index.ts';
import { sqlStateOf } from '../../../../src/core/errors/database-error.ts';
import { longSeconds } from './histories.ts';
import type { Job } from './job.ts';

/** The application beside the consumer. It cancels and locks messages in one transaction at a time. */
export class Application {
  readonly #trunkline: Pick<Trunkline, 'cancelMessages' | 'changeMessageVisibility'>;
  readonly #client: Client;
  readonly #queueName: string;
  readonly #locks = new Set<string>();
  readonly #canceled = new Set<Job>();

  constructor(
    trunkline: Pick<Trunkline, 'cancelMessages' | 'changeMessageVisibility'>,
    client: Client,
    queueName: string,
  ) {
    this.#trunkline = trunkline;
    this.#client = client;
    this.#queueName = queueName;
  }

  get hasLocks(): boolean {
    return this.#locks.size > 0;
  }

  hasLocked(job: Job): boolean {
    return this.#locks.has(job.lock);
  }

  async begin(): Promise<void> {
    await this.#client.query(`begin; set local lock_timeout = '40s'`);
  }

  /** Returns the jobs that it has removed. The others were finished, or locked by the consumer. */
  async cancel(jobs: Job[]): Promise<Job[]> {
    const results = await this.#trunkline.cancelMessages(
      { queueName: this.#queueName, messageIds: jobs.map(({ messageId }) => messageId) },
      this.#client,
    );
    const removed = jobs.filter((_, index) => results[index]?.outcome === 'discarded');
    for (const job of removed) {
      this.#canceled.add(job);
    }
    // A cancel may lock a FIFO group in which it then removes nothing.
    for (const job of this.#queueName.endsWith('.fifo') ? jobs : removed) {
      this.#locks.add(job.lock);
    }
    return removed;
  }

  /** Locks running jobs by extending them, except those that the consumer has locked. */
  async lock(jobs: Job[]): Promise<void> {
    for (const job of jobs) {
      await this.#client.query(`savepoint extending; set local lock_timeout = '50ms'`);
      try {
        await this.#trunkline.changeMessageVisibility(
          {
            queueName: this.#queueName,
            receiptHandle: job.receiptHandles.at(-1) as string,
            visibilityTimeout: longSeconds,
          },
          this.#client,
        );
        this.#locks.add(job.lock);
      } catch (error) {
        if (sqlStateOf(error) !== '55P03') {
          throw error;
        }
        await this.#client.query('rollback to extending');
      }
    }
  }

  /** Changes the row that the job's transactional handler writes, and returns the error if that fails. */
  update(job: Job): Promise<unknown> {
    return this.#client
      .query('update orders set is_canceled = true where name = $1', [job.name])
      .then(
        () => undefined,
        (error) => error,
      );
  }

  async end(how: 'commit' | 'rollback'): Promise<void> {
    await this.#client.query(how);
    for (const job of this.#canceled) {
      job.isCanceled = how === 'commit';
    }
    this.#canceled.clear();
    this.#locks.clear();
  }
}
