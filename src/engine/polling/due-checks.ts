import type { DueCheck, DueMessages } from '../../postgres/stores/due-messages.ts';
import type { QueueId } from '../../postgres/stores/queue-store.ts';

/**
 * Asks the database for queues that have a message or will soon have one, in one query at a time, while polls wait.
 * While the queues are few, it asks for all of them each time. Otherwise it asks for those that are new or changed, and
 * for some of the others in turn.
 */
export interface DueChecksOptions {
  checkDueMessages(check: DueCheck): Promise<DueMessages>;
  /** Whether a poll of the queue waits. */
  isWaitedFor(queueId: QueueId): boolean;
  /** The version of the queue by which its polls wait. Undefined: any. */
  versionOf(queueId: QueueId): string | undefined;
  /** A queue has a message that may be received. */
  onDue(queueId: QueueId): void;
  /** A queue is gone, or has another version. */
  onChanged(queueId: QueueId): void;
  /** A check failed. The next one comes all the same. */
  onError(error: unknown): void;
  /** Time between two checks. It varies at random by a tenth, so that servers do not all ask at the same moment. */
  intervalMs?: number;
}

const firstEarlyCheckMs = 4;

export class DueChecks {
  readonly #options: DueChecksOptions;
  readonly #intervalMs: number;
  readonly #order = new RoundRobin();
  readonly #dueTimers = new Map<QueueId, NodeJS.Timeout>();
  /** The queues with a check of their own that is pending or running. */
  readonly #checkedSoon = new Set<QueueId>();
  readonly #checkedNow = new Set<QueueId>();
  #timer: NodeJS.Timeout | undefined;
  #lastEndedAtMs = Number.NEGATIVE_INFINITY;
  #hasFailed = false;
  #isRunning = false;
  #isStopped = true;

  constructor(options: DueChecksOptions) {
    this.#options = options;
    this.#intervalMs = options.intervalMs ?? 350;
  }

  /** Whether the last check failed. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  add(queueId: QueueId): void {
    this.#order.add(queueId);
  }

  /** Includes a queue in the next check. */
  prefer(queueId: QueueId): void {
    this.#order.prefer(queueId);
  }

  /** Checks a queue at once, along with the others that are passed before the caller yields. */
  checkNow(queueId: QueueId): void {
    if (this.#checkedNow.size === 0) {
      queueMicrotask(() => {
        this.#check([...this.#checkedNow]).catch(this.#options.onError);
        this.#checkedNow.clear();
      });
    }
    this.#checkedNow.add(queueId);
  }

