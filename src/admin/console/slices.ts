import { setImmediate } from 'node:timers/promises';

const maxBusyMs = 5;

/** Works in slices, because the console runs inside a server, which thousands of policies must not stall. */
export async function forEachInSlices<Item>(
  items: readonly Item[],
  work: (item: Item) => void,
): Promise<void> {
  let startedAtMs = performance.now();
  for (const item of items) {
    work(item);
    if (performance.now() - startedAtMs > maxBusyMs) {
      await setImmediate();
      startedAtMs = performance.now();
    }
  }
}
