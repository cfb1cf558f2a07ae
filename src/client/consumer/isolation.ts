import { endsWithin } from '../waits.ts';
import type { Delivery } from './delivery.ts';
import type { ExchangeReport } from './source.ts';

/** How long after its receive a message can hold up others, so that a handler that hangs does not stop the queue. */
const limitMs = 300_000;
/** How soon a waiting consumer receives again, since another may have taken the last attempt. */
const recheckMs = 1_000;

/**
 * Keeps last attempts apart from the messages of a crash, any of which may kill the process again. It tells the source
 * what is running, and the session how long its next receive has to wait.
 */
export class Isolation {
  readonly #startTimeoutMs: number;
  /** The messages that have no outcome yet, and when each arrived. */
  readonly #held = new Map<Delivery, number>();
  /** Those that came back after a crash. */
  readonly #suspects = new Set<Delivery>();
  readonly #onStart = new Map<Delivery | undefined, () => void>();
  #onEnd: (() => void) | undefined;
  /** Since when a last attempt has been waiting. It ignores later arrivals, or urgent ones could starve it. */
  #waitingSinceMs = Number.POSITIVE_INFINITY;

  constructor(startTimeoutMs: number) {
    this.#startTimeoutMs = startTimeoutMs;
  }

  /** Whether a last attempt would now run beside a message from a crash. */
  get isActive(): boolean {
    return [...this.#suspects].some((suspect) => this.#holdsUp(suspect));
  }

  /** Whether the last attempt of a message from a crash has to wait for any other. */
  get isBusy(): boolean {
    for (const [delivery, sinceMs] of this.#held) {
      if (sinceMs <= this.#waitingSinceMs && this.#holdsUp(delivery)) {
        return true;
      }
    }
    return false;
  }

  /** Takes the result of a receive, and returns what the next one has to wait for, if anything. */
  onReceived(
    deliveries: readonly Delivery[],
    report: ExchangeReport | undefined,
  ): Promise<unknown> | undefined {
    const nowMs = performance.now();
    for (const delivery of deliveries) {
      this.#held.set(delivery, nowMs);
      if (report?.waitUntil && delivery.message.receiveCount > 1) {
        this.#suspects.add(delivery);
      }
    }
    if (report?.waitUntil === 'ended' && !report.hasLastAttempt) {
      this.#waitingSinceMs = Math.min(this.#waitingSinceMs, nowMs);
      return this.isActive || this.isBusy ? this.#untilRecheck() : undefined;
    }
    this.#waitingSinceMs = Number.POSITIVE_INFINITY;
    if (!report?.waitUntil || deliveries.length === 0) {
      return undefined;
    }
    return report.waitUntil === 'ended'
      ? this.#untilEnded(deliveries)
      : this.#untilStarted(deliveries);
  }

  /** Returns what to call just before the handler of these messages, if a receive is waiting for that. */
  onStart([first]: readonly Delivery[]): (() => void) | undefined {
    return this.#onStart.get(first);
  }

  onEnd(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      this.#held.delete(delivery);
      this.#suspects.delete(delivery);
      this.#onStart.get(delivery)?.();
    }
    this.#onEnd?.();
  }

  /** A lost message has no attempt left to protect, so it counts only if it may kill the process. */
  #holdsUp(delivery: Delivery): boolean {
    const nowMs = performance.now();
    const sinceMs = this.#held.get(delivery) ?? Number.NEGATIVE_INFINITY;
    return nowMs - sinceMs < limitMs && (this.#suspects.has(delivery) || !delivery.isLost(nowMs));
  }

  async #untilStarted([first]: readonly Delivery[]): Promise<void> {
    const started = new Promise<void>((resolve) => this.#onStart.set(first, resolve));
    await endsWithin(started, this.#startTimeoutMs, { ref: false });
    this.#onStart.delete(first);
  }

  async #untilEnded(deliveries: readonly Delivery[]): Promise<void> {
    while (deliveries.some((delivery) => this.#holdsUp(delivery))) {
      await this.#untilRecheck();
    }
  }

  #untilRecheck(): Promise<unknown> {
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    return endsWithin(ended, recheckMs, { ref: false });
  }
}
