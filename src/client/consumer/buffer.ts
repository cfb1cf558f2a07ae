import type { Message } from '../message.ts';
import type { Delivery } from './delivery.ts';

const maxCount = 500;
/** Receives stop at this size. Each of the two that may be running adds at most 2 MiB and one message. */
const maxBytes = 2 * 2 ** 20;
const maxWaitMs = 250;
/** Beside such handlers a round trip costs little, and an idle process could start the message sooner. */
const slowHandlerMs = 50;
/** One round trip's worth of messages is handled while the next is on its way. */
const roundTripsAhead = 2;
/** A receive costs as much as several transactions, so it fetches this many unless they would have to wait long. */
const worthwhile = { count: 32, aheadMs: 50 };
/** The weight of a new sample in a moving average. */
const sampleWeight = 0.2;

interface Entry {
  delivery: Delivery;
  bytes: number;
  addedAtMs: number;
}

/** Messages that wait for a slot, bounded in count, bytes and time. Its size follows the pace of the handlers. */
export class MessageBuffer {
  readonly #entries: Entry[] = [];
  readonly #giveBack: (deliveries: Delivery[]) => void;
  #bytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #handlerMs: number | undefined;
  #roundTripMs: number | undefined;

  constructor(giveBack: (deliveries: Delivery[]) => void) {
    this.#giveBack = giveBack;
  }

  get length(): number {
    return this.#entries.length;
  }

  get roundTripMs(): number {
    return this.#roundTripMs ?? 0;
  }

  /** How many messages it should hold, including those requested, to keep this many handlers busy. */
  target(handlers: number): number {
    const handlerMs = this.#handlerMs ?? slowHandlerMs;
    if (handlerMs >= slowHandlerMs || this.#bytes >= maxBytes) {
      return 0;
    }
    const perMs = handlers / Math.max(handlerMs, 0.001);
    const count = Math.max(
      perMs * Math.min(roundTripsAhead * this.roundTripMs, maxWaitMs / 2),
      Math.min(perMs * worthwhile.aheadMs, worthwhile.count),
    );
    return Math.min(Math.floor(count), maxCount);
  }

  recordHandler(durationMs: number): void {
    this.#handlerMs = average(this.#handlerMs, durationMs);
  }

  recordRoundTrip(durationMs: number): void {
    this.#roundTripMs = average(this.#roundTripMs, durationMs);
  }

  add(deliveries: readonly Delivery[]): void {
    const addedAtMs = performance.now();
    for (const delivery of deliveries) {
      const bytes = sizeOf(delivery.message);
      this.#entries.push({ delivery, bytes, addedAtMs });
      this.#bytes += bytes;
    }
    this.#watch();
  }

  take(): Delivery | undefined {
    // Handlers that never yield to the event loop would keep the timer from firing.
    this.#expire();
    const entry = this.#entries.shift();
    this.#bytes -= entry?.bytes ?? 0;
    return entry?.delivery;
  }

  /** Gives every message back. */
  clear(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#bytes = 0;
    if (this.#entries.length > 0) {
      this.#giveBack(this.#entries.splice(0).map(({ delivery }) => delivery));
    }
  }

  #leftMs(): number {
    return (this.#entries[0]?.addedAtMs ?? Infinity) + maxWaitMs - performance.now();
  }

  #expire(): void {
    if (this.#leftMs() <= 0) {
      // The handlers have slowed down, which the average would only show when they end.
      this.#handlerMs = Math.max(this.#handlerMs ?? 0, maxWaitMs);
      this.clear();
    }
  }

  #watch(): void {
    if (this.#entries.length > 0) {
      this.#timer ??= setTimeout(() => {
        this.#timer = undefined;
        this.#expire();
        this.#watch();
      }, this.#leftMs());
    }
  }
}

function average(previous: number | undefined, sample: number): number {
  return previous === undefined ? sample : previous + sampleWeight * (sample - previous);
}

function sizeOf({ body, messageAttributes }: Message): number {
  let bytes = body.length;
  for (const { stringValue, binaryValue } of Object.values(messageAttributes)) {
    bytes += (stringValue ?? binaryValue)?.length ?? 0;
  }
  return bytes;
}
