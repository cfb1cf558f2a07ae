import { LRUCache } from 'lru-cache';
import pTimeout from 'p-timeout';

/** Less than the ten seconds after which Prometheus gives up, so that it gets the other metrics. */
const limitMs = 4_000;

/**
 * Wraps the query behind a set of metrics. The result is undefined if the query fails or is too slow.
 *
 * @param sharedForMs scrapes within this time share one query
 */
export function sharedQuery<Result extends object>(
  query: () => Promise<Result>,
  sharedForMs = 2_000,
): () => Promise<Result | undefined> {
  const cache = new LRUCache<'result', Result>({ max: 1, ttl: sharedForMs, fetchMethod: query });
  return () => pTimeout(cache.fetch('result'), { milliseconds: limitMs }).catch(() => undefined);
}
