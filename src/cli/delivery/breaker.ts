const outagesBeforePause = 3;
/** A shorter run may be one import of bad messages, for which the healthy ones must not wait. */
const rejectionsBeforePause = 100;
const firstPauseMs = 250;
/** Each bad message at the head of a queue delays the healthy ones by a pause, so it stays short. */
const longestPauseMs = 2_000;
/** A probe may be a long job, for which the rest of the queue must not wait. */
const longestProbeMs = 10_000;

/** While the target is down or rejects everything, it admits one message after each pause. */
export class Breaker {
  #outages = 0;
  #rejections = 0;
  #pauseMs = firstPauseMs;
  #probeAtMs = 0;

  get isOpen(): boolean {
    return this.#outages >= outagesBeforePause || this.#rejections >= rejectionsBeforePause;
  }

  get isPaused(): boolean {
    return this.isOpen && performance.now() < this.#probeAtMs;
  }

  startProbe(): void {
    this.#probeAtMs = performance.now() + longestProbeMs;
  }

  countSuccess(): void {
    this.#outages = 0;
    this.#rejections = 0;
  }

  countOutage(isProbe: boolean): void {
    this.#scheduleProbe(isProbe);
    this.#outages += 1;
  }

  /** A target that rejects messages is up, so this ends an outage. */
  countRejections(count: number, isProbe: boolean): void {
    this.#scheduleProbe(isProbe);
    this.#outages = 0;
    this.#rejections += count;
  }

  /** After a probe that says nothing about the target, the next may start at once. */
  countNothing(isProbe: boolean): void {
    if (isProbe) {
      this.#probeAtMs = 0;
    }
  }

  /** Requests that were already running when the pause began do not lengthen it. */
  #scheduleProbe(isProbe: boolean): void {
    if (isProbe || !this.isOpen) {
      this.#pauseMs = this.isOpen ? Math.min(2 * this.#pauseMs, longestPauseMs) : firstPauseMs;
      this.#probeAtMs = performance.now() + this.#pauseMs;
    }
  }
}
