import { backgroundOf } from '../background-work.ts';
import type { Executor } from '../executor.ts';
import { poolOf } from '../pools/identity.ts';
import { overflowFor } from '../pools/overflow.ts';
import { perPool } from '../pools/per-pool.ts';
import { isPgPool, type Pool } from '../pools/pg-pool.ts';
import { type CommitFeed, DedicatedFeed, SharedFeed } from './commit-feed.ts';
import { CommitWatcher } from './commit-watcher.ts';

/** Returns the watcher that all users of an application's pool share. It reads with `executor` if an ORM hides its pool. */
export function watcherOf(database: object, executor: Executor): CommitWatcher {
  const pool = poolOf(database);
  return perPool(pool, 'watcher', () => {
    const tracked = backgroundOf(database).tracked(executor);
    return new CommitWatcher(isPgPool(pool) ? feedBeside(pool) : new SharedFeed(tracked));
  });
}

function feedBeside(pool: Pool): CommitFeed {
  const feed = new DedicatedFeed(() => {
    if (pool.ending) {
      throw new Error('The pool has ended.');
    }
    const extra = overflowFor(pool);
    // The application's timeout may be shorter than a read, which has its own deadline.
    Object.assign(extra.options, { query_timeout: undefined });
    return extra;
  });
  // A pool has no 'end' event, but it removes its clients when it ends.
  pool.on('remove', () => pool.ending && feed.disconnect());
  return feed;
}
