import { overloaded } from '../../sqs/errors.ts';
import { isItemError, isTimeout } from './contention.ts';

/**
 * Runs the work of many requesters in one statement. A requester is one request, with the items that it submits.
 *
 * What arrives in one turn of the event loop for the same key goes into one statement, and so does what arrives while
 * that runs. On an idle server a request goes at once and alone. Under load, requesters share the cost of a round trip,
 * a plan and a commit. The next statement starts beside a running one when enough is pending to fill it, or when the
 * running one takes long, because of a slow disk or a lock. A requester gets its results after its statement has
 * committed.
 */
export interface BatcherOptions<Key, Item, Result> {
  /** Returns a text that is the same for equal keys only. */
  identify(key: Key): string;
  /** Runs one statement for all items. The results are in their order. */
  run(key: Key, items: readonly Item[]): Promise<Result[]>;
  /** How much of a statement's capacity an item takes. */
  weigh(item: Item, key: Key): number;
  /** Capacity of one statement. An item that is heavier goes alone. */
  statementCapacity: number;
  /** How many statements of one key run at once, so that no key takes all connections. By default 2. */
  statementsPerKey?(key: Key): number;
  /** Whether a failure may be due to one item, and left nothing done. By default {@link isItemError}. */
  mayBeDueToOneItem?(error: unknown): boolean;
  /** How long a statement may take before the next starts beside it, full or not. By default 5 ms. */
  slowAfterMs?: number;
  /**
   * How much may be pending, by weight. Beyond it requesters are refused. One key may have three quarters of it. By
   * default it is what fills 80 statements: more would only take memory and time.
   */
  pendingCapacity?: number;
}

/** When this many requesters of a failed statement have also timed out alone, the database is slow for all of them. */
const maxTimeoutsAlone = 3;

interface Submission<Item, Result> {
  items: readonly Item[];
  isAlone: boolean;
  /** For a retry, the timeouts of the other retries from the same statement. */
  timeouts: unknown[] | undefined;
  weight: number;
  resolve(results: Result[]): void;
  reject(error: unknown): void;
}

/** The work of one key. */
interface KeyedWork<Key, Item, Result> {
  key: Key;
  running: number;
  lastStartedAtMs: number;
  pending: Submission<Item, Result>[];
  pendingWeight: number;
  endOfTurn: NodeJS.Immediate | undefined;
  slowTimer: NodeJS.Timeout | undefined;
}

export class Batcher<Key, Item, Result> {
  readonly #options: BatcherOptions<Key, Item, Result>;
  readonly #slowAfterMs: number;
  readonly #pendingCapacity: number;
  readonly #works = new Map<string, KeyedWork<Key, Item, Result>>();
  #pendingWeight = 0;

  constructor(options: BatcherOptions<Key, Item, Result>) {
    this.#options = options;
    this.#slowAfterMs = options.slowAfterMs ?? 5;
    this.#pendingCapacity = options.pendingCapacity ?? 80 * options.statementCapacity;
  }

  /** How many keys have work that is pending or running. */
  get size(): number {
    return this.#works.size;
  }

  /** Whether work of a key is pending or running. */
  has(key: Key): boolean {
    return this.#works.size > 0 && this.#works.has(this.#options.identify(key));
  }

  /**
   * Runs a requester's items together, in one statement. When the statement fails because of one item, the items of
   * each requester run again in a statement of their own.
   *
   * @throws {SqsError} RequestThrottled when too much is pending
   */
  submit(key: Key, items: readonly Item[]): Promise<Result[]> {
    return this.#enqueue(key, items, false);
  }

  /** Runs a requester's items in a statement of their own. */
  submitAlone(key: Key, items: readonly Item[]): Promise<Result[]> {
    return this.#enqueue(key, items, true);
  }

