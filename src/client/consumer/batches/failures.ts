import type { Delivery } from '../delivery.ts';

/** The failures in a batch. Each holds back the later messages of its FIFO group. */
export class Failures {
  readonly #positions: Map<Delivery, number>;
  readonly #thrown = new Map<Delivery, unknown>();
  /** The position of each group's first failure. */
  readonly #firstOfGroup = new Map<string | undefined, number>();

  constructor(batch: readonly Delivery[]) {
    this.#positions = new Map(batch.map((delivery, position) => [delivery, position]));
  }

  /** A message keeps its first failure. */
  add(delivery: Delivery, thrown: unknown): void {
    if (!this.isOpen(delivery)) {
      return;
    }
    this.#thrown.set(delivery, thrown);
    if (delivery.fifoGroup !== undefined) {
      this.#firstOfGroup.set(delivery.fifoGroup, this.#positions.get(delivery) ?? 0);
    }
  }

  isHeldBack(delivery: Delivery): boolean {
    const first = this.#firstOfGroup.get(delivery.fifoGroup) ?? Infinity;
    return first < (this.#positions.get(delivery) ?? 0);
  }

  /** Whether nothing keeps the message from succeeding. */
  isOpen(delivery: Delivery): boolean {
    return !this.#thrown.has(delivery) && !this.isHeldBack(delivery);
  }

  /** Leaves out messages that an earlier failure of their group holds back after all. */
  get counted(): [Delivery, unknown][] {
    return [...this.#thrown].filter(([delivery]) => !this.isHeldBack(delivery));
  }
}
