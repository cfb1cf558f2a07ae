/** The pauses end after this long without an update. That outlasts a recheck, and a quick last attempt. */
const expiryMs = 3_000;
/** A consumer whose handlers are this many times quicker than the oldest one adds little to the wait, so it continues. */
const ratio = 5;

interface SlowConsumersOptions<Consumer> {
  /** The age from which a handler is slow. */
  slowMs: number;
  /** How long a pause can outlast the consumer's slow handlers, so that a stream of last attempts starves no queue. */
  limitMs: number;
  onPauseChanged(consumer: Consumer): void;
}

/**
 * Pauses the slow consumers of a pool while a last attempt waits to run alone. Pausing all would stall the quick ones
 * for minutes, and pausing none would let slow handlers overlap forever.
 */
export class SlowConsumers<Consumer> {
  readonly #options: SlowConsumersOptions<Consumer>;
  /** The consumers that have had a slow handler during this wait: its greatest age, and when one last ran. */
  readonly #slow = new Map<Consumer, { longestMs: number; seenAtMs: number }>();
  #paused = new Set<Consumer>();
  #expiry: NodeJS.Timeout | undefined;

  constructor(options: SlowConsumersOptions<Consumer>) {
    this.#options = options;
  }

  /** Whether a last attempt is waiting to run alone, or has just been. */
  get isActive(): boolean {
    return this.#expiry !== undefined;
  }

  isPaused(consumer: Consumer): boolean {
    return this.#paused.has(consumer);
  }

  /** Takes the age of each consumer's oldest handler. The waiting consumer is never paused, because it has to ask again. */
  update(waiting: Consumer, agesMs: ReadonlyMap<Consumer, number>): void {
    const { slowMs, limitMs } = this.#options;
    const nowMs = performance.now();
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => this.#end(), expiryMs).unref();
    for (const [consumer, ageMs] of agesMs) {
      if (ageMs > slowMs) {
        const longestMs = Math.max(ageMs, this.#slow.get(consumer)?.longestMs ?? 0);
        this.#slow.set(consumer, { longestMs, seenAtMs: nowMs });
      }
    }
    this.#slow.delete(waiting);
    const oldestMs = Math.max(...agesMs.values());
    const paused = [...this.#slow].filter(
      ([, { longestMs, seenAtMs }]) => longestMs > oldestMs / ratio && nowMs - seenAtMs < limitMs,
    );
    this.#pause(new Set(paused.map(([consumer]) => consumer)));
  }

  #end(): void {
    this.#expiry = undefined;
    this.#slow.clear();
    this.#pause(new Set());
  }

  #pause(paused: Set<Consumer>): void {
    const before = this.#paused;
    this.#paused = paused;
    for (const consumer of [...before, ...paused]) {
      if (before.has(consumer) !== paused.has(consumer)) {
        this.#options.onPauseChanged(consumer);
      }
    }
  }
}
