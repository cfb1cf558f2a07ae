const failuresBeforePause = 5;
const firstPauseMs = 250;
/** Each bad message at the head of a queue delays the healthy ones by a pause, so it stays short. */
const longestPauseMs = 2_000;
/** A probe that finds no application behind a gateway wastes an attempt, so those are rarer. */
const outageFactor = 4;
/** A probe may be a long job, for which the rest of the queue must not wait. */
const longestProbeMs = 10_000;

/** Once several requests in a row have failed, it admits one message after each pause, until a request succeeds. */
export class Breaker {
  #failures = 0;
  #pauseMs = firstPauseMs;
  #probeAtMs = 0;

  get isOpen(): boolean {
    return this.#failures >= failuresBeforePause;
  }

  get isPaused(): boolean {
    return this.isOpen && performance.now() < this.#probeAtMs;
  }

  startProbe(): void {
    this.#probeAtMs = performance.now() + longestProbeMs;
  }

  /** Returns whether this closed it. */
  succeed(): boolean {
    const wasOpen = this.isOpen;
    this.#failures = 0;
    this.#pauseMs = firstPauseMs;
    return wasOpen;
  }

  /** Returns whether this opened it. Requests that were already running then do not lengthen the pause. */
  fail({ isProbe, isOutage }: { isProbe: boolean; isOutage: boolean }): boolean {
    this.#failures += 1;
    const hasOpened = this.#failures === failuresBeforePause;
    if (hasOpened || (isProbe && this.isOpen)) {
      this.#probeAtMs = performance.now() + this.#pauseMs * (isOutage ? outageFactor : 1);
      this.#pauseMs = Math.min(2 * this.#pauseMs, longestPauseMs);
    }
    return hasOpened;
  }
}
