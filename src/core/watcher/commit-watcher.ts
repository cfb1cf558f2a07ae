import { AsyncResource } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bell } from './bell.ts';
import type { ChangedQueue, CommitFeed } from './commit-feed.ts';

export interface CommitListener {
  /** Whether any poll is in progress. */
  isWaiting(): boolean;
  /** Whether a queue is being polled, or is likely to be polled again soon. */
  isInterestedIn(queue: ChangedQueue): boolean;
  /** @param mayRepeat whether the bell has probably reported this commit already, so that a receive would be in vain */
  onCommit(queue: ChangedQueue, mayRepeat: boolean): void;
  /** Called once per outage. The watcher keeps retrying while polls wait. */
  onDown?(error: unknown): void;
  onUp?(): void;
  /** How long the watcher may rely on the bell alone. */
  readonly maximumPauseMs?: number;
}

/** The sustained interval between reads that wake a poll, and between others. Bursts are not delayed. */
const usefulReadMs = 10;
const otherReadMs = 40;
const burstMs = 1_000;
/** A blocking read is an active session, so blocking stops after this many reads wake nobody: about five seconds. */
const maxBlockingReads = 50;
const maxIgnored = 1_000;
const firstRetryMs = 1_000;
const maxRetryMs = 32_000;

/**
 * The watcher outlives the call that starts it, so it must not inherit that call's ORM transaction or trace. The resource
 * only holds a context, and is marked as destroyed so that Jest does not report it as an open handle.
 */
export const rootContext = new AsyncResource('TrunklineCommitWatcher').emitDestroy();

/** Reports commits to waiting polls. It only makes them faster: they still poll, so a failure loses nothing. */
export class CommitWatcher {
  readonly #feed: CommitFeed;
  readonly #listeners = new Set<CommitListener>();
  readonly #bell = new Bell((queue) => void this.#report([queue]));
  /** Active queues that nobody polls. Unlike a list of polled queues, this stays valid when a new poll starts. */
  #ignored: ChangedQueue[] = [];
  #cursor: string | null = null;
  #spentUntilMs = Number.NEGATIVE_INFINITY;
  #quietReads = 0;
  #failures = 0;
  #isRunning = false;
  #isPrompt = false;

  constructor(feed: CommitFeed) {
    this.#feed = feed;
  }

  /** Whether commits are reported within milliseconds, so that polling would not find them sooner. */
  get isPrompt(): boolean {
    return this.#isPrompt;
  }

  /** Since when every commit has been reported, by `performance.now()`. It is infinite unless the watcher listens. */
  get completeSinceMs(): number {
    return this.#bell.completeSinceMs;
  }

  /** Called whenever a poll starts waiting. Watches until no listener is waiting. */
  watch(listener: CommitListener): void {
    this.#listeners.add(listener);
    if (!this.#isRunning) {
      void rootContext.runInAsyncScope(() => this.#run());
    }
  }

  /** Removes a listener, and disconnects if no other is waiting. */
  async unwatch(listener: CommitListener): Promise<void> {
    this.#listeners.delete(listener);
    if (!this.#isNeeded()) {
      await this.#feed.disconnect?.();
    }
  }

  #isNeeded(): boolean {
    return [...this.#listeners].some((listener) => listener.isWaiting());
  }

  /** Tells interested listeners about each queue. Returns the queues that have none. */
  #report(queues: readonly ChangedQueue[], mayRepeat = false): ChangedQueue[] {
    return queues.filter((queue) => {
      const interested = [...this.#listeners].filter((listener) => listener.isInterestedIn(queue));
      for (const listener of interested) {
        listener.onCommit(queue, mayRepeat);
      }
      return interested.length === 0;
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#isNeeded()) {
      const pauseMs = await this.#read().catch((error: unknown) => this.#fail(error));
      const limitsMs = [...this.#listeners].map((each) => each.maximumPauseMs ?? Infinity);
      await Promise.all([
        pauseMs > 0 && sleep(pauseMs, undefined, { ref: false }),
        this.#bell.sleep(Math.min(...limitsMs)),
      ]);
    }
    this.#isRunning = false;
  }

  /** Returns the pause before the next read. */
  async #read(): Promise<number> {
    // An ignored queue that is now being polled may have changed during the previous read.
    this.#ignored = this.#report(this.#ignored).slice(-maxIgnored);
    const ignoredIds = this.#ignored.map(({ id }) => id);
    const mayBlock = this.#quietReads < maxBlockingReads;
    const onRing = this.#bell.beforeRead();
    const commits = await this.#feed.read(this.#cursor, ignoredIds, mayBlock, onRing);
    this.#bell.afterRead(commits);
    const { cursor, queues, pauseMs, isPrompt = false } = commits;
    this.#cursor = cursor;
    this.#isPrompt = isPrompt;
    if (this.#failures > 0) {
      this.#failures = 0;
      for (const listener of this.#listeners) {
        listener.onUp?.();
      }
    }

    if (commits.isNewSession) {
      // In a restored database an ignored ID can belong to a queue that is polled, and no read would ever say so.
      this.#report(this.#ignored.splice(0));
    }
    const unwanted = this.#report(queues, commits.bell?.wasHeard);
    this.#ignored = this.#ignored.concat(unwanted);
    const isUseful = unwanted.length < queues.length;
    this.#quietReads = isUseful ? 0 : this.#quietReads + 1;
    const costMs = isUseful ? usefulReadMs : otherReadMs;
    const nowMs = performance.now();
    this.#spentUntilMs = Math.max(this.#spentUntilMs, nowMs - burstMs) + costMs;
    return Math.max(pauseMs, this.#spentUntilMs - nowMs);
  }

  #fail(error: unknown): number {
    this.#isPrompt = false;
    this.#bell.afterFailure();
    if (!this.#isNeeded()) {
      return 0;
    }
    if (this.#failures === 0) {
      for (const listener of this.#listeners) {
        listener.onDown?.(error);
      }
    }
    this.#failures += 1;
    return Math.min(firstRetryMs * 2 ** (this.#failures - 1), maxRetryMs);
  }
}
