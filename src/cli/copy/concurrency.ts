import pMap from 'p-map';

/**
 * Does work on each item, on a limited number at a time. When one fails, no more are begun, and the error is thrown
 * once the others have ended.
 */
export async function forEachConcurrently<Item>(
  limit: number,
  items: Iterable<Item>,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  // On its own, pMap rejects at the first error, while other calls may still be moving messages.
  const started: Promise<void>[] = [];
  const start = (item: Item): Promise<void> => {
    const call = work(item);
    started.push(call);
    return call;
  };
  await pMap(items, start, { concurrency: limit }).finally(() => Promise.allSettled(started));
}
