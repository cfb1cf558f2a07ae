import { setTimeout as sleep } from 'node:timers/promises';

/** A receive or a heartbeat locks a job for a moment, which should not fail a change. */
export const briefLockMs = 100;

/** With their pauses, these take about 0.6 seconds. A lock that outlasts them belongs to an open transaction. */
export const maxLockRetries = 10;

/** The length varies, because a fixed pause could keep in step with the heartbeats. */
export async function pauseForLock(): Promise<void> {
  await sleep(briefLockMs * (0.25 + 0.75 * Math.random()));
}
