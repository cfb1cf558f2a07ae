import { backgroundOf } from '../background.ts';
import { isPgPool, type Pool } from '../consumer/pg-connections.ts';
import { type DatabaseLike, toConnection } from '../database.ts';
import type { Executor } from '../executor.ts';
import { driverPoolOf } from '../internals.ts';
import type { ChangedQueue } from './commit-feed.ts';
import type { CommitListener, CommitWatcher } from './commit-watcher.ts';
import { IdleChecks } from './idle-checks.ts';
import { watcherOf } from './watcher-of.ts';

/** How long a queue stays watched after its last poll, since a consumer polls again when its handlers finish. */
const rememberedForMs = 10_000;

const waitersByWatcher = new WeakMap<CommitWatcher, Waiters>();

export function waitersOf(database: DatabaseLike): Waiters | undefined {
  const watcher = watcherOf(database);
  if (watcher !== undefined && !waitersByWatcher.has(watcher)) {
    const pool = driverPoolOf(database);
    const executor = isPgPool(pool) ? (pool as Pool & Executor) : toConnection(database);
    waitersByWatcher.set(watcher, new Waiters(watcher, backgroundOf(database).tracked(executor)));
  }
  return watcher && waitersByWatcher.get(watcher);
}

/** The library's long polls on one pool. A commit wakes its queue's oldest poll, which wakes the next as it ends. */
export class Waiters implements CommitListener {
  readonly #watcher: CommitWatcher;
  readonly #queues = new Map<string | null, { wakes: Set<() => void>; expiry?: NodeJS.Timeout }>();
  readonly #executor: Executor;
  readonly #checksByInterval = new Map<number, IdleChecks>();
  #count = 0;

  constructor(watcher: CommitWatcher, executor: Executor) {
    this.#watcher = watcher;
    this.#executor = executor;
  }

  /** Registers a poll before its first receive. Returns a function to call when it ends. */
  join(queueName: string, wake: () => void): () => void {
    const queue = this.#queues.get(queueName) ?? { wakes: new Set() };
    this.#queues.set(queueName, queue);
    clearTimeout(queue.expiry);
    queue.wakes.add(wake);
    this.#count += 1;
    return () => {
      this.#count -= 1;
      queue.wakes.delete(wake);
      if (queue.wakes.size === 0) {
        queue.expiry = setTimeout(() => this.#queues.delete(queueName), rememberedForMs).unref();
      }
      this.onCommit({ name: queueName });
    };
  }

  /** Called after an empty receive, so that working through a backlog needs no watcher. */
  watch(): void {
    this.#watcher.watch(this);
  }

  idleChecks(intervalMs: number): IdleChecks {
    const checks =
      this.#checksByInterval.get(intervalMs) ?? new IdleChecks(this.#executor, intervalMs);
    this.#checksByInterval.set(intervalMs, checks);
    return checks;
  }

  hasSeveralQueues(): boolean {
    return this.#queues.size > 1;
  }

  isWaiting(): boolean {
    return this.#count > 0;
  }

  isInterestedIn({ name }: ChangedQueue): boolean {
    return this.#queues.has(name);
  }

  onCommit({ name }: Pick<ChangedQueue, 'name'>): void {
    const [oldest] = this.#queues.get(name)?.wakes ?? [];
    oldest?.();
  }
}
