import { setTimeout as sleep } from 'node:timers/promises';
import { contention, isConflict, isLocked, type Lock } from './contention.ts';

const firstPauseMs = 2;

export interface RetryOptions<Item, Outcome> {
  lock: Lock;
  /** One statement for all items. The outcomes are in their order. */
  run(items: readonly Item[]): Promise<Outcome[]>;
  /** The outcome of an item that is locked, and of every item when a lock made the statement fail: this very value. */
  busy: Outcome;
  /** When the request of an item arrived, by performance.now(). By default now. */
  arrivedAtMs?(item: Item): number;
  /** Replaces the `maxPauseMs` of the lock. Asked before each pause. */
  maxPauseMs?(): number;
}

/**
 * Runs a statement, and again for the items that are busy, with growing pauses. Returns the last outcome of each item.
 */
export async function retryWhileBusy<Item, Outcome>(
  items: readonly Item[],
  options: RetryOptions<Item, Outcome>,
): Promise<Outcome[]> {
  const { lock, busy } = options;
  const startedAtMs = performance.now();
  const isInTime = (item: Item) =>
    performance.now() < (options.arrivedAtMs?.(item) ?? startedAtMs) + lock.limitMs;
  const outcomes = await runOnce(items, options);
  for (let pauseMs = firstPauseMs; ; pauseMs *= 2) {
    const again = items
      .map((item, index) => ({ item, index }))
      .filter(({ item, index }) => outcomes[index] === busy && isInTime(item));
    if (again.length === 0) {
      return outcomes;
    }
    const maxPauseMs = options.maxPauseMs?.() ?? lock.maxPauseMs;
    await sleep(Math.min(pauseMs, maxPauseMs) * (0.5 + Math.random()));
    const retried = await runOnce(
      again.map(({ item }) => item),
      options,
    );
    again.forEach(({ index }, nth) => {
      outcomes[index] = retried[nth] ?? busy;
    });
  }
}

/** Runs a statement. A lock that makes it fail makes all its items busy. */
export async function runOnce<Item, Outcome>(
  items: readonly Item[],
  { run, busy }: Pick<RetryOptions<Item, Outcome>, 'run' | 'busy'>,
): Promise<Outcome[]> {
  try {
    return await run(items);
  } catch (error) {
    if (!isLocked(error)) {
      throw error;
    }
    return items.map(() => busy);
  }
}

/** Runs a statement, and again at once when it failed because of a conflict. It did nothing then. */
export async function retryConflicts<Result>(run: () => Promise<Result>): Promise<Result> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await run();
    } catch (error) {
      if (!isConflict(error) || retries >= contention.conflict.retries) {
        throw error;
      }
    }
  }
}
