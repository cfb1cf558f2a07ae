import type { Queue, QueueId } from '../../postgres/stores/queue-store.ts';
import { DueChecks, type DueChecksOptions } from './due-checks.ts';

/**
 * Long polls that wait for messages. None holds a database connection. Each waits here until it is woken because its
 * queue may have a message, and only then asks the database.
 *
 * Polls are woken by sends on this server, by the commit watcher, and by due checks, which find messages that become
 * visible over time and any that the watcher missed.
 *
 * When a queue may have a message, one of its polls is woken. A poll that may have left messages wakes the next one.
 * So five hundred polls of one queue do not all ask for one message.
 */
export interface WaitingPollsOptions
  extends Pick<DueChecksOptions, 'checkDueMessages' | 'intervalMs' | 'onError'> {
  /** Called whenever a poll starts waiting. */
  onWait?: (() => void) | undefined;
}

type PolledQueue = Pick<Queue, 'id' | 'version' | 'hasRateLimit'>;

/** The polls of one queue. */
export interface QueuePolls {
  queueId: QueueId;
  /** The version of the queue by which the last poll began. Undefined: the queue has changed since. */
  version: string | undefined;
  /** How many polls there are, waiting or receiving. */
  count: number;
  /** One function for each waiting poll, which wakes it; the longest waiting first. */
  waiting: Set<() => void>;
  /** How often the queue was woken. By this a poll sees that a wake came while it was receiving. */
  wakes: number;
  /** What `wakes` was when the last receive began, if that left nothing. */
  emptyAtWake: number | undefined;
  hasRateLimit: boolean;
  /** How many early due checks there were since a poll got messages. */
  earlyChecks: number;
  /** When the last poll left, by performance.now(). */
  leftAtMs: number;
}

/** How long a queue without polls is remembered. Most clients poll again at once, but a busy server answers late. */
const rememberedForMs = 10_000;

/**
 * A poll that waits at least this long need not receive first when its queue was found empty: the next due check looks
 * at the queue. That takes up to six seconds when ten thousand polls begin at once.
 */
const minWaitMs = 9_000;

export class WaitingPolls {
  readonly #options: WaitingPollsOptions;
  readonly #queues = new Map<QueueId, QueuePolls>();
  /** Those that were left last, the first of them first. */
  readonly #withoutPolls = new Map<QueueId, QueuePolls>();
  readonly #dueChecks: DueChecks;
  #isClosed = false;

  constructor(options: WaitingPollsOptions) {
    this.#options = options;
    this.#dueChecks = new DueChecks({
      ...options,
      isWaitedFor: (queueId) => (this.#queues.get(queueId)?.waiting.size ?? 0) > 0,
      versionOf: (queueId) => this.#queues.get(queueId)?.version,
      onDue: (queueId) => this.wake(queueId),
      onChanged: (queueId) => this.#lookAgain(queueId),
    });
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Waits without a receive if the queue was found empty, and leaves the first look at it to the next due check.
   *
   * @param queue as it was known last, which may be long ago
   * @param deadlineMs by performance.now()
   * @returns whether the wait is over without a message. Otherwise the poll has to look the queue up and receive.
   */
  async staysEmpty(queue: PolledQueue, deadlineMs: number, signal: AbortSignal): Promise<boolean> {
    const polls = this.#find(queue.id);
    if (
      polls === undefined ||
      polls.emptyAtWake !== polls.wakes ||
      deadlineMs - performance.now() < minWaitMs ||
      this.#isClosed ||
      this.#dueChecks.hasFailed
    ) {
      return false;
    }
    const poll = this.join(queue);
    try {
      return !(await poll.waitFirst(deadlineMs, signal));
    } finally {
      poll.leave();
    }
  }

