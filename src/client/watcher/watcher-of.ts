import { backgroundOf } from '../background.ts';
import { isPgPool, overflowFor, type Pool } from '../consumer/pg-connections.ts';
import { type DatabaseLike, toConnection } from '../database.ts';
import { driverPoolOf, poolOf } from '../internals.ts';
import { type CommitFeed, DedicatedFeed, SharedFeed } from './commit-feed.ts';
import { CommitWatcher } from './commit-watcher.ts';

const watchers = new WeakMap<object, CommitWatcher>();

/** Returns the watcher that all users of an application's pool share. A single client has none. */
export function watcherOf(database: DatabaseLike): CommitWatcher | undefined {
  const connection = toConnection(database);
  if (!('transaction' in connection)) {
    return undefined;
  }
  const pool = sharedPoolOf(database);
  const watcher =
    watchers.get(pool) ??
    new CommitWatcher(
      isPgPool(pool)
        ? feedBeside(pool)
        : new SharedFeed(backgroundOf(database).tracked(connection)),
    );
  watchers.set(pool, watcher);
  return watcher;
}

/** The `pg` Pool underneath a database if it is exposed, otherwise the object that an adapter wraps. */
export function sharedPoolOf(database: DatabaseLike): object {
  const driverPool = driverPoolOf(database);
  return isPgPool(driverPool) ? driverPool : poolOf(database);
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