  #enqueue(
    key: Key,
    items: readonly Item[],
    isAlone: boolean,
    timeouts?: unknown[],
  ): Promise<Result[]> {
    const weight = items.reduce((total, item) => total + this.#options.weigh(item, key), 0);
    const id = this.#options.identify(key);
    const work = this.#works.get(id) ?? {
      key,
      running: 0,
      lastStartedAtMs: 0,
      pending: [],
      pendingWeight: 0,
      endOfTurn: undefined,
      slowTimer: undefined,
    };
    if (
      this.#pendingWeight + weight > this.#pendingCapacity ||
      work.pendingWeight + weight > this.#pendingCapacity * 0.75
    ) {
      return Promise.reject(overloaded());
    }
    return new Promise((resolve, reject) => {
      this.#works.set(id, work);
      work.pending.push({ items, isAlone, timeouts, weight, resolve, reject });
      work.pendingWeight += weight;
      this.#pendingWeight += weight;
      work.endOfTurn ??= setImmediate(() => {
        work.endOfTurn = undefined;
        this.#flush(id, work);
      });
    });
  }

  #flush(id: string, work: KeyedWork<Key, Item, Result>): void {
    while (work.pending.length > 0 && this.#mayStart(work)) {
      const submissions = this.#takeForStatement(work);
      work.running += 1;
      work.lastStartedAtMs = performance.now();
      void this.#run(work.key, submissions).finally(() => {
        work.running -= 1;
        this.#flush(id, work);
        if (work.running === 0) {
          clearTimeout(work.slowTimer);
          this.#works.delete(id);
        }
      });
    }
    if (work.pending.length > 0 && work.running < this.#statementsOf(work.key)) {
      work.slowTimer ??= setTimeout(() => {
        work.slowTimer = undefined;
        this.#flush(id, work);
      }, this.#slowAfterMs);
    }
  }

  #statementsOf(key: Key): number {
    return this.#options.statementsPerKey?.(key) ?? 2;
  }

  /** A second statement starts only when there is enough to fill it, or when the first takes long. */
  #mayStart({ key, running, lastStartedAtMs, pendingWeight }: KeyedWork<Key, Item, Result>) {
    return (
      running === 0 ||
      (running < this.#statementsOf(key) &&
        (pendingWeight >= this.#options.statementCapacity ||
          performance.now() - lastStartedAtMs >= this.#slowAfterMs))
    );
  }

  /** Takes as many submissions as fit into a statement, in order, and at least one. */
  #takeForStatement(work: KeyedWork<Key, Item, Result>): Submission<Item, Result>[] {
    let weight = 0;
    let count = 0;
    for (const submission of work.pending) {
      const fits = weight + submission.weight <= this.#options.statementCapacity;
      if (count > 0 && (submission.isAlone || !fits)) {
        break;
      }
      weight += submission.weight;
      count += 1;
      if (submission.isAlone) {
        break;
      }
    }
    work.pendingWeight -= weight;
    this.#pendingWeight -= weight;
    return work.pending.splice(0, count);
  }

  async #run(key: Key, submissions: readonly Submission<Item, Result>[]): Promise<void> {
    const { timeouts = [] } = submissions[0] ?? {};
    try {
      if (timeouts.length >= maxTimeoutsAlone) {
        throw timeouts[0];
      }
      const results = await this.#options.run(
        key,
        submissions.flatMap(({ items }) => items),
      );
      let start = 0;
      for (const { items, resolve } of submissions) {
        resolve(results.slice(start, start + items.length));
        start += items.length;
      }
    } catch (error) {
      if (submissions.length > 1 && (this.#options.mayBeDueToOneItem ?? isItemError)(error)) {
        // The heaviest are the likeliest to be slow, so they go last.
        const inOrder = isTimeout(error)
          ? submissions.toSorted((a, b) => a.weight - b.weight)
          : submissions;
        for (const { items, resolve, reject } of inOrder) {
          this.#enqueue(key, items, true, timeouts).then(resolve, reject);
        }
        return;
      }
      if (isTimeout(error)) {
        timeouts.push(error);
      }
      for (const { reject } of submissions) {
        reject(error);
      }
    }
  }
}
