import { AsyncResource } from 'node:async_hooks';
import type { Delivery } from '../delivery.ts';
import type { Health } from '../monitoring/health.ts';
import { withResults } from '../outcomes/results.ts';
import type { Scope } from '../scope.ts';

const minTimeoutMs = 1_000;

/**
 * Keeps messages hidden from others while their handlers run, up to the source's limit.
 *
 * A message that is handled within an interval costs nothing. When a message is found to be lost, the signal of its
 * handler aborts, since another receive may have the message.
 */
export class Heartbeat {
  readonly #scope: Scope;
  readonly #health: Health;
  readonly #deliveries = new Set<Delivery>();
  /** `add` may be called inside a transaction, which MikroORM and Sequelize would then use for every later heartbeat. */
  readonly #onTimer = AsyncResource.bind(() => this.#beat());
  #timer: NodeJS.Timeout | undefined;
  #sentAtMs = Number.NEGATIVE_INFINITY;

  constructor(scope: Scope, health: Health) {
    this.#scope = scope;
    this.#health = health;
  }

  add(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      this.#deliveries.add(delivery);
    }
    this.#timer ??= setTimeout(this.#onTimer, this.#scope.settings.heartbeatIntervalMs / 2);
  }

  remove(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      this.#deliveries.delete(delivery);
    }
    if (this.#deliveries.size === 0) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
  }

  /** Extends the visibility timeout at once, even of deliveries that have not been added. Never rejects. */
  confirm(deliveries: readonly Delivery[]): Promise<void> {
    return this.#extend(deliveries, true);
  }

  async #extend(deliveries: readonly Delivery[], isNew = false): Promise<void> {
    const { source, settings, reporter, calls } = this.#scope;
    const timeoutMs = Math.min(
      calls.timeoutMs,
      Math.max(settings.heartbeatIntervalMs, minTimeoutMs),
    );
    const nowMs = performance.now();
    const extensions = deliveries
      .map((delivery) => ({
        delivery,
        message: delivery.message,
        visibilityTimeout: delivery.extensionSeconds(nowMs, settings.visibilityTimeout),
      }))
      .filter((extension) => extension.visibilityTimeout > 0);
    if (extensions.length === 0) {
      return;
    }
    for (const { delivery, visibilityTimeout: seconds } of extensions) {
      delivery.extending(nowMs, seconds);
    }
    try {
      const resultFor = await withResults((onLocked) =>
        this.#health.observe(
          calls.run(
            (call) => source.changeVisibility(extensions, { ...call, onLocked }),
            timeoutMs,
          ),
        ),
      );
      const interrupted: Delivery[] = [];
      for (const [index, { delivery, visibilityTimeout: seconds }] of extensions.entries()) {
        const result = resultFor(delivery.message, index);
        delivery.isLocked = result === 'locked';
        if (delivery.isLocked) {
          continue;
        }
        if (result === 'done') {
          delivery.extended(nowMs, seconds);
        } else if (delivery.needsRaisedLimit(nowMs, seconds)) {
          // The message stays hidden for now, and the next beat asks for the rest of the 12 hours.
          delivery.fallBackToSqsLimit();
        } else if (isNew || this.#deliveries.has(delivery)) {
          if (delivery.onLost && source.findRemoved) {
            interrupted.push(delivery);
          } else {
            this.remove([delivery]);
            delivery.markLost();
          }
        }
      }
      if (interrupted.length > 0) {
        await this.#interrupt(interrupted);
      }
    } catch (error) {
      if (!calls.isClosed) {
        reporter.error(error, 'heartbeat');
      }
    }
  }

  /**
   * Aborts the handlers of lost messages, after asking which of those were removed. A refused heartbeat does not prove
   * that: a failover can undo a receive, and anyone with the receipt handle can give the message back.
   */
  async #interrupt(deliveries: readonly Delivery[]): Promise<void> {
    const { source, calls } = this.#scope;
    const messages = deliveries.map(({ message }) => message);
    // The handlers must be aborted in any case, and without an answer they are told that their messages may run again.
    const removed = await calls
      .run(async (call) => await source.findRemoved?.(messages, call), minTimeoutMs)
      .catch(() => []);
    const handles = new Set(removed?.map(({ receiptHandle }) => receiptHandle));
    const held = deliveries.filter((delivery) => this.#deliveries.has(delivery));
    // The first loss aborts a batch, whose error speaks of all its messages.
    for (const delivery of held) {
      delivery.isRemovalConfirmed = handles.has(delivery.message.receiptHandle);
    }
    this.remove(held);
    for (const delivery of held) {
      delivery.markLost();
    }
  }

  /**
   * Runs twice per interval, and whenever a visibility timeout expires. It never waits for a response, so a call that
   * hangs is retried by the next beat and cannot delay an abort.
   */
  #beat(): void {
    const { heartbeatIntervalMs: intervalMs, visibilityTimeout } = this.#scope.settings;
    const nowMs = performance.now();
    let delayMs = intervalMs / 2;
    for (const delivery of this.#deliveries) {
      if (delivery.isLost(nowMs)) {
        this.#deliveries.delete(delivery);
        delivery.markLost();
      } else {
        delayMs = Math.min(delayMs, Math.ceil(delivery.hiddenUntilMs - nowMs));
      }
    }
    this.#timer = this.#deliveries.size > 0 ? setTimeout(this.#onTimer, delayMs) : undefined;
    // Many expiries in a row must not turn into as many calls.
    if (nowMs - this.#sentAtMs >= intervalMs / 4) {
      this.#sentAtMs = nowMs;
      // A slow receive may have hidden a message for longer than a heartbeat would.
      const isDue = ({ extendedAtMs, hiddenUntilMs }: Delivery): boolean =>
        nowMs - extendedAtMs >= intervalMs && hiddenUntilMs - nowMs <= visibilityTimeout * 1000;
      void this.#extend([...this.#deliveries].filter(isDue));
    }
  }
}
