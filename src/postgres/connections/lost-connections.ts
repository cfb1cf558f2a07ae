import { type EventEmitter, errorMonitor } from 'node:events';
import type { Pool } from 'pg';
import { isConnectionFailure } from '../statements/sqlstate.ts';
import type { Pools } from './pools.ts';

interface LastLoss {
  atMs: number;
}

/** An application's pool outlives its users, so it gets the listeners only once. */
const lastLosses = new WeakMap<Pool, LastLoss>();

/**
 * Returns a function that tells when one of the pools last lost a connection, by performance.now(). A connection that a
 * pool closes for being idle does not count.
 */
export function watchLostConnections({ requests, polling, maintenance }: Pools): () => number {
  const losses = [requests, polling, maintenance].map(
    (pool) => lastLosses.get(pool) ?? watch(pool),
  );
  return () => losses.reduce((latestMs, { atMs }) => Math.max(latestMs, atMs), 0);
}

function watch(pool: Pool & EventEmitter): LastLoss {
  const lastLoss = { atMs: 0 };
  const noteLoss = (): void => {
    lastLoss.atMs = performance.now();
  };
  // A listener for 'error' would count as handling it, which is up to the pool's owner.
  pool.on(errorMonitor, noteLoss);
  pool.on('release', (error) => isConnectionFailure(error) && noteLoss());
  lastLosses.set(pool, lastLoss);
  return lastLoss;
}
