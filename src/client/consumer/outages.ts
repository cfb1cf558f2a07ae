import { performance as nodePerformance } from 'node:perf_hooks';
import { isRefusal } from './refusal.ts';

/** A failed call is retried within this time, so an outage can outlast its last failure by as much. */
const retryGapMs = 7_000;
/** Anything shorter is a broken connection, which makes no message time out. */
const minDurationMs = 1_000;
/** A message that has timed out can wait behind a backlog for hours. */
const retentionMs = 86_400_000;
const maxOutages = 10;

/** The times are those of `performance.now()`. */
export interface Period {
  sinceMs: number;
  untilMs: number;
}

export interface CallStart {
  atMs: number;
  idleMs: number;
}

export function startCall(): CallStart {
  return { atMs: performance.now(), idleMs: nodePerformance.nodeTiming?.idleTime };
}

/** The periods in which the receives and heartbeats on a pool failed or hung, so a timeout does not indicate a crash. */
export class Outages {
  #periods: Period[] = [];

  get periods(): Period[] {
    return this.#periods.filter(
      ({ sinceMs, untilMs }) =>
        untilMs - retryGapMs - sinceMs >= minDurationMs &&
        performance.now() - untilMs < retentionMs,
    );
  }

  /** @param pauseMs how long before this call the previous one was made, if they come at intervals */
  noteFailure(error: unknown, start: CallStart = startCall(), pauseMs = 0): void {
    if (!isRefusal(error)) {
      this.#add(start, pauseMs);
    }
  }

  /** Returns whether the call has hung. */
  noteResponse(start: CallStart, timeoutMs: number): boolean {
    return performance.now() - start.atMs > timeoutMs && this.#add(start, 0);
  }

  #add(start: CallStart, pauseMs: number): boolean {
    const now = startCall();
    const durationMs = now.atMs - start.atMs;
    // A handler that blocks the event loop delays calls too, and its message does have to be isolated.
    if (durationMs >= minDurationMs && now.idleMs - start.idleMs < durationMs / 10) {
      return false;
    }
    const untilMs = now.atMs + retryGapMs;
    const latest = this.#periods.at(-1);
    if (latest !== undefined && start.atMs - pauseMs <= latest.untilMs) {
      latest.sinceMs = Math.min(latest.sinceMs, start.atMs);
      latest.untilMs = untilMs;
    } else {
      this.#periods = [...this.periods, { sinceMs: start.atMs, untilMs }].slice(-maxOutages);
    }
    return true;
  }
}
