import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';
import { expect, vi } from 'vitest';
import type { DatabaseSource } from '../../../../src/client/index.ts';
import { sqlStateOf } from '../../../../src/core/errors/database-error.ts';
import { gate } from '../../../support/consuming.ts';
import type { DatabaseProxy } from '../../../support/database-proxy.ts';
import type { Application } from './application.ts';
import {
  type Episode,
  hasShortTimeout,
  type Round,
  type Setup,
  shortSeconds,
} from './histories.ts';
import { expectInvariants } from './invariants.ts';
import { Job } from './job.ts';
import type { ModeledQueue } from './modeled-queue.ts';
import { ObservedConsumer } from './observed-consumer.ts';

/** What the episodes of a history share. */
export interface Stage {
  setup: Setup;
  queue: ModeledQueue;
  application: Application;
  source: DatabaseSource<Pool>;
  proxy: DatabaseProxy;
  /** Whether the database may still commit a receive of the consumer. */
  mayBeReceiving(): Promise<boolean>;
}

/** Waits until nothing violates the invariant. The timeout only ends a test that hangs. */
async function eventually(
  invariant: string,
  violations: () => unknown[] | Promise<unknown[]>,
): Promise<void> {
  await vi.waitFor(async () => expect((await violations()).map(String), invariant).toEqual([]), {
    timeout: 40_000,
    interval: 50,
  });
}

/**
 * On a busy machine, a heartbeat can miss its deadline, and a statement can wait long for the pool. Slow heartbeats can
 * also keep conflicting with a delete that comes before its handler. None of these may cost an attempt.
 */
function isFromLoad(error: unknown): boolean {
  return /TimeoutError|pool/.test(String(error)) || sqlStateOf(error) === '40001';
}

/** Plays an episode. It holds each lock until the consumer has done what the lock must not prevent. */
export class EpisodeRun {
  readonly #name: string;
  readonly #stage: Stage;
  readonly #episode: Episode;
  readonly #jobs = new Map<string, Job>();
  #observed: ObservedConsumer;
  /** The receipt handles that an outage has kept from the consumer. */
  readonly #lostHandles = new Map<Job, string>();
  #resumeHandlers = (): void => {};

  constructor(name: string, stage: Stage, episode: Episode) {
    this.#name = name;
    this.#stage = stage;
    this.#episode = episode;
    this.#observed = new ObservedConsumer(stage.source, this.#jobs, stage.setup, episode);
  }

