const failuresBeforePause = 5;
const firstPauseMs = 250;
/** Each bad message at the head of a queue delays the healthy ones by a pause, so it stays short. */
const longestPauseMs = 2_000;
/** A probe may be a long job, for which the rest of the queue must not wait. */
const longestProbeMs = 10_000;
/** Without other traffic, a message that crashes the endpoint looks like an outage, and must not do so forever. */
const longestOutageMs = 300_000;
const maxRemembered = 100_000;

interface Failure {
  isProbe: boolean;
  /** Retries of bad messages and the 429s of one tenant come in a row, but say nothing about the target. */
  isAboutMessage: boolean;
  isOutage?: boolean;
}

/** Once several requests in a row have failed, it admits one message after each pause, until a request succeeds. */
export class Breaker {
  #failures = 0;
  #pauseMs = firstPauseMs;
  #probeAtMs = 0;
  /** When the latest successful request started. */
  #workedAtMs = 0;
  readonly #firstFailuresMs = new Map<string, number>();

  get isOpen(): boolean {
    return this.#failures >= failuresBeforePause;
  }

  get isPaused(): boolean {
    return this.isOpen && performance.now() < this.#probeAtMs;
  }

  startProbe(): void {
    this.#probeAtMs = performance.now() + longestProbeMs;
  }

  /** Notes that a message has failed. It is bad if the target has worked since its first failure. */
  judge(messageId: string): { isBad: boolean; isRecent: boolean } {
    if (this.#firstFailuresMs.size >= maxRemembered) {
      this.#firstFailuresMs.clear();
    }
    const nowMs = performance.now();
    const firstMs = this.#firstFailuresMs.get(messageId) ?? nowMs;
    this.#firstFailuresMs.set(messageId, firstMs);
    return { isBad: firstMs < this.#workedAtMs, isRecent: nowMs - firstMs < longestOutageMs };
  }

  /** Returns whether this closed it. */
  succeed(startedAtMs: number): boolean {
    const wasOpen = this.isOpen;
    this.#failures = 0;
    this.#pauseMs = firstPauseMs;
    this.#workedAtMs = Math.max(this.#workedAtMs, startedAtMs);
    return wasOpen;
  }

  /** Returns whether this opened it. Requests that were already running then do not lengthen the pause. */
  fail({ isProbe, isAboutMessage, isOutage }: Failure): boolean {
    if (isAboutMessage) {
      this.#probeAtMs = isProbe ? 0 : this.#probeAtMs;
      return false;
    }
    const wasOpen = this.isOpen;
    // Three failures of a gateway are enough, so that a lone message keeps some of its attempts.
    this.#failures += isOutage ? 2 : 1;
    const hasOpened = this.isOpen && !wasOpen;
    if (hasOpened || (isProbe && this.isOpen)) {
      this.#probeAtMs = performance.now() + this.#pauseMs;
      this.#pauseMs = Math.min(2 * this.#pauseMs, longestPauseMs);
    }
    return hasOpened;
  }
}
