import { MessageBuffer } from './buffer.ts';
import type { Delivery } from './delivery.ts';
import type { Processor } from './processor.ts';
import type { Slots } from './slots.ts';

type Work = Pick<Processor<never>, 'process' | 'giveBack'>;

/** Gives each received message its turn: at once if it has a slot, and otherwise from the buffer. */
export class Dispatcher {
  readonly buffer: MessageBuffer;
  readonly #slots: Slots;
  readonly #processor: Work;
  readonly #listener: DispatchListener;
  /** The most recent work on each FIFO message group. */
  readonly #groups = new Map<string | undefined, Promise<void>>();
  #unsettled = 0;
  #isBufferClosed = false;

  constructor(slots: Slots, processor: Work, listener: DispatchListener) {
    this.#slots = slots;
    this.#processor = processor;
    this.#listener = listener;
    this.buffer = new MessageBuffer((deliveries) => {
      void this.#track(processor.giveBack(deliveries));
    });
  }

  /** Whether every message has reached its outcome. */
  get isIdle(): boolean {
    return this.#unsettled === 0 && this.buffer.length === 0;
  }

  /** The first `withSlot` deliveries never wait in the buffer. */
  dispatch(deliveries: readonly Delivery[], withSlot: number): void {
    for (const sequence of toSequences(deliveries.slice(0, withSlot))) {
      this.start(sequence);
    }
    this.buffer.add(deliveries.slice(withSlot));
    this.startBuffered();
    if (this.#isBufferClosed) {
      this.buffer.clear();
    }
  }

  startBuffered(): void {
    while (this.buffer.length > 0 && this.#slots.free > 0) {
      const delivery = this.buffer.take();
      if (delivery !== undefined) {
        this.start([delivery]);
      }
    }
  }

  /** Gives back the messages that are waiting for a slot, now and from now on. */
  closeBuffer(): void {
    this.#isBufferClosed = true;
    this.buffer.clear();
  }

  /** Gives the deliveries one slot, as soon as there is one. */
  start(sequence: Delivery[]): void {
    void this.#track(this.#work(sequence));
  }

  async #track(work: Promise<void>): Promise<void> {
    this.#unsettled += 1;
    await work;
    this.#unsettled -= 1;
    this.#listener.onSettled();
  }

  async #work(sequence: Delivery[]): Promise<void> {
    await this.#slots.acquire();
    const startedAtMs = performance.now();
    let hasSlot = true;
    const free = (): void => {
      if (hasSlot) {
        hasSlot = false;
        this.buffer.recordHandler(performance.now() - startedAtMs);
        this.#slots.release();
        sequence[0]?.onEnd?.();
        this.startBuffered();
        this.#listener.onSlotFreed();
      }
    };
    await this.#inGroupOrder(sequence, () => this.#processor.process(sequence, free));
    free();
  }

  /** A group can be received again while the handler of a lost message is still running. */
  #inGroupOrder(sequence: Delivery[], process: () => Promise<void>): Promise<void> {
    if (sequence[0]?.fifoGroup === undefined) {
      return process();
    }
    const groups = sequence.map(({ fifoGroup }) => fifoGroup);
    const earlier = groups.map((group) => this.#groups.get(group));
    const work: Promise<void> = Promise.all(earlier).then(async () => {
      await process();
      for (const group of groups) {
        if (this.#groups.get(group) === work) {
          this.#groups.delete(group);
        }
      }
    });
    for (const group of groups) {
      this.#groups.set(group, work);
    }
    return work;
  }
}

interface DispatchListener {
  onSlotFreed(): void;
  onSettled(): void;
}

/** Keeps the messages of a FIFO group together, for a custom source whose name does not end in `.fifo`. */
function toSequences(deliveries: readonly Delivery[]): Iterable<Delivery[]> {
  const sequences = new Map<string | number, Delivery[]>();
  for (const [index, delivery] of deliveries.entries()) {
    const key = delivery.fifoGroup ?? index;
    sequences.set(key, sequences.get(key)?.concat(delivery) ?? [delivery]);
  }
  return sequences.values();
}