  async play(): Promise<void> {
    const { application, queue, setup, source } = this.#stage;
    const { consumer, errors } = this.#observed;
    const { rounds, end, stopsEarly } = this.#episode;
    consumer.start();
    await application.begin();
    for (const round of rounds) {
      await this.#playRound(round);
      if (this.#mayStall) {
        break;
      }
    }
    if (application.hasLocks && !this.#mayStall) {
      await this.#playBystanders();
    }

    if (stopsEarly) {
      void consumer.stop();
    }
    await application.end(end);
    await this.#expireLostReceives();
    if (hasShortTimeout(this.#episode)) {
      void consumer.stop();
      await this.#untilStopped();
      const patient = { ...this.#episode, work: 'cancel' as const };
      this.#observed = new ObservedConsumer(source, this.#jobs, setup, patient);
      this.#observed.consumer.start();
    } else if (stopsEarly) {
      await this.#untilStopped();
      consumer.start();
    }
    await eventually('every message finishes after the lock', () => this.#unfinished());
    void this.#observed.consumer.stop();
    await this.#untilStopped();

    const jobs = [...this.#jobs.values()];
    await expectInvariants(queue, jobs, setup, this.#episode);
    if (!jobs.some(({ metOutage }) => metOutage) && !hasShortTimeout(this.#episode)) {
      expect(
        errors.filter((error) => !isFromLoad(error)),
        'only an outage causes errors',
      ).toEqual([]);
    }
  }

  /** Lists what has happened to each message, and the consumer's errors. */
  toString(): string {
    return [...this.#jobs.values(), ...this.#observed.errors].join('\n');
  }

  /** Ends whatever a failure has left running. */
  async close(): Promise<void> {
    this.#resumeHandlers();
    this.#stage.proxy.refuse(false);
    await this.#observed.consumer.stop({ timeoutMs: 0 });
  }

  /**
   * A transactional handler yields only to a cancel, and keeps its slot while it waits for any other lock. On a busy
   * machine, a short timeout can end before every outcome, so a consumer with a long one finishes that episode.
   */
  get #mayStall(): boolean {
    const { application, setup } = this.#stage;
    const mayBlockHandlers =
      application.hasLocks &&
      setup.kind.startsWith('transactional') &&
      ['lock', 'cancel and update'].includes(this.#episode.work);
    return mayBlockHandlers || hasShortTimeout(this.#episode);
  }

  async #playRound(round: Round): Promise<void> {
    const { application } = this.#stage;
    const { work, hasHeartbeats, heedsSignal } = this.#episode;
    const jobs = await this.#sendUntilPaused(round);
    const running = this.#observed.paused;
    const targets = {
      'one running': running.slice(-1),
      'all running': running,
      'not running': jobs.filter((job) => !running.includes(job)),
      picked: jobs.filter((_, index) => round.messages[index]?.isPicked),
      all: jobs,
    }[round.targets];

    let updated: Promise<unknown> | undefined;
    if (work === 'lock') {
      // Only a running job is sure to keep its receipt handle.
      const held = targets.filter((job) => running.includes(job));
      await application.lock(held.length > 0 ? held : running);
    } else {
      const written = (await application.cancel(targets)).find((job) => running.includes(job));
      updated = work === 'cancel and update' && written ? application.update(written) : undefined;
    }
    if (work === 'cancel at once') {
      await application.end('commit');
      await application.begin();
      if (hasHeartbeats && heedsSignal) {
        await eventually('a cancel aborts the handler', () =>
          this.#observed.paused.filter(({ isCanceled }) => isCanceled),
        );
      }
    }
    // PostgreSQL looks for a deadlock only once, a second into a wait, so the handlers must not pause for that long.
    if (updated === undefined) {
      await this.#untilExtended();
    }
    await sleep(round.holdMs + (hasShortTimeout(this.#episode) ? shortSeconds * 1000 : 0));

    this.#resumeHandlers();
    if (round.outageAfter !== undefined) {
      await this.#playOutage(round.outageAfter);
    }
    expect(await updated, 'the application is not the victim of a deadlock').toBeUndefined();
    if (this.#mayStall) {
      await sleep(round.holdMs);
    } else {
      await this.#untilOthersFinish();
    }
  }

  /** These arrive when the locked messages have had every chance to occupy the consumer. */
  async #playBystanders(): Promise<void> {
    const messages = [0, 1].map((group) => ({
      action: 'succeed' as const,
      group,
      isPicked: false,
    }));
    await this.#sendUntilPaused({ messages, passing: 0, lingerMs: 0 });
    await this.#untilExtended();
    this.#resumeHandlers();
    await this.#untilOthersFinish();
  }

  async #sendUntilPaused(round: Pick<Round, 'messages' | 'passing' | 'lingerMs'>): Promise<Job[]> {
    const { queue, setup } = this.#stage;
    const prefix = `${this.#name}-${this.#jobs.size}`;
    const { opened, open } = gate();
    const jobs = round.messages.map(({ action, group }, index) => {
      const job = new Job(
        `${prefix}-${index}`,
        action,
        setup.isFifo ? `${prefix}-g${group}` : undefined,
      );
      job.pause = index < round.passing ? undefined : opened;
      this.#jobs.set(job.name, job);
      return job;
    });
    this.#resumeHandlers = () => {
      for (const job of jobs) {
        job.pause = undefined;
      }
      open();
    };
    await queue.send(jobs);
    await eventually('other messages are received', () =>
      this.#observed.paused.length > 0 ? [] : jobs,
    );
    await sleep(round.lingerMs);
    return jobs;
  }

  async #untilExtended(): Promise<void> {
    const { application, queue, setup } = this.#stage;
    // Above read committed, a lock may hide the message instead. On a busy machine, a short timeout can end first.
    const isExtending =
      this.#episode.hasHeartbeats &&
      setup.strictLevel === 'nobody' &&
      !hasShortTimeout(this.#episode);
    if (!application.hasLocks || !isExtending) {
      return;
    }
    const others = this.#observed.paused.filter((job) => !application.hasLocked(job));
    const before = await queue.visibleAtMs();
    await eventually('other messages are extended', async () => {
      const now = await queue.visibleAtMs();
      return others.filter(({ name }) => now.get(name) === before.get(name));
    });
  }

  async #untilOthersFinish(): Promise<void> {
    await eventually('other messages finish', async () =>
      (await this.#unfinished()).filter((job) => !this.#stage.application.hasLocked(job)),
    );
  }

  async #unfinished(): Promise<Job[]> {
    const stored = await this.#stage.queue.visibleAtMs();
    return [...this.#jobs.values()].filter(({ name }) => stored.has(name));
  }

  async #untilStopped(): Promise<void> {
    const { consumer } = this.#observed;
    await eventually('a stop ends', () => (consumer.state === 'stopped' ? [] : [consumer.state]));
    if (hasShortTimeout(this.#episode)) {
      return;
    }
    const held = [...(await this.#stage.queue.inFlight())].filter(([name, handle]) =>
      this.#jobs.get(name)?.receiptHandles.includes(handle),
    );
    expect(held, 'a stop leaves no message in flight').toEqual([]);
  }

  /** Cuts the connections while a statement is on its way, and refuses new ones until the database has noticed. */
  async #playOutage(statements: number): Promise<void> {
    const { proxy, queue, mayBeReceiving } = this.#stage;
    const due = gate();
    let left = statements;
    proxy.onSent = () => {
      left -= 1;
      if (left < 0) {
        due.open();
      }
    };
    // The consumer may have fewer statements to send.
    await Promise.race([due.opened, sleep(200)]);
    await nextTurn();
    proxy.refuse(true);
    for (const job of this.#jobs.values()) {
      job.metOutage = true;
    }
    await vi.waitUntil(async () => !(await mayBeReceiving()), { timeout: 40_000, interval: 50 });
    for (const [name, handle] of await queue.inFlight()) {
      const job = this.#jobs.get(name) as Job;
      if (!job.receiptHandles.includes(handle) && this.#lostHandles.get(job) !== handle) {
        job.lostReceives += 1;
        this.#lostHandles.set(job, handle);
      }
    }
    await this.#expireLostReceives();
    proxy.refuse(false);
  }

  async #expireLostReceives(): Promise<void> {
    const { application, queue } = this.#stage;
    for (const [job, handle] of this.#lostHandles) {
      if (!application.hasLocked(job)) {
        this.#lostHandles.delete(job);
        if (!job.isCanceled && !hasShortTimeout(this.#episode)) {
          await queue.expire(handle);
        }
      }
    }
  }
}
