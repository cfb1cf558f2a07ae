import { isRefusal } from './refusal.ts';

/** Calls are retried within this time, so a longer silence means that none was needed. */
const maxGapMs = 30_000;
/** Anything shorter is a broken connection, which costs no message its visibility timeout. */
const minDurationMs = 1_000;
/** A message that has timed out can wait behind a backlog for hours. */
const retentionMs = 86_400_000;
const maxOutages = 10;

/** The times are those of `performance.now()`. */
export interface Period {
  sinceMs: number;
  untilMs: number;
}

/** The periods in which the receives and heartbeats on a pool failed. A timeout in one of them is no sign of a crash. */
export class Outages {
  #periods: Period[] = [];
  #current: Period | undefined;

  get periods(): readonly Period[] {
    const oldest = this.#periods[0];
    if (oldest !== undefined && performance.now() - oldest.untilMs > retentionMs) {
      this.#periods.shift();
    }
    return this.#periods;
  }

  noteFailure(error: unknown, sinceMs: number = performance.now()): void {
    if (isRefusal(error)) {
      return;
    }
    if (this.#current === undefined || sinceMs > this.#current.untilMs) {
      this.#current = { sinceMs, untilMs: sinceMs };
      this.#periods = [...this.#periods, this.#current].slice(-maxOutages);
    }
    this.#current.untilMs = performance.now() + maxGapMs;
  }

  /** @param graceMs how long it can take until every message has had its next heartbeat */
  noteSuccess(graceMs: number): void {
    const current = this.#current;
    if (current === undefined) {
      return;
    }
    this.#current = undefined;
    const nowMs = performance.now();
    current.untilMs = Math.min(current.untilMs, nowMs + graceMs);
    if (nowMs - current.sinceMs < minDurationMs) {
      this.#periods.pop();
    }
  }

  async observe<Result>(heartbeat: Promise<Result>, graceMs: number): Promise<Result> {
    const sentAtMs = performance.now();
    try {
      const result = await heartbeat;
      this.noteSuccess(graceMs);
      return result;
    } catch (error) {
      this.noteFailure(error, sentAtMs);
      throw error;
    }
  }
}