  /** Adds a poll to those of a queue, before it receives or waits for the first time. It must leave in the end. */
  join({ id: queueId, version, hasRateLimit = false }: PolledQueue): Poll {
    const polls = this.#find(queueId) ?? {
      queueId,
      version,
      count: 0,
      waiting: new Set(),
      wakes: 0,
      emptyAtWake: undefined,
      hasRateLimit,
      earlyChecks: 0,
      leftAtMs: 0,
    };
    this.#queues.set(queueId, polls);
    this.#withoutPolls.delete(queueId);
    this.#dueChecks.add(queueId);
    polls.count += 1;
    if (polls.version !== undefined && polls.version !== version) {
      this.#lookAgain(queueId);
    }
    polls.version = version;
    polls.hasRateLimit = hasRateLimit;
    return new Poll(this, polls);
  }

  /** Called when a queue may have got messages. Lets one of its waiting polls ask for them. */
  wake(queueId: QueueId): void {
    const polls = this.#find(queueId);
    if (polls === undefined) {
      return;
    }
    polls.wakes += 1;
    const [first] = polls.waiting;
    first?.();
  }

  /** Whether a queue has polls, or had one recently. */
  isPolled(queueId: QueueId): boolean {
    return this.#find(queueId) !== undefined;
  }

  /**
   * Called when a commit changed a queue. Its messages may be delayed, so it also gets a due check.
   *
   * @param mayRepeat whether it has probably been reported before. One check is then cheaper than a receive per queue.
   */
  onCommit(queueId: QueueId, mayRepeat = false): void {
    if (mayRepeat && this.#queues.get(queueId)?.waiting.size) {
      this.#dueChecks.checkNow(queueId);
    } else {
      this.wake(queueId);
    }
    this.#dueChecks.prefer(queueId);
  }

  /** Ends all waits now and lets no new one begin, so that every waiting poll is answered empty. */
  close(): void {
    this.#isClosed = true;
    this.#dueChecks.stop();
    for (const queueId of this.#queues.keys()) {
      this.#wakeAll(queueId);
    }
  }

  /**
   * Waits until woken. Returns false when the time is up, the client is gone, or the server closes.
   *
   * @param isUnseen whether the poll has not received before
   * @internal
   */
  async wait(
    polls: QueuePolls,
    forMs: number,
    signal: AbortSignal,
    isUnseen: boolean,
  ): Promise<boolean> {
    if (this.#isClosed || signal.aborted || forMs <= 0) {
      return false;
    }
    this.#options.onWait?.();
    if (isUnseen) {
      this.#dueChecks.startForUnseen();
    } else {
      this.#dueChecks.start();
    }
    // A token may be free long before the next regular check.
    if (polls.hasRateLimit && this.#dueChecks.checkSoon(polls.queueId, polls.earlyChecks)) {
      polls.earlyChecks += 1;
    }
    const isWoken = await new Promise<boolean>((resolve) => {
      const end = (isWokenNow: boolean) => {
        clearTimeout(timer);
        signal.removeEventListener('abort', giveUp);
        polls.waiting.delete(wake);
        resolve(isWokenNow);
      };
      const giveUp = () => end(false);
      const wake = () => end(true);
      const timer = setTimeout(giveUp, forMs);
      signal.addEventListener('abort', giveUp);
      polls.waiting.add(wake);
    });
    return isWoken && !this.#isClosed;
  }

  /** @internal */
  leave(polls: QueuePolls): void {
    polls.count -= 1;
    if (polls.count === 0) {
      this.#dueChecks.delete(polls.queueId);
      this.#queues.delete(polls.queueId);
      polls.leftAtMs = performance.now();
      this.#withoutPolls.set(polls.queueId, polls);
    }
    if (this.isEmpty) {
      this.#dueChecks.stop();
    }
  }

  #find(queueId: QueueId): QueuePolls | undefined {
    const rememberedSinceMs = performance.now() - rememberedForMs;
    for (const [leftId, { leftAtMs }] of this.#withoutPolls) {
      if (leftAtMs >= rememberedSinceMs) {
        break;
      }
      this.#withoutPolls.delete(leftId);
    }
    return this.#queues.get(queueId) ?? this.#withoutPolls.get(queueId);
  }

  /** Called when a queue is gone or has changed. Each of its polls finds out by itself what that means. */
  #lookAgain(queueId: QueueId): void {
    const polls = this.#queues.get(queueId);
    if (polls !== undefined) {
      polls.version = undefined;
      this.#wakeAll(queueId);
    }
  }

  #wakeAll(queueId: QueueId): void {
    for (const wake of this.#queues.get(queueId)?.waiting ?? []) {
      wake();
    }
  }
}

/** One long poll. It receives through this class, so that a wake is not lost when it comes during a receive. */
export class Poll {
  readonly #waitingPolls: WaitingPolls;
  readonly #polls: QueuePolls;

  constructor(waitingPolls: WaitingPolls, polls: QueuePolls) {
    this.#waitingPolls = waitingPolls;
    this.#polls = polls;
  }

  /**
   * Receives again and again until there are messages, the time is up, the client is gone, or the server closes.
   *
   * @param deadlineMs by performance.now()
   * @param isAll whether a receive that returned these messages has left none for the next poll
   * @returns what the last receive returned
   */
  async until<Item>(
    receive: () => Promise<Item[]>,
    deadlineMs: number,
    signal: AbortSignal,
    isAll: (received: Item[]) => boolean = () => false,
  ): Promise<Item[]> {
    for (;;) {
      const seenWakes = this.#polls.wakes;
      const received = await this.#receive(receive);
      if (received.length === 0 && signal.aborted) {
        // The queue may not have been read for a client that has left, so another poll should ask.
        this.#wakeNext();
        return [];
      }
      const isEmpty = received.length === 0 || (!this.#polls.hasRateLimit && isAll(received));
      this.#polls.emptyAtWake = isEmpty ? seenWakes : undefined;
      if (received.length > 0) {
        this.#polls.earlyChecks = 0;
        if (!isEmpty) {
          this.#wakeNext();
        }
        return received;
      }
      if (this.#waitingPolls.isClosed || performance.now() >= deadlineMs) {
        return [];
      }
      // A wake during the receive may be about a message that the receive was too early for.
      const mayHaveMessage =
        this.#polls.wakes !== seenWakes || (await this.#wait(deadlineMs, signal, false));
      if (!mayHaveMessage) {
        return [];
      }
    }
  }

  /**
   * Waits without a receive. Returns whether the queue may have a message, or may have changed. Otherwise the time is
   * up, the client is gone, or the server closes.
   */
  async waitFirst(deadlineMs: number, signal: AbortSignal): Promise<boolean> {
    return await this.#wait(deadlineMs, signal, true);
  }

  /** Ends the poll. Called once, however it ended. */
  leave(): void {
    this.#waitingPolls.leave(this.#polls);
  }

  async #wait(deadlineMs: number, signal: AbortSignal, isUnseen: boolean): Promise<boolean> {
    const forMs = deadlineMs - performance.now();
    const isWoken = await this.#waitingPolls.wait(this.#polls, forMs, signal, isUnseen);
    if (isWoken && signal.aborted) {
      // The client of this poll is gone, so another poll should ask.
      this.#wakeNext();
      return false;
    }
    return isWoken;
  }

  async #receive<Item>(receive: () => Promise<Item[]>): Promise<Item[]> {
    try {
      return await receive();
    } catch (error) {
      // Another poll may get what this one did not.
      this.#wakeNext();
      throw error;
    }
  }

  #wakeNext(): void {
    this.#waitingPolls.wake(this.#polls.queueId);
  }
}
