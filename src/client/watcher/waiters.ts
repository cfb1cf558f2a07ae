import type { DatabaseLike } from '../database.ts';
import type { ChangedQueue } from './commit-feed.ts';
import type { CommitListener, CommitWatcher } from './commit-watcher.ts';
import { watcherOf } from './watcher-of.ts';

/** How long a queue stays watched after its last poll, since a consumer polls again when its handlers finish. */
const rememberedForMs = 10_000;

const waitersByWatcher = new WeakMap<CommitWatcher, Waiters>();

export function waitersOf(database: DatabaseLike): Waiters | undefined {
  const watcher = watcherOf(database);
  if (watcher !== undefined && !waitersByWatcher.has(watcher)) {
    waitersByWatcher.set(watcher, new Waiters(watcher));
  }
  return watcher && waitersByWatcher.get(watcher);
}

/** The library's long polls on one pool. A commit wakes its queue's oldest poll, which wakes the next as it ends. */
export class Waiters implements CommitListener {
  readonly #watcher: CommitWatcher;
  readonly #queues = new Map<string | null, { wakes: Set<() => void>; expiry?: NodeJS.Timeout }>();
  #count = 0;

  constructor(watcher: CommitWatcher) {
    this.#watcher = watcher;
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
