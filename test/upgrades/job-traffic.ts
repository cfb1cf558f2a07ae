import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';
import { vi } from 'vitest';
import { z } from 'zod';
import type { Job, JobSettings, Worker } from '../../src/client/index.ts';
import type { ReleasedBuild } from './released-build.ts';

type Doubling = Job<number, number, never, undefined, number, unknown>;

interface Sent {
  job: Doubling;
  id: string;
  value: number;
}

/** One job for each path of a consumer's receive. */
const settingsByName: Record<string, JobSettings> = {
  plain: {},
  limited: { limits: { maxInFlight: 4, maxInFlightPerGroup: 1 } },
  'last-attempt': { attempts: 2 },
};

const keyOf = (value: number): string => `key:${value}`;
const failsOnce = (value: number): boolean => value % 3 === 0;

/** A released library's Worker with a sender of keyed jobs. It notes whatever fails, or arrives incomplete. */
export class JobTraffic {
  readonly failures: string[] = [];
  #handledCount = 0;
  readonly #sent: Sent[] = [];
  readonly #jobs: Doubling[];
  readonly #worker: Worker;
  #isSending = true;
  #senders: Promise<void>[] = [];

  constructor({ library }: ReleasedBuild, pool: Pool) {
    const trunkline = new library.Trunkline(pool);
    this.#jobs = Object.entries(settingsByName).map(([name, settings]) =>
      trunkline
        .declareJob(name, { ...settings, schema: z.number(), result: z.number() })
        .withHandler({
          backoff: () => 0,
          visibilityTimeout: 900,
          handler: ({ value, key, receiveCount }) => this.#double(value, key, receiveCount),
        }),
    );
    this.#worker = new library.Worker(this.#jobs)
      .on('failed', () => {})
      .on('error', (error, { during }) => this.failures.push(`${during}: ${error}`));
  }

  async start({ setup }: ReleasedBuild, url: string): Promise<void> {
    await setup.migrate(url, { jobs: this.#jobs, log() {} });
    this.#worker.start();
    this.#senders = this.#jobs.map((job) => this.#send(job));
  }

  /** Waits until this many more jobs have succeeded. */
  async progress(count: number): Promise<void> {
    const target = this.#handledCount + count;
    await this.#until(() => this.#handledCount >= target);
  }

  /** Lets the worker finish, and then reads every job's status through the released library. */
  async finish(): Promise<void> {
    this.#isSending = false;
    await Promise.all(this.#senders);
    await this.#until(() => this.#handledCount >= this.#sent.length);
    await this.stop();
    for (const { job, id, value } of this.#sent) {
      const { phase, key, result, totalAttempts, stackTrace } = await job.status(id);
      const found = [phase, key, result, totalAttempts, stackTrace?.includes('job-traffic.ts')];
      const hasFailed = failsOnce(value);
      const wanted = ['done', keyOf(value), value * 2, hasFailed ? 2 : 1, hasFailed || undefined];
      if (String(found) !== String(wanted)) {
        this.failures.push(`status of ${job.name}: ${found} instead of ${wanted}`);
      }
    }
  }

  async stop(): Promise<void> {
    this.#isSending = false;
    await Promise.all([...this.#senders, this.#worker.stop()]);
  }

  #double(value: number, key: string | undefined, receiveCount: number): number {
    if (key !== keyOf(value)) {
      this.failures.push(`job ${value} has the key ${key}`);
    }
    if (failsOnce(value) && receiveCount === 1) {
      throw new Error('The first attempt fails.');
    }
    this.#handledCount += 1;
    return value * 2;
  }

  async #send(job: Doubling): Promise<void> {
    for (let value = 1; this.#isSending; value += 1) {
      await job.send(value, { key: keyOf(value) }).then(
        (id) => this.#sent.push({ job, id, value }),
        (error) => this.failures.push(`send ${job.name}: ${error}`),
      );
      await sleep(50);
    }
  }

  async #until(isDone: () => boolean): Promise<void> {
    await vi.waitUntil(() => isDone() || this.failures.length > 0, 120_000);
  }
}
