import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';

// An application's tests may fake the global timers and clock, but the database goes on in real time.
const real = { ...timers, nextTick: process.nextTick };

/** Like `performance.now()`, which a test may have stopped or advanced. */
export function realNowMs(): number {
  return performance.now();
}

/** Resolves once the pending promises have got as far as they can without I/O or a timer. */
export async function afterMicrotasks(): Promise<void> {
  // Outside a microtask, the tick would come first.
  await Promise.resolve();
  await new Promise((resolve) => {
    // Either may be a fake, because Jest can install its timers before this module loads.
    real.nextTick(resolve);
    process.nextTick(resolve);
  });
}

/** Keeps the process alive until the returned function is called. */
export function keepAlive(): () => void {
  const timer = real.setInterval(() => {}, 3_600_000);
  return () => real.clearInterval(timer);
}

/**
 * Calls back once the delay has passed, in real time or on a test's fake timers, whichever is first. Returns the
 * function that cancels the timer.
 */
export function startTimer(
  callback: () => void,
  delayMs: number,
  { ref = true }: { ref?: boolean } = {},
): () => void {
  // Each timer is cleared by the clock that has set it, because the test may switch clocks in between.
  const clocks = setTimeout === real.setTimeout ? [real] : [real, { setTimeout, clearTimeout }];
  const cancels = clocks.map(({ setTimeout: set, clearTimeout: clear }) => {
    const timer = set(() => {
      cancel();
      callback();
    }, delayMs);
    if (!ref) {
      // The timers of a simulated browser are numbers.
      timer.unref?.();
    }
    return () => clear(timer);
  });
  function cancel(): void {
    for (const each of cancels.splice(0)) {
      each();
    }
  }
  return cancel;
}
