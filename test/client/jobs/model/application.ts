import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import type {
  RecordingExchange,
  RecordingReport,
} from '../../../../src/client/consumer/crashes/recording.ts';
import { suspectFrom } from '../../../../src/client/consumer/crashes/run-records.ts';
import {
  DatabaseSource,
  DeadLetterError,
  type FailedJob,
  type Job,
  type JobFilter,
  type JobMessage,
  type ListedJob,
  type Message,
  RetryLaterError,
} from '../../../../src/client/index.ts';
import { applyQueues } from '../../../../src/entries/migrate/index.ts';
import type { TestDatabase } from '../../../../src/testing/index.ts';
import type { Hours, Outcome, Receiver, Setup } from './histories.ts';

/** How long a job waits after a failure or a postponement. */
export const backoff: Hours = 2;
/** A job is late once it has been due for this long. */
export const lateAfter: Hours = 2;
/** This lies months away, so a schedule comes due only when a step says so. */
export const cron = `0 0 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`;

/** Ends a little early, so that no rounding decides whether it has ended after that many hours. */
export const toSeconds = (hours: Hours): number => hours * 3_600 - 60;

/** The user's side of a history: one job, and the release that defines it. */
export class Application {
  readonly database: TestDatabase;
  setup!: Setup;
  job!: Job<unknown>;
  /** The IDs that `onFailed` has been called with. */
  readonly hookCalls: string[] = [];
  readonly #roles: string[] = [];
  #outcome: Outcome = 'succeed';

  constructor(database: TestDatabase) {
    this.database = database;
  }

  async deploy(setup: Setup): Promise<void> {
    const handler = ({ value }: JobMessage) => this.#handle(value);
    this.setup = setup;
    const declared = this.database.trunkline.declareJob('modeled', {
      attempts: setup.attempts,
      backoff: () => toSeconds(backoff),
      concurrency: 1,
      visibilityTimeout: 3_600,
      finishWithin: `${lateAfter * 60 - 30}m`,
      limits: {
        maxInFlight: setup.limit === 'maxInFlight' ? 1 : null,
        maxInFlightPerGroup: setup.limit === 'maxInFlightPerGroup' ? 1 : null,
      },
      ...(setup.hasCron && { cron }),
      hasOnFailed: setup.hasHook,
      result: setup.hasResult ? z.object({ value: z.unknown() }) : undefined,
    });
    this.job = declared.withHandler({
      ...(setup.isTransactional ? { transactionalHandler: handler } : { handler }),
      ...(setup.hasHook && {
        onFailed: ({ messageId }: FailedJob) => this.hookCalls.push(messageId),
      }),
    });
    // This is the part of `migrate` that reads the jobs.
    await applyQueues(this.database.url, { jobs: [declared] }, { log() {} });
  }

  /** Runs the jobs and hooks that are due, and returns the jobs' IDs in order. */
  async drain(outcome: Outcome): Promise<string[]> {
    this.#outcome = outcome;
    return (await this.database.drain([this.job]))
      .filter(({ queueName }) => queueName === this.job.name)
      .map(({ message }) => message.messageId);
  }

  #handle(value: unknown): unknown {
    if (this.#outcome === 'throw') {
      throw new Error('The service is down.');
    } else if (this.#outcome === 'postpone') {
      throw new RetryLaterError(toSeconds(backoff));
    } else if (this.#outcome === 'give up' && !this.setup.hasResult) {
      throw new DeadLetterError('The value is wrong.');
    }
    // An invalid result also fails the job for good.
    return this.#outcome === 'give up' ? 'invalid' : { value };
  }

  /** Receives one job. A worker records its start as the Consumer does, and the response of a last attempt can be lost. */
  async start(
    by: Receiver,
    visibilityTimeout: number,
  ): Promise<{ message: Message; by: Receiver }[]> {
    const { trunkline } = this.database;
    let report: RecordingReport | undefined;
    const exchange: RecordingExchange = {
      finished: [],
      freeSlots: 1,
      onReport: (given) => (report = given),
    };
    const { signal } = new AbortController();
    const messages = await new DatabaseSource(trunkline, this.job.name).receive({
      ...{ maxNumberOfMessages: 1, visibilityTimeout, waitTimeSeconds: 0, signal },
      ...(by !== 'an SQL client' && { exchange }),
    });
    const isLast = report?.hasLastAttempt;
    if (by === 'an SQL client' || (by !== 'a worker' && isLast)) {
      return messages.map((message) => ({ message, by }));
    }
    const interruptions = report?.interruptions ?? 0;
    if (isLast || interruptions > 0) {
      const isAlone = isLast && interruptions >= suspectFrom;
      await report?.record?.(messages, isAlone ? 'alone' : 'started', { signal });
    }
    return messages.map((message) => ({ message, by: 'a worker' }));
  }

  /** Ends a received job with a plain statement. A real worker would not let hours pass in the middle of an attempt. */
  async settle(receiptHandle: string, outcome: Outcome): Promise<void> {
    const { trunkline } = this.database;
    const request = { queueName: this.job.name, receiptHandle };
    const seconds = toSeconds(backoff);
    await {
      succeed: () => trunkline.deleteMessage(request),
      throw: () => trunkline.failMessage({ ...request, error: 'Down', retryInSeconds: seconds }),
      postpone: () => trunkline.releaseMessage({ ...request, delaySeconds: seconds }),
      'give up': () => trunkline.deadLetterMessage({ ...request, reason: 'Wrong' }),
    }[outcome]();
  }

  /** `advanceTime` would send every run, even one that the schedule of a job omits. */
  async makeSchedulesDue(): Promise<void> {
    await this.database.pool.query(
      'update trunkline.schedules set due_at = least(due_at, now()), attempt_at = now()',
    );
    await this.database.trunkline.runMaintenance();
  }

  async list(filter?: JobFilter): Promise<ListedJob[]> {
    const listed: ListedJob[] = [];
    for await (const job of this.job.list(filter)) {
      listed.push(job);
    }
    return listed;
  }

  /** Returns the problems that the guide's query reports. */
  async alerts(): Promise<string[]> {
    const { rows } = await this.database.pool.query(
      `select queue_name, problem, detail from trunkline.queue_problems
      where severity = 'problem' or problem = 'dead_letters'`,
    );
    return rows.filter((row) => row.queue_name === this.job.name).map(({ problem }) => problem);
  }

  async createRole(): Promise<string> {
    const role = `owner_${randomUUID().replaceAll('-', '')}`;
    await this.database.pool.query(`create role ${role} in role trunkline_messages`);
    this.#roles.push(role);
    return role;
  }

  async dropRoles(): Promise<void> {
    for (const role of this.#roles.splice(0)) {
      await this.database.pool.query(`drop role ${role}`);
    }
  }
}
