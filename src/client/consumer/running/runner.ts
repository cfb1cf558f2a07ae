import { perPool } from '../../../core/pools/per-pool.ts';
import type { Ticket } from '../capacity/capacity.ts';
import type { Suspects } from '../crashes/suspects.ts';
import type { Delivery } from '../delivery.ts';
import type { Activity } from '../monitoring/activity.ts';
import type { Health } from '../monitoring/health.ts';
import type { Outcomes } from '../outcomes/outcomes.ts';
import { Batch } from './batch.ts';
import { isLoopBlocked, Stagger, untilLoopIsFree } from './event-loop.ts';
import { type CallScope, HandlerCall } from './handler-call.ts';
import type { CallHandler } from './handlers.ts';
import type { Waiting } from './waiting.ts';

/**
 * A stop gives back a last attempt that has waited longer to start, because a kill would fail it before it has run.
 * The others still run, or a script that stops once nothing is queued would leave work behind.
 */
const lateStartMs = 1_000;

interface RunnerParts extends CallScope {
  callHandler: CallHandler;
  waiting: Waiting;
  outcomes: Outcomes;
  health: Health;
  suspects: Suspects;
  /** Frees a ticket, which can be before its messages have their outcome. */
  release(ticket: Ticket, durationMs: number): void;
}

/** Calls the handler for messages that have a ticket, and takes each of them to its outcome. */
export class Runner {
  /** A stop has timed out, so no handler starts. */
  isAborted = false;
  readonly #parts: RunnerParts;
  readonly #calls = new Set<HandlerCall>();
  readonly #stagger: Stagger;
  #pendingStarts = 0;

  constructor(parts: RunnerParts) {
    this.#parts = parts;
    this.#stagger = perPool(parts.source.transactions ?? this, Stagger, () => new Stagger());
  }

  get running(): Activity['running'] {
    return [...this.#calls]
      .filter(({ isRunning }) => isRunning)
      .flatMap(({ deliveries, startedAtMs }) =>
        deliveries.map(({ message }) => ({ messageId: message.messageId, startedAtMs })),
      );
  }

  /** Whether a last attempt is waiting to start, so that a stop might give it back. */
  get hasPendingStart(): boolean {
    return this.#pendingStarts > 0;
  }

  /** Resolves once the ticket is free, which can be before the last delete. Never rejects. */
  async run(deliveries: Delivery[], ticket: Ticket): Promise<void> {
    const { settings, callHandler, waiting, health, release } = this.#parts;
    const [first] = deliveries as [Delivery];
    waiting.block(deliveries);
    // Messages that start together all pass the next check before any handler runs. A last attempt cannot afford that.
    const stagger = first.risk?.isLast ? this.#stagger : undefined;
    // This always yields, because whoever has just freed the ticket must not wait for the handler's synchronous part.
    const isLate = await (stagger ? this.#waitToStart() : isLoopBlocked() && untilLoopIsFree());
    const batch = new Batch(deliveries, settings);
    const startedAtMs = performance.now();
    // Without an exchange, a receive that overtook the delete would find the message's group still blocked.
    const mayEndEarly =
      !settings.isBatched && (settings.canExchange || first.fifoGroup === undefined);
    let isDeleting = false;

    for (let part = batch.next(); part !== undefined; part = batch.next()) {
      const call = new HandlerCall(part, ticket, this.#parts);
      if (this.isAborted || (isLate && this.#parts.stopping.aborted)) {
        call.abort('consumer stopped');
      }
      this.#calls.add(call);
      health.watchPool(this.#calls);
      try {
        await callHandler(call, batch);
      } catch (thrown) {
        batch.onFailedCall(call, thrown);
        continue;
      } finally {
        this.#calls.delete(call);
        call.end();
      }
      const durationMs = performance.now() - startedAtMs;
      isDeleting = mayEndEarly && !batch.hasMoreCalls;
      if (isDeleting) {
        this.#deleteLast(deliveries, durationMs);
      } else {
        await this.#delete(batch.open(part), batch, durationMs);
      }
    }

    if (!isDeleting) {
      await this.#settleRest(deliveries, batch, startedAtMs);
    }
    stagger?.onEnd(startedAtMs);
    waiting.unblock(deliveries);
    release(ticket, performance.now() - startedAtMs);
  }

  /** Waits for the turn of a last attempt, and returns whether a stop should give it back by then. */
  async #waitToStart(): Promise<boolean> {
    // A stop lets the batches that have been gathered run.
    const mayBeLate = !this.#parts.settings.isBatched;
    const readyAtMs = performance.now();
    this.#pendingStarts += Number(mayBeLate);
    await this.#stagger.wait();
    await (isLoopBlocked() && untilLoopIsFree());
    this.#pendingStarts -= Number(mayBeLate);
    return mayBeLate && performance.now() - readyAtMs > lateStartMs;
  }

  /** Nothing waits for this delete, so the memory of its call is free at once. The earlier messages have succeeded. */
  #deleteLast(deliveries: readonly Delivery[], durationMs: number): void {
    const { outcomes, suspects } = this.#parts;
    outcomes.succeed(deliveries.at(-1) as Delivery, durationMs, () => suspects.onEnd(deliveries));
  }

  async #delete(handled: readonly Delivery[], batch: Batch, durationMs: number): Promise<void> {
    const { outcomes } = this.#parts;
    const results = handled.map(
      (delivery) => new Promise((resolve) => outcomes.succeed(delivery, durationMs, resolve)),
    );
    for (const [index, delivery] of handled.entries()) {
      if ((await results[index]) !== 'done' && batch.hasMoreCalls) {
        batch.holdBackAfter(delivery);
      }
    }
  }

  /** Takes the messages that have not succeeded to their outcome. */
  async #settleRest(deliveries: Delivery[], batch: Batch, startedAtMs: number): Promise<void> {
    const { waiting, outcomes, suspects } = this.#parts;
    if (batch.failures.size > 0) {
      const stoppedAfterMs = this.isAborted ? performance.now() - startedAtMs : undefined;
      await outcomes.fail(batch.failures, stoppedAfterMs);
    }
    const { skipped } = batch;
    if (skipped.length > 0) {
      waiting.skipsGathering ||= skipped.some((delivery) => delivery.isLost());
      await outcomes.giveBack(skipped);
    }
    suspects.onEnd(deliveries);
  }

  abort(): void {
    this.isAborted = true;
    for (const call of this.#calls) {
      call.abort('consumer stopped');
    }
  }

  /** Stops waiting for the aborted handlers, and returns how many are still running. */
  abandon(): number {
    let abandoned = 0;
    for (const call of this.#calls) {
      abandoned += Number(call.isRunning);
      call.abandon();
    }
    return abandoned;
  }
}
