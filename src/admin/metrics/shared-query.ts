import { LRUCache } from 'lru-cache';
import pTimeout from 'p-timeout';

/** Scrapes within this time share one query. */
const sharedForMs = 2_000;

/** Less than the ten seconds after which Prometheus gives up, so that it gets the other metrics. */
const limitMs = 4_000;

/** Wraps the query behind a set of metrics. The result is undefined if the query fails or is too slow. */
export function sharedQuery<Result extends object>(
  query: () => Promise<Result>,
): () => Promise<Result | undefined> {
  const cache = new LRUCache<'result', Result>({ max: 1, ttl: sharedForMs, fetchMethod: query });
  return () => pTimeout(cache.fetch('result'), { milliseconds: limitMs }).catch(() => undefined);
}
