import { performance } from 'node:perf_hooks';

// A method says here what must happen to its statement after the application's ROLLBACK, and `pg-rollback.ts` enforces
// that. The guard travels on the statement's values, because they pass through a subclass's `executor` unchanged.
// Reads have no guard. Nor have receives and reports of a failure, since they lose nothing if they commit.

/** A send is refused even if it is made after the rollback. A change has the time at which it was made. */
export type Guard = 'send' | number;

/** An adapter may come from another copy of the library. */
const guardKey = Symbol.for('trunkline.guard');

export function guardOf(holder: object | undefined): Guard | undefined {
  return Object(holder)[guardKey];
}

export function withGuard<Holder extends object>(holder: Holder, guard: Guard | undefined): Holder {
  if (guard !== undefined) {
    Object(holder)[guardKey] = guard;
  }
  return holder;
}

export function asSend(values: unknown[]): unknown[] {
  return withGuard(values, 'send');
}

/** @param madeAt must be taken at the start of a method that waits for something before this statement */
export function asChange(values: unknown[], madeAt: Guard = guardClock()): unknown[] {
  return withGuard(values, madeAt);
}

/** An application's tests may stop the global clock, but not this one. */
export function guardClock(): number {
  return performance.now();
}
