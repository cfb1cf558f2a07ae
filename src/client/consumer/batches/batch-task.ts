import type { Delivery, HandlerAbortedError } from '../delivery.ts';
import type { Task } from '../handling.ts';

/** One call of a batch handler. Its deliveries share its stage, and aborting any of them aborts it. */
export class BatchTask implements Task {
  readonly deliveries: readonly Delivery[];
  readonly onStart = undefined;
  #signal: AbortSignal | undefined;

  constructor(deliveries: readonly Delivery[]) {
    this.deliveries = deliveries;
    // They may have been part of a call that was rolled back.
    this.stage = 'waiting';
  }

  get stage(): Delivery['stage'] {
    return this.deliveries[0]?.stage ?? 'waiting';
  }

  set stage(stage: Delivery['stage']) {
    for (const delivery of this.deliveries) {
      delivery.stage = stage;
    }
  }

  set onAbandon(onAbandon: Delivery['onAbandon']) {
    for (const delivery of this.deliveries) {
      delivery.onAbandon = onAbandon;
    }
  }

  get signal(): AbortSignal {
    this.#signal ??= AbortSignal.any(this.deliveries.map(({ signal }) => signal));
    return this.#signal;
  }

  get abortReason(): Delivery['abortReason'] {
    return this.#aborted?.abortReason;
  }

  throwIfAborted(): void {
    this.#aborted?.throwIfAborted();
  }

  abandon(): void {
    this.#aborted?.abandon();
  }

  abort(reason: HandlerAbortedError['reason']): void {
    for (const delivery of this.deliveries) {
      delivery.abort(reason);
    }
  }

  get #aborted(): Delivery | undefined {
    return this.deliveries.find(({ abortReason }) => abortReason !== undefined);
  }
}
