import { setImmediate as nextTurn } from 'node:timers/promises';

const turnLimitMs = 500;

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
