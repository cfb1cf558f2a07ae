import type { Message } from '../message.ts';
import { TimeoutError } from '../waits.ts';
import type { Calls } from './calls.ts';
import type { Delivery } from './delivery.ts';
import type { FailedCall } from './events.ts';
import type { Reporter } from './reporter.ts';
import type { MessageCallOptions, MinimalSource } from './source.ts';

const pollIntervalMs = 250;

interface LockedMessagesOptions {
  source: MinimalSource;
  calls: Calls;
  reporter: Reporter;
  /** Receives the work that has resumed, so that a stop can wait for it. */
  onResumed(work: Promise<unknown>): void;
}

interface Postponed {
  deliveries: readonly Delivery[];
  during: FailedCall;
  sinceMs: number;
  resume(unlocked: Delivery[]): Promise<unknown>;
}

interface Attempt<Result> {
  result: Result;
  isLocked(message: Message): boolean;
}

/**
 * Postpones the outcome of messages that another transaction has locked, as an uncommitted cancel does. They hold no
 * ticket and no connection, and one statement polls for all of them.
 */
export class LockedMessages {
  readonly #options: LockedMessagesOptions;
  readonly #postponed = new Set<Postponed>();
  #isPolling = false;
  #lastResumed: Promise<unknown> = Promise.resolve();

  constructor(options: LockedMessagesOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#postponed.size === 0;
  }

  /** Like `Calls.retry`, but lets the source skip locked messages. The result does not apply to those. */
  retry<Result>(
    during: FailedCall,
    call: (options: MessageCallOptions) => Promise<Result>,
  ): Promise<Attempt<Result>> {
    const { source, calls, reporter } = this.#options;
    return calls.retry(
      async (options) => {
        // A subclass of the source may pass on copies of the messages.
        const handles = new Set<string>();
        const onLocked = ({ receiptHandle }: Message): void => void handles.add(receiptHandle);
        const result = await call(source.findLocked ? { ...options, onLocked } : options);
        return { result, isLocked: ({ receiptHandle }) => handles.has(receiptHandle) };
      },
      (error) => reporter.error(error, during),
    );
  }

  /** @param resume called whenever some of the messages are no longer locked. Must not reject. */
  postpone(during: FailedCall, deliveries: readonly Delivery[], resume: Postponed['resume']): void {
    for (const delivery of deliveries) {
      delivery.isLocked = true;
    }
    this.#postponed.add({ deliveries, during, resume, sinceMs: performance.now() });
    if (!this.#isPolling) {
      void this.#poll();
    }
  }

  async #poll(): Promise<void> {
    const { calls, reporter } = this.#options;
    let hasReported = false;
    this.#isPolling = true;
    while (!this.isEmpty) {
      await calls.pause(pollIntervalMs);
      await this.#resumeUnlocked();
      const [oldest] = this.#postponed;
      if (oldest && !hasReported && performance.now() - oldest.sinceMs > calls.timeoutMs) {
        hasReported = true;
        const explanation = `An open transaction has locked message ${oldest.deliveries[0]?.message.messageId}. The consumer will retry when it ends.`;
        reporter.error(new TimeoutError(calls.timeoutMs, explanation), oldest.during, false);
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
      if (entry.during === 'delete') {
        onResumed(entry.resume(unlocked));
      } else {
        this.#lastResumed = this.#lastResumed.then(() => entry.resume(unlocked));
        onResumed(this.#lastResumed);
      }
    }
  }
}
