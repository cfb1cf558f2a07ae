import type { FastifyRequest } from 'fastify';
import type { ByteBudget } from '../../engine/byte-budget.ts';
import { HangUpSignals } from './disconnects.ts';

/** Idle checks are counted instead of time, so that no client is blamed for a blocked event loop. Tests change this. */
export const stallLimit: { checks: number; intervalMs: number } = { checks: 10, intervalMs: 1_000 };

const hangUps = new HangUpSignals();

interface BytesInTransitOptions {
  budget: ByteBudget;
  holder: string;
  /** Returns a number that changes whenever the client makes progress. */
  position(): number;
  /** Destroying it disconnects the client. */
  stream: { destroy(): void };
}

/** Holds the bytes on their way from or to a client, and disconnects the client if it stalls while room is short. */
export class BytesInTransit {
  readonly #options: BytesInTransitOptions;
  readonly #hangUp: AbortSignal;
  #timer: NodeJS.Timeout | undefined;
  #heldBytes = 0;

  constructor(request: FastifyRequest, options: BytesInTransitOptions) {
    this.#options = options;
    this.#hangUp = hangUps.of(request.raw.socket);
    if (this.#hangUp.aborted) {
      return;
    }
    this.#hangUp.addEventListener('abort', this.end);
    let position = options.position();
    let idleChecks = 0;
    this.#timer = setInterval(() => {
      idleChecks = options.position() === position ? idleChecks + 1 : 0;
      position = options.position();
      if (idleChecks >= stallLimit.checks && options.budget.isShortWithoutReservations) {
        request.log.warn(
          { requestId: request.id, address: request.ip, bytes: this.#heldBytes },
          'Disconnected a client that stopped reading or uploading while memory was short.',
        );
        options.stream.destroy();
        this.end();
      }
    }, stallLimit.intervalMs).unref();
  }

  /** Sets how many bytes are held. This has no effect after `end`. */
  hold(bytes: number): void {
    if (this.#timer !== undefined) {
      this.#options.budget.add(this.#options.holder, bytes - this.#heldBytes);
      this.#heldBytes = bytes;
    }
  }

  readonly end = (): void => {
    this.hold(0);
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#hangUp.removeEventListener('abort', this.end);
  };
}
