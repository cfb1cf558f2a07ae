import { Semaphore } from './semaphore.ts';

/** The `concurrency` of a Worker, which its sessions share. */
export class Budget {
  readonly permits: Semaphore;
  /** The sessions that have work, and are waiting for a permit. */
  readonly line = new Set<{ readonly taken: number }>();

  constructor(size: number) {
    this.permits = new Semaphore(Math.floor(size));
  }
}
