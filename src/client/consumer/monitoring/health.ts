import { AsyncResource } from 'node:async_hooks';
import { perPool } from '../../../core/pools/per-pool.ts';
import { alignedPauseMs, pause } from '../../../core/timers.ts';
import { isOverridden } from '../../shared/overridden-methods.ts';
import { whenOnDuty } from '../pool-duty.ts';
import type { Scope } from '../scope.ts';
import type { TransactionPermits } from '../source.ts';

const intervalMs = 1_000;
const maxPingTimeoutMs = 5_000;
/** How long a pool has no free connection before that is reported. Plain handlers often queue for it by design. */
const exhaustedAfterMs = { transactional: 3_000, other: 10_000 };

const poolAdvice =
  'The connection pool is exhausted, unless the database is hanging: a statement has been waiting for seconds. ' +
  'Handlers that query the pool while they hold a transaction can block each other forever. ' +
  'Run those queries in the transaction, lower concurrency, or enlarge the pool.';

/** What a session knows about its ability to do work. */
export class Health {
  /** Whether the latest receive, heartbeat or ping to end got a response. */
  #isReachable = false;
  readonly #scope: Scope;
  /** A check may come from inside a transaction, which MikroORM and Sequelize would then use for every ping. */
  readonly #startPinging = AsyncResource.bind(() => this.#ping());
  #isPoolExhausted = false;
  #isWatchingPool = false;
  #pinging: Promise<void> | undefined;

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  /** A busy consumer makes few calls, so the first check starts pings. Programs that never check pay nothing. */
  check(): boolean {
    this.#pinging ??= this.#startPinging();
    return (
      this.#isReachable &&
      !this.#scope.reporter.isReceiveFailing &&
      !this.#isPoolExhausted &&
      this.#scope.calls.unanswered === 0
    );
  }

  noteReceive(): void {
    this.#scope.reporter.noteReceive();
    this.#noteResponse();
  }

  /** Takes the result of a call as the latest evidence of whether the source can be reached. */
  async observe<Result>(call: Promise<Result>): Promise<Result> {
    try {
      const result = await call;
      this.#noteResponse();
      return result;
    } catch (error) {
      this.#isReachable = false;
      throw error;
    }
  }

  /** Reports each time that the pool becomes exhausted beside a slow handler, until no handler is left. */
  watchPool(handlers: ReadonlySet<{ isRunning: boolean }>): void {
    const { transactions } = this.#scope.source;
    if (transactions !== undefined && !this.#isWatchingPool) {
      void this.#watchPool(transactions, handlers);
    }
  }

  async #watchPool(
    transactions: TransactionPermits,
    handlers: ReadonlySet<{ isRunning: boolean }>,
  ): Promise<void> {
    const { settings, reporter, stopping } = this.#scope;
    this.#isWatchingPool = true;
    const durationMs = exhaustedAfterMs[settings.isTransactional ? 'transactional' : 'other'];
    while (!stopping.aborted && handlers.size > 0) {
      const earlier = [...handlers];
      await pause(intervalMs, stopping);
      const isStuck = (): boolean => !stopping.aborted && earlier.some((each) => each.isRunning);
      const isExhausted =
        isStuck() && (await transactions.isExhausted?.(durationMs, stopping)) === true && isStuck();
      if (isExhausted && !this.#isPoolExhausted) {
        const during = settings.isTransactional ? 'transaction' : 'handler';
        reporter.error(new Error(poolAdvice), during, false);
      }
      this.#isPoolExhausted = isExhausted;
    }
    this.#isPoolExhausted = false;
    this.#isWatchingPool = false;
  }

  /** Resolves when the last ping of a stopped session has ended. */
  async settle(): Promise<void> {
    await this.#pinging;
  }

  #noteResponse(): void {
    this.#isReachable = true;
    this.#scope.reporter.noteResponse();
  }

  /** The consumers of a pool share their pings, unless the application has replaced the method. */
  async #ping(): Promise<void> {
    const { source, stopping } = this.#scope;
    if (source.ping === undefined) {
      return;
    }
    const pool = (isOverridden(source.ping) ? undefined : source.transactions) ?? this;
    const members = perPool(pool, Health, () => new Set<Health>());
    const timeoutMs = Math.min(this.#scope.calls.timeoutMs, maxPingTimeoutMs);
    // The first receive goes first, because only it shows that the queue exists.
    await pause(intervalMs / 2, stopping);
    members.add(this);
    await whenOnDuty(pool, 'ping', stopping, async () => {
      while (!stopping.aborted) {
        const ping = this.#scope.calls.run(async (call) => await source.ping?.(call), timeoutMs);
        // The receives and heartbeats report an outage.
        const [{ status }] = await Promise.allSettled([ping]);
        for (const member of stopping.aborted ? [] : members) {
          member.#notePing(status === 'fulfilled');
        }
        // Idle checks query on whole seconds, and a ping beside them would keep a second connection open.
        await pause(alignedPauseMs(intervalMs, intervalMs / 2), stopping);
      }
    });
    members.delete(this);
  }

  #notePing(hasResponded: boolean): void {
    if (hasResponded) {
      this.#noteResponse();
    } else {
      this.#isReachable = false;
    }
  }
}
