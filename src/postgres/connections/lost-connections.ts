import { type EventEmitter, errorMonitor } from 'node:events';
import type { Pool } from 'pg';
import { isConnectionFailure } from '../statements/sqlstate.ts';

interface LastLoss {
  atMs: number;
}

/** An application's pool outlives its users, so it gets the listener only once. */
const lastLosses = new WeakMap<Pool, LastLoss>();

/**
 * Returns a function that tells when one of the pools last lost a connection, by performance.now(). A connection that a
 * pool closes for being idle does not count.
 */
export function watchLostConnections({
  requests,
  polling,
  maintenance,
}: Record<'requests' | 'polling' | 'maintenance', Pool>): () => number {
  const [first, second, third] = [watch(requests), watch(polling), watch(maintenance)];
  return () => Math.max(first.atMs, second.atMs, third.atMs);
}

/**
 * Notes a statement's error if it means a lost connection. Our own pools also call this on 'release'. An application's
 * pool gets no such listener, which would keep the library's sends from sharing commits.
 */
export function noteStatementError(pool: Pool, error: unknown): void {
  const lastLoss = lastLosses.get(pool);
  if (lastLoss !== undefined && isConnectionFailure(error)) {
    lastLoss.atMs = performance.now();
  }
}

function watch(pool: Pool & EventEmitter): LastLoss {
  const known = lastLosses.get(pool);
  if (known !== undefined) {
    return known;
  }
  const lastLoss = { atMs: 0 };
  // A listener for 'error' would count as handling it, which is up to the pool's owner.
  pool.on(errorMonitor, () => {
    lastLoss.atMs = performance.now();
  });
  lastLosses.set(pool, lastLoss);
  return lastLoss;
}
