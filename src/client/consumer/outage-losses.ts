import type { Message } from '../requests/message.ts';
import type { Delivery } from './delivery.ts';
import { holdUpLimitMs } from './isolation.ts';
import { isRefusal } from './refusal.ts';
import type { Scope } from './scope.ts';
import type { CallOptions } from './source.ts';

const intervalMs = 1_000;

interface Suspicions {
  /** Whether a message came back after what looked like a crash. */
  isSuspect(delivery: Delivery): boolean;
  acquit(delivery: Delivery): void;
}

/**
 * Tells an outage from a crash. Both end in a timeout, but only after an outage is the consumer there to say so. It
 * records its losses in the source, and looks there for those of the consumers that had its suspects before.
 */
export class OutageLosses {
  readonly #scope: Scope;
  readonly #suspicions: Suspicions;
  /** The deliveries with a failed call, and when each had last been extended. */
  readonly #endangered = new Map<Delivery, number>();
  /** When each came under suspicion. */
  readonly #suspects = new Map<Delivery, number>();
  #isRunning = false;

  constructor(scope: Scope, suspicions: Suspicions) {
    this.#scope = scope;
    this.#suspicions = suspicions;
  }

  /** Called when a heartbeat or an outcome has failed. */
  onFailedCall(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      // A message that is lost already may have blocked the event loop, and a suspect may yet kill the process.
      if (!delivery.isLost(performance.now()) && !this.#suspicions.isSuspect(delivery)) {
        this.#endangered.set(delivery, delivery.extendedAtMs);
      }
    }
    void this.#run();
  }

  onSuspect(delivery: Delivery): void {
    this.#suspects.set(delivery, performance.now());
    void this.#run();
  }

  async #run(): Promise<void> {
    if (this.#isRunning) {
      return;
    }
    const { calls } = this.#scope;
    this.#isRunning = true;
    while (this.#endangered.size + this.#suspects.size > 0 && !calls.isClosed) {
      await calls.pause(intervalMs);
      await this.#recordLosses();
      await this.#reviewSuspects();
    }
    this.#isRunning = false;
  }

  /** Errors are not reported, because heartbeats and receives already report the outage. */
  async #recordLosses(): Promise<void> {
    const { source, calls } = this.#scope;
    let lost = this.#findLost();
    if (lost.length > 0) {
      const record = async (call: CallOptions): Promise<void> => {
        lost = this.#findLost();
        await source.recordOutageLosses?.(messagesOf(lost), call);
      };
      try {
        await calls.retry(record, () => {});
      } catch (error) {
        // A retry gives up on a table lock, which can be the very cause of the outage.
        if (!isRefusal(error)) {
          return;
        }
      }
    }
    for (const delivery of lost) {
      this.#endangered.delete(delivery);
    }
  }

  /** Also forgets the deliveries that a later heartbeat has saved. */
  #findLost(): Delivery[] {
    const nowMs = performance.now();
    for (const [delivery, extendedAtMs] of this.#endangered) {
      if (!delivery.isLost(nowMs) && delivery.extendedAtMs > extendedAtMs) {
        this.#endangered.delete(delivery);
      }
    }
    return [...this.#endangered.keys()].filter((delivery) => delivery.isLost(nowMs));
  }

  async #reviewSuspects(): Promise<void> {
    const { source, calls } = this.#scope;
    for (const [delivery, sinceMs] of this.#suspects) {
      if (!this.#suspicions.isSuspect(delivery) || performance.now() - sinceMs > holdUpLimitMs) {
        this.#suspects.delete(delivery);
      }
    }
    const suspects = [...this.#suspects.keys()];
    if (suspects.length === 0) {
      return;
    }
    const wereLost = await calls
      .run(async (call) => await source.findOutageLosses?.(messagesOf(suspects), call))
      .catch((): boolean[] => []);
    if (wereLost === undefined) {
      this.#suspects.clear();
    }
    for (const delivery of suspects.filter((_, index) => wereLost?.[index])) {
      this.#suspicions.acquit(delivery);
    }
  }
}

function messagesOf(deliveries: readonly Delivery[]): Message[] {
  return deliveries.map(({ message }) => message);
}
