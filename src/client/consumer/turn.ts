/** How long after its receive a message can hold up others, so that a handler that hangs does not stop the queue. */
export const holdUpLimitMs = 300_000;
/** An older handler is slow, so a message from a crash does not hold up all other work while it waits for that one. */
export const patienceMs = 2_000;
/** A consumer whose handlers are this many times quicker than the oldest one adds little to the wait. */
const quickerBy = 5;
/** How long slow consumers stay paused after a turn, in case another last attempt follows. */
const lingerMs = 3_000;

/** How long a consumer's handlers take. */
export interface Pace {
  /** The age of the oldest one that the last attempt has to wait for, or 0. */
  runningMs: number;
  /** The duration of the one that ended last, if any has. */
  latestMs: number | undefined;
}

/**
 * Lets one consumer of a pool at a time run an interrupted last attempt alone. While slow handlers are in the way, only
 * the slow consumers are paused. Then the turn becomes exclusive, and pauses them all.
 */
export class Turn<Consumer> {
  readonly #onPauseChanged: (consumer: Consumer) => void;
  readonly #consumers: ReadonlySet<Consumer>;
  #holder: Consumer | undefined;
  /** Whether the holder is between two last attempts, so that another consumer may take over. */
  #isOpen = false;
  /** For each slow consumer, how long its handlers take, and for how long turns have been exclusive during its pause. */
  readonly #slow = new Map<Consumer, { handlerMs: number; exclusiveMs: number }>();
  /** When the wait for the next last attempt began. */
  #waitingSinceMs: number | undefined;
  #exclusiveSinceMs: number | undefined;
  #expiry: NodeJS.Timeout | undefined;

  constructor(consumers: ReadonlySet<Consumer>, onPauseChanged: (consumer: Consumer) => void) {
    this.#consumers = consumers;
    this.#onPauseChanged = onPauseChanged;
  }

  get holder(): Consumer | undefined {
    return this.#holder;
  }

  /** Since when all other consumers have been paused, if they are. */
  get exclusiveSinceMs(): number | undefined {
    return this.#exclusiveSinceMs;
  }

  isPaused(consumer: Consumer): boolean {
    return (
      consumer !== this.#holder &&
      (this.#exclusiveSinceMs !== undefined || this.#slow.has(consumer))
    );
  }

  /**
   * A turn expires unless it is taken again, because a consumer without a free ticket makes no receive to end it.
   *
   * @param hasStarted whether the consumer has received its last attempt
   */
  take(consumer: Consumer, paces: ReadonlyMap<Consumer, Pace>, hasStarted: boolean): void {
    const isTaken = (this.#holder ?? consumer) !== consumer && !this.#isOpen;
    if (isTaken || !this.#consumers.has(consumer)) {
      return;
    }
    const nowMs = performance.now();
    this.#waitingSinceMs ??= nowMs;
    const oldestMs = Math.max(0, ...[...paces.values()].map(({ runningMs }) => runningMs));
    const waitedMs = nowMs - this.#waitingSinceMs;
    const slowMs = Math.max(patienceMs, oldestMs / quickerBy);
    // A consumer without a past handler counts as quick, until a handler that began later has prolonged the wait.
    const untriedMs = oldestMs + patienceMs < waitedMs ? oldestMs : 0;
    this.#change(() => {
      for (const [other, { runningMs, latestMs = untriedMs }] of paces) {
        const { handlerMs: knownMs = 0, exclusiveMs = 0 } = this.#slow.get(other) ?? {};
        const handlerMs = Math.min(Math.max(knownMs, runningMs, latestMs), holdUpLimitMs);
        if (other !== consumer && handlerMs > slowMs) {
          this.#slow.set(other, { handlerMs, exclusiveMs });
        } else {
          this.#slow.delete(other);
        }
      }
      // Consumers that seemed quick can keep starting slow handlers, so their exemption has a limit.
      const isExclusive = hasStarted || oldestMs <= patienceMs || waitedMs > holdUpLimitMs;
      this.#holder = consumer;
      this.#isOpen = false;
      this.#exclusiveSinceMs = isExclusive ? (this.#exclusiveSinceMs ?? nowMs) : undefined;
    });
    if (hasStarted) {
      this.#waitingSinceMs = undefined;
    }
    this.#expireAfter(holdUpLimitMs);
  }

  /** Lets the quick consumers resume after a last attempt. Does nothing unless the consumer has the turn. */
  open(consumer: Consumer): void {
    if (consumer !== this.#holder) {
      return;
    }
    const nowMs = performance.now();
    this.#change(() => {
      // A slow consumer resumes once the last attempts have had as much time as its next handler will cost them.
      for (const [other, pause] of this.#slow) {
        pause.exclusiveMs += nowMs - (this.#exclusiveSinceMs ?? nowMs);
        if (pause.exclusiveMs >= pause.handlerMs) {
          this.#slow.delete(other);
        }
      }
      this.#isOpen = true;
      this.#exclusiveSinceMs = undefined;
    });
  }

  end(consumer: Consumer): void {
    if (consumer === this.#holder) {
      this.open(consumer);
      this.#holder = undefined;
      this.#expireAfter(lingerMs);
    }
  }

  #expireAfter(durationMs: number): void {
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => this.#reset(), durationMs).unref();
  }

  #reset(): void {
    clearTimeout(this.#expiry);
    this.#change(() => {
      this.#holder = undefined;
      this.#slow.clear();
      this.#waitingSinceMs = undefined;
      this.#exclusiveSinceMs = undefined;
    });
  }

  #change(apply: () => void): void {
    const before = [...this.#consumers].map((each) => [each, this.isPaused(each)] as const);
    apply();
    for (const [consumer, wasPaused] of before) {
      if (this.isPaused(consumer) !== wasPaused) {
        this.#onPauseChanged(consumer);
      }
    }
  }
}
