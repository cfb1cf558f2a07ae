import type { QueueId } from '../../postgres/stores/queue-store.ts';

/** One query is for at most so many preferred queues and as many others, and takes about four milliseconds. */
const maxAtOnce = 500;

/**
 * Chooses queues when there may be too many to take all of them each time. It takes those that are preferred, and some
 * of the others in turn.
 */
export class RoundRobin {
  /** In the order of their turns. */
  readonly #queueIds = new Set<QueueId>();
  readonly #preferred = new Set<QueueId>();

  /** Adds a queue, unless it is there, and prefers it, since a poll has just begun. */
  add(queueId: QueueId): void {
    this.#queueIds.add(queueId);
    this.#preferred.add(queueId);
  }

  has(queueId: QueueId): boolean {
    return this.#queueIds.has(queueId);
  }

  delete(queueId: QueueId): void {
    this.#queueIds.delete(queueId);
    this.#preferred.delete(queueId);
  }

  /** Puts a queue in front of the others. Ignores one that was not added. */
  prefer(queueId: QueueId): void {
    if (this.#queueIds.has(queueId)) {
      this.#preferred.add(queueId);
    }
  }

  /** After how many calls of next() every queue has had its turn. */
  get roundLength(): number {
    return Math.max(1, Math.ceil(this.#queueIds.size / maxAtOnce));
  }

  /** Returns the next queues, without those that are not wanted this time. */
  next(isWanted: (queueId: QueueId) => boolean): QueueId[] {
    const chosen = new Set<QueueId>();
    for (const queueId of this.#preferred) {
      if (chosen.size === maxAtOnce) {
        break;
      }
      if (isWanted(queueId)) {
        this.#preferred.delete(queueId);
        chosen.add(queueId);
      }
    }
    let others = 0;
    for (const queueId of [...this.#queueIds]) {
      if (others === maxAtOnce) {
        break;
      }
      // It goes behind all others.
      this.#queueIds.delete(queueId);
      this.#queueIds.add(queueId);
      if (isWanted(queueId)) {
        others += 1;
        chosen.add(queueId);
      }
    }
    return [...chosen];
  }
}
