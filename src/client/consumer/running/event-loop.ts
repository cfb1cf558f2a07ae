import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

/** How long handlers may keep one turn of the event loop before further ones wait for the next. */
const turnLimitMs = 500;
const gapMs = 10;
/** A handler that takes longer may have blocked the event loop, so heartbeats need the gap after it. */
const quickHandlerMs = 500;
/** If this many handlers start within `quickRunWindowMs`, they are not blocking the event loop, and need no gaps. */
const quickRunLength = 20;
const quickRunWindowMs = 500;

/** When the first handler of this turn of the event loop started, in any consumer. */
let turnStartedAtMs: number | undefined;

/** Whether handlers have kept the event loop so long that heartbeats and responses should go first. */
export function isLoopBlocked(): boolean {
  const nowMs = performance.now();
  if (turnStartedAtMs === undefined) {
    turnStartedAtMs = nowMs;
    void yieldToLoop();
  }
  return nowMs - turnStartedAtMs > turnLimitMs;
}

export async function untilLoopIsFree(): Promise<void> {
  while (isLoopBlocked()) {
    await yieldToLoop();
  }
}

/** Each waiter can end the turn itself, since a test's fake timers may have dropped the first attempt. */
async function yieldToLoop(): Promise<void> {
  const startedAtMs = turnStartedAtMs;
  await nextTurn();
  if (turnStartedAtMs === startedAtMs) {
    turnStartedAtMs = undefined;
  }
}

/**
 * Starts handlers a few milliseconds apart. If they all awaited a quick query at once, they would resume in one turn
 * of the event loop, and no heartbeat could run between their synchronous parts.
 */
export class Stagger {
  readonly #sleep: (durationMs: number) => Promise<void>;
  readonly #latestStartsMs: number[] = [];
  #quickUntilMs = 0;
  #gap: Promise<void> = Promise.resolve();
  #endGap: (() => void) | undefined;

  constructor(sleepFor: (durationMs: number) => Promise<void> = sleep) {
    this.#sleep = sleepFor;
  }

  async wait(): Promise<void> {
    const isQuick = this.#gap.then(() => performance.now() < this.#quickUntilMs);
    this.#gap = isQuick.then((skipsGap) => (skipsGap ? undefined : this.#pause()));
    if (await isQuick) {
      await nextTurn();
    }
    if (this.#latestStartsMs.push(performance.now()) >= quickRunLength) {
      this.#quickUntilMs = Number(this.#latestStartsMs.shift()) + quickRunWindowMs;
    }
  }

  /** Handlers that return at once follow each other without a gap, so that they share their delete. */
  onEnd(startedAtMs: number): void {
    if (performance.now() - startedAtMs < quickHandlerMs) {
      this.#endGap?.();
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#endGap = resolve;
      // By the next turn, the handler has reached its first await.
      void nextTurn()
        .then(() => this.#sleep(gapMs))
        .then(resolve);
    });
  }
}