  /**
   * Checks one queue ahead of its turn. The delay doubles with each attempt, until the regular check is as good.
   *
   * @returns whether this scheduled a check
   */
  checkSoon(queueId: QueueId, attempt: number): boolean {
    const delayMs = firstEarlyCheckMs * 2 ** attempt;
    if (this.#checkedSoon.has(queueId) || delayMs > this.#intervalMs) {
      return false;
    }
    this.#checkedSoon.add(queueId);
    setTimeout(() => {
      const isWanted = !this.#isStopped && this.#options.isWaitedFor(queueId);
      this.#check(isWanted ? [queueId] : [])
        .finally(() => this.#checkedSoon.delete(queueId))
        .catch(this.#options.onError);
    }, delayMs).unref();
    return true;
  }

  delete(queueId: QueueId): void {
    this.#order.delete(queueId);
    this.#clearDueTimer(queueId);
  }

  /**
   * Checks at intervals, until stopped.
   *
   * @param lookedAtMs when somebody looked at the queues last. The first check comes an interval later.
   */
  start(lookedAtMs = performance.now()): void {
    this.#isStopped = false;
    if (!this.#isRunning) {
      const dueAtMs = lookedAtMs + this.#intervalMs * (0.9 + Math.random() / 5);
      this.#timer ??= setTimeout(() => void this.#run(), Math.max(0, dueAtMs - performance.now()));
    }
  }

  /** As {@link start}, for polls that begin without a look at their queue. */
  startForUnseen(): void {
    this.start(this.#lastEndedAtMs);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  async #run(): Promise<void> {
    this.#timer = undefined;
    this.#isRunning = true;
    try {
      await this.#check(this.#order.next(this.#options.isWaitedFor));
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      this.#options.onError(error);
    }
    this.#isRunning = false;
    this.#lastEndedAtMs = performance.now();
    if (!this.#isStopped) {
      this.start();
    }
  }

  async #check(queueIds: QueueId[]): Promise<void> {
    if (queueIds.length === 0) {
      return;
    }
    const dueInMs = await this.#options
      .checkDueMessages({
        queues: queueIds.map((id) => ({ id, version: this.#options.versionOf(id) })),
        withinMs: this.#untilNextCheckMs,
      })
      .catch((error: unknown) => {
        for (const queueId of queueIds) {
          this.prefer(queueId);
        }
        throw error;
      });
    for (const queueId of queueIds) {
      this.#schedule(queueId, dueInMs.get(queueId));
    }
  }

  /** How far ahead to ask for messages that become due. The queue is checked again before that. */
  get #untilNextCheckMs(): number {
    return Math.max(1_000, (this.#order.roundLength + 1) * this.#intervalMs * 1.25);
  }

  #schedule(queueId: QueueId, dueInMs: number | null | undefined): void {
    if (!this.#order.has(queueId)) {
      return;
    }
    this.#clearDueTimer(queueId);
    if (dueInMs === undefined) {
      this.#options.onChanged(queueId);
    } else if (dueInMs !== null && dueInMs <= 0) {
      this.#options.onDue(queueId);
    } else if (dueInMs !== null) {
      const timer = setTimeout(() => this.#options.onDue(queueId), Math.ceil(dueInMs));
      this.#dueTimers.set(queueId, timer);
    }
  }

  #clearDueTimer(queueId: QueueId): void {
    clearTimeout(this.#dueTimers.get(queueId));
    this.#dueTimers.delete(queueId);
  }
}

/** One query is for at most so many preferred queues and as many others, and takes about four milliseconds. */
const maxAtOnce = 500;

/**
 * Chooses queues when there may be too many to take all of them each time. It takes those that are preferred, and some
 * of the others in turn.
 */
class RoundRobin {
  /** In the order of their turns. */
  readonly #queueIds = new Set<QueueId>();
  readonly #preferred = new Set<QueueId>();

  /** Adds a queue, unless it is there, and prefers it, since a poll has just begun. */
  add(queueId: QueueId): void {
    this.#queueIds.add(queueId);
    this.#preferred.add(queueId);
  }

  has(queueId: QueueId): boolean {
    return this.#queueIds.has(queueId);
  }

  delete(queueId: QueueId): void {
    this.#queueIds.delete(queueId);
    this.#preferred.delete(queueId);
  }

  /** Puts a queue in front of the others. Ignores one that was not added. */
  prefer(queueId: QueueId): void {
    if (this.#queueIds.has(queueId)) {
      this.#preferred.add(queueId);
    }
  }

  /** After how many calls of next() every queue has had its turn. */
  get roundLength(): number {
    return Math.max(1, Math.ceil(this.#queueIds.size / maxAtOnce));
  }

  /** Returns the next queues, without those that are not wanted this time. */
  next(isWanted: (queueId: QueueId) => boolean): QueueId[] {
    const chosen = new Set(this.#preferred.values().filter(isWanted).take(maxAtOnce));
    for (const queueId of chosen) {
      this.#preferred.delete(queueId);
    }
    let others = 0;
    for (const queueId of [...this.#queueIds]) {
      if (others === maxAtOnce) {
        break;
      }
      // It goes behind all others.
      this.#queueIds.delete(queueId);
      this.#queueIds.add(queueId);
      if (isWanted(queueId)) {
        others += 1;
        chosen.add(queueId);
      }
    }
    return [...chosen];
  }
}
