import { perPool } from '../../core/pools/per-pool.ts';
import { Semaphore } from '../../core/semaphore.ts';

/** Does work that one consumer of a pool does for all. The others wait until it has stopped, and then one takes over. */
export async function whenOnDuty(
  pool: object,
  duty: string,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  const permit = perPool(pool, duty, () => new Semaphore(1));
  while (permit.free === 0 && !signal.aborted) {
    await permit.changed(signal);
  }
  if (!signal.aborted) {
    void permit.acquire();
    await work().finally(() => permit.release());
  }
}
