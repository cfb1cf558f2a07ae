import type { Message } from '../message.ts';
import { TimeoutError } from '../waits.ts';
import type { Calls } from './calls.ts';
import type { Delivery } from './delivery.ts';
import type { FailedCall } from './events.ts';
import type { Reporter } from './reporter.ts';
import { type Answer, type Result, withResults } from './results.ts';
import type { MessageCallOptions, MinimalSource } from './source.ts';

const pollIntervalMs = 250;

interface SettlementsOptions {
  source: MinimalSource;
  calls: Calls;
  reporter: Reporter;
  /** Receives the work that has resumed, so that a stop can wait for it. */
  onResumed(work: Promise<unknown>): void;
}

export interface Outcome {
  during: FailedCall;
  /** Tells the source. The messages that are not locked all have the same result. */
  send(messages: Message[]): Promise<Result[]>;
  onError(error: unknown): void;
  /** Reports the result, or falls back to other calls. It never gets `locked`, and must not reject. */
  conclude(result: Result, deliveries: Delivery[], sentAtMs: number): Promise<void> | void;
}

interface Postponed {
  deliveries: readonly Delivery[];
  outcome: Outcome;
  sinceMs: number;
}

/**
 * Takes every outcome to its result, under one rule: a consumer never waits for a message's row.
 *
 * The source skips a message that another transaction has locked, as an uncommitted cancel does. Its outcome is
 * postponed, and holds no ticket and no connection. One statement polls for all such messages.
 */
export class Settlements {
  readonly #options: SettlementsOptions;
  readonly #postponed = new Set<Postponed>();
  #isPolling = false;
  #lastResumed: Promise<unknown> = Promise.resolve();

  constructor(options: SettlementsOptions) {
    this.#options = options;
  }

  get hasPostponed(): boolean {
    return this.#postponed.size > 0;
  }

  /** Resolves when the outcome of each message is concluded or postponed. Never rejects. */
  async settle(deliveries: readonly Delivery[], outcome: Outcome): Promise<Result> {
    const { calls } = this.#options;
    const { failures } = calls;
    const sentAtMs = performance.now();
    const hiddenUntilMs = deliveries[0]?.hiddenUntilMs ?? sentAtMs;
    const results = await outcome.send(deliveries.map(({ message }) => message)).catch((error) => {
      outcome.onError(error);
      return deliveries.map((): Result => 'failed');
    });
    const locked = deliveries.filter((_, index) => results[index] === 'locked');
    if (locked.length > 0) {
      this.#postpone(locked, outcome);
    }
    let result = results.find((each) => each !== 'locked') ?? ('locked' as Result);
    // No other receive can have had the message yet, so an earlier call took effect and only its response was lost.
    if (result === 'stale' && calls.failures > failures && performance.now() < hiddenUntilMs) {
      result = 'done';
    }
    if (result !== 'locked') {
      const unlocked = deliveries.filter((_, index) => results[index] !== 'locked');
      await outcome.conclude(result, unlocked, sentAtMs);
    }
    return result;
  }

  /** Repeats a call until the source responds, as `Calls.retry` does, and lets the source skip locked messages. */
  async retry(
    during: FailedCall,
    messages: readonly Message[],
    call: (options: MessageCallOptions) => Promise<Answer>,
  ): Promise<Result[]> {
    const { source, calls, reporter } = this.#options;
    const resultFor = await calls.retry(
      (options) =>
        withResults((onLocked) => call(source.findLocked ? { ...options, onLocked } : options)),
      (error) => reporter.error(error, during),
    );
    return messages.map(resultFor);
  }

  #postpone(deliveries: readonly Delivery[], outcome: Outcome): void {
    for (const delivery of deliveries) {
      delivery.isLocked = true;
    }
    this.#postponed.add({ deliveries, outcome, sinceMs: performance.now() });
    if (!this.#isPolling) {
      void this.#poll();
    }
  }

  async #poll(): Promise<void> {
    const { calls, reporter } = this.#options;
    let hasReported = false;
    this.#isPolling = true;
    while (this.hasPostponed) {
      await calls.pause(pollIntervalMs);
      await this.#resumeUnlocked();
      const [oldest] = this.#postponed;
      if (oldest && !hasReported && performance.now() - oldest.sinceMs > calls.timeoutMs) {
        hasReported = true;
        const explanation = `An open transaction has locked message ${oldest.deliveries[0]?.message.messageId}. The consumer will retry when it ends.`;
        const error = new TimeoutError(calls.timeoutMs, explanation);
        reporter.error(error, oldest.outcome.during, false);
      }
    }
    this.#isPolling = false;
  }

  async #resumeUnlocked(): Promise<void> {
    const { source, calls, onResumed } = this.#options;
    const entries = [...this.#postponed];
    const messages = entries.flatMap(({ deliveries }) => deliveries.map(({ message }) => message));
    // After a failure they all resume, because their own calls know how to handle an outage or a stop.
    const locked = new Set(
      await calls.run(async (call) => await source.findLocked?.(messages, call)).catch(() => []),
    );
    for (const entry of entries) {
      const unlocked = entry.deliveries.filter(({ message }) => !locked.has(message));
      entry.deliveries = entry.deliveries.filter(({ message }) => locked.has(message));
      if (entry.deliveries.length === 0) {
        this.#postponed.delete(entry);
      }
      if (unlocked.length === 0) {
        continue;
      }
      // Deletes share a statement. The other calls take turns, or a bulk cancel would fill the application's pool.
      if (entry.outcome.during === 'delete') {
        onResumed(this.settle(unlocked, entry.outcome));
      } else {
        this.#lastResumed = this.#lastResumed.then(() => this.settle(unlocked, entry.outcome));
        onResumed(this.#lastResumed);
      }
    }
  }
}
