import { once } from 'node:events';
import type { Pool, PoolClient } from 'pg';
import {
  Consumer,
  type ConsumerEvents,
  type DatabaseSource,
  DeadLetterError,
  type Message,
  RetryLaterError,
} from '../../../../src/client/index.ts';
import {
  type Episode,
  hasShortTimeout,
  longSeconds,
  type Setup,
  shortSeconds,
} from './histories.ts';
import type { Job } from './job.ts';

interface Context {
  signal: AbortSignal;
  fail?(message: Message, error: unknown): void;
  isHeldBack?(message: Message): boolean;
}

/** A consumer whose handlers do what their jobs say, and which records its calls and events in those jobs. */
export class ObservedConsumer {
  readonly consumer: Consumer<PoolClient>;
  readonly errors: unknown[] = [];
  readonly #pausedCalls = new Set<Job[]>();
  readonly #jobs: ReadonlyMap<string, Job>;
  readonly #setup: Setup;
  readonly #episode: Episode;
  #calls = 0;
  #clock = 0;

  constructor(
    source: DatabaseSource<Pool>,
    jobs: ReadonlyMap<string, Job>,
    setup: Setup,
    episode: Episode,
  ) {
    this.#jobs = jobs;
    this.#setup = setup;
    this.#episode = episode;
    const { concurrency, batchSize, hasHeartbeats } = episode;
    const options = {
      source,
      concurrency,
      visibilityTimeout: hasShortTimeout(episode) ? shortSeconds : longSeconds,
      // Heartbeats that come faster than a busy machine can answer them take the whole pool.
      ...(hasHeartbeats && { heartbeatIntervalMs: 250 }),
      requestTimeoutMs: longSeconds * 1000,
      stopTimeoutMs: longSeconds * 1000,
      waitTimeSeconds: 1,
      backoff: () => 0,
      maintenance: false,
    };
    const handlers = {
      handler: { handler: (one: Message, context: Context) => this.#handle([one], context) },
      batchHandler: {
        batchSize,
        batchHandler: (all: Message[], context: Context) => this.#handle(all, context),
      },
      transactionalHandler: {
        transactionalHandler: (one: Message, transaction: PoolClient, context: Context) =>
          this.#handle([one], context, transaction),
      },
      transactionalBatchHandler: {
        batchSize,
        transactionalBatchHandler: (all: Message[], transaction: PoolClient, context: Context) =>
          this.#handle(all, context, transaction),
      },
    };
    this.consumer = new Consumer<PoolClient>({ ...options, ...handlers[setup.kind] });
    this.#listen();
  }

  /** The jobs whose handlers have paused. A transactional handler has written their rows by then. */
  get paused(): Job[] {
    return [...this.#pausedCalls].flat();
  }

  #listen(): void {
    for (const event of ['failed', 'deleted', 'deadLettered', 'released', 'stale'] as const) {
      this.consumer.on(event, (...[message]: ConsumerEvents[typeof event]) => {
        this.#jobOf(message).events.push(event);
      });
    }
    this.consumer
      .on('received', (messages) => {
        for (const message of messages) {
          this.#jobOf(message).receiptHandles.push(message.receiptHandle);
          this.#jobOf(message).events.push('received');
        }
      })
      .on('failed', (message, error) => this.#jobOf(message).failures.push(error))
      .on('error', (error) => this.errors.push(error));
  }

  #jobOf({ body }: Message): Job {
    return this.#jobs.get(body) as Job;
  }

  async #handle(messages: Message[], context: Context, transaction?: PoolClient): Promise<void> {
    this.#calls += 1;
    const call = this.#calls;
    const jobs = messages.map((message) => this.#jobOf(message));
    for (const message of messages) {
      const job = this.#jobOf(message);
      job.attempts = Math.max(job.attempts, message.receiveCount);
      job.events.push('called');
    }
    if (transaction) {
      await this.#write(jobs, call, transaction);
    }
    await this.#pause(jobs, this.#episode.heedsSignal ? context.signal : undefined);
    for (const message of messages) {
      if (context.isHeldBack?.(message)) {
        continue;
      }
      const job = this.#jobOf(message);
      const error = errorFor(job, message);
      if (error === undefined) {
        this.#clock += 1;
        job.successes.push({ call, at: this.#clock });
        continue;
      }
      job.thrown.add(error);
      if (context.fail === undefined) {
        throw error;
      }
      context.fail(message, error);
    }
  }

  async #write(jobs: Job[], call: number, transaction: PoolClient): Promise<void> {
    if (this.#setup.strictLevel === 'the handler') {
      await transaction.query('set transaction isolation level repeatable read');
    }
    try {
      await transaction.query(
        'update orders set effects = effects + 1, committed_call = $2 where name = any ($1)',
        [jobs.map(({ name }) => name), call],
      );
    } catch (error) {
      for (const job of jobs) {
        job.thrown.add(error);
      }
      throw error;
    }
  }

  async #pause(jobs: Job[], signal: AbortSignal | undefined): Promise<void> {
    const pauses = jobs.flatMap(({ pause }) => pause ?? []);
    if (pauses.length > 0 && !signal?.aborted) {
      this.#pausedCalls.add(jobs);
      await Promise.race([Promise.all(pauses), ...(signal ? [once(signal, 'abort')] : [])]);
      this.#pausedCalls.delete(jobs);
    }
    signal?.throwIfAborted();
  }
}

function errorFor(job: Job, { receiveCount }: Message): Error | undefined {
  if (job.action === 'postpone' && !job.wasPostponed) {
    job.wasPostponed = true;
    return new RetryLaterError(0);
  }
  if (job.action === 'fail' && receiveCount === 1) {
    return new Error('The handler failed.');
  }
  return job.action === 'dead-letter' ? new DeadLetterError('The handler refused.') : undefined;
}
