/** How long after its receive a message can hold up others, so that a handler that hangs does not stop the queue. */
export const holdUpLimitMs = 300_000;
/** Long enough for the quick jobs of one crash, and short enough to keep other work waiting. */
export const sliceMs = 5_000;
/** The time between two turns, in which the others can receive. */
const breakMs = 400;
/** Turns that are further apart than this belong to different crashes. */
const incidentMs = 60_000;

/**
 * Lets one consumer of a pool at a time run the last attempts of interrupted messages. Meanwhile the others receive no
 * last attempts, and nothing at all if the turn is exclusive.
 */
export class Turn<Consumer> {
  readonly #onChanged: () => void;
  #holder: Consumer | undefined;
  #sinceMs = 0;
  #firstAttemptAtMs: number | undefined;
  #mustRunAlone = false;
  /** Runs during the first `sliceMs` after a crash's first turn began. */
  #firstSlice: NodeJS.Timeout | undefined;
  #endedAtMs = Number.NEGATIVE_INFINITY;
  /** The consumer that used up its slice in the previous turn. */
  #yielder: Consumer | undefined;
  #expiry: NodeJS.Timeout | undefined;

  /** @param onChanged is called when `holder` or `isExclusive` may have changed */
  constructor(onChanged: () => void) {
    this.#onChanged = onChanged;
  }

  get holder(): Consumer | undefined {
    return this.#holder;
  }

  /** Receives that began by this time do not respect the turn. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** An attempt that need not run alone still does so while that costs the others only a short pause. */
  get isExclusive(): boolean {
    return this.#holder !== undefined && (this.#mustRunAlone || this.#firstSlice !== undefined);
  }

  /** Returns how much of the break is left. The previous holder has a longer one, so that another can go next. */
  breakLeftMs(consumer: Consumer): number {
    const breaks = Number(this.#yielder !== undefined) + Number(this.#yielder === consumer);
    return Math.max(this.#endedAtMs + breaks * breakMs - performance.now(), 0);
  }

  /** A turn expires unless it is taken again, because a consumer without a free ticket makes no receive to end it. */
  take(consumer: Consumer, mustRunAlone: boolean): void {
    if ((this.#holder ?? consumer) !== consumer || this.breakLeftMs(consumer) > 0) {
      return;
    }
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => this.end(consumer), holdUpLimitMs).unref();
    if (this.#holder === undefined) {
      this.#holder = consumer;
      this.#mustRunAlone = mustRunAlone;
      this.#sinceMs = performance.now();
      if (this.#sinceMs - this.#endedAtMs > incidentMs) {
        this.#beginFirstSlice();
      }
      this.#onChanged();
    }
  }

  /** Quick attempts share a turn, or else each of them would wait for a slow handler that had started in between. */
  onAttemptEnded(consumer: Consumer, startedAtMs: number): void {
    if (consumer === this.#holder) {
      this.#firstAttemptAtMs ??= startedAtMs;
      if (performance.now() - this.#firstAttemptAtMs >= sliceMs) {
        this.end(consumer);
        this.#yielder = consumer;
      }
    }
  }

  end(consumer: Consumer): void {
    if (consumer === this.#holder) {
      clearTimeout(this.#expiry);
      this.#holder = undefined;
      this.#yielder = undefined;
      this.#firstAttemptAtMs = undefined;
      this.#endedAtMs = performance.now();
      this.#onChanged();
    }
  }

  /** Makes the next turn a first one. */
  reset(): void {
    this.#endedAtMs = Number.NEGATIVE_INFINITY;
  }

  #beginFirstSlice(): void {
    clearTimeout(this.#firstSlice);
    this.#firstSlice = setTimeout(() => {
      this.#firstSlice = undefined;
      this.#onChanged();
    }, sliceMs).unref();
  }
}
