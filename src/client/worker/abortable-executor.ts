import { backgroundOf } from '../../core/background-work.ts';
import type { Executor } from '../../core/executor.ts';
import { connectionsOf } from '../consumer/database/database-source.ts';
import { type DatabaseLike, toConnection } from '../database/database.ts';

/**
 * For a worker's own statements, which must not outlive it. On a `pg` pool the signal ends them. An ORM cannot do that,
 * so a stop briefly waits for them, as it does for those of its consumers.
 */
export function abortableExecutor(database: DatabaseLike, signal: AbortSignal): Executor {
  return (
    connectionsOf(database).executor?.(signal, {}) ??
    backgroundOf(database).tracked(toConnection(database))
  );
}
