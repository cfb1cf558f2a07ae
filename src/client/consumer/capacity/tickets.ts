import { lambdaTurn } from '../../handlers/gate.ts';
import type { ConsumerSettings } from '../options.ts';
import type { TransactionPermits } from '../source.ts';
import { maxUnusedMs } from './budget.ts';

type Permits = TransactionPermits['permits'];

/** The share of a pool's permits that is only for jobs that have none. It rounds to one for two permits. */
const reservedShare = 1 / 4;

/** The right to run one handler: a share of `concurrency`, and a permit if the handler needs one. */
export interface Ticket {
  readonly permits: Permits | undefined;
}

export interface TicketListener {
  /** A permit that the session was waiting for has become a spare ticket. */
  onGranted(): void;
  /** A spare ticket has been unused for too long. */
  onReleased(): void;
  /** The pool could not be asked for more connections. Resolves when it is time to try again. */
  onError(error: unknown): Promise<void>;
}

/**
 * A session's room for handlers. Permits are shared with other sessions: those of transactional handlers stand for the
 * connections of a pool, and Lambda handlers have a single one per process. Sessions get them in the order of asking.
 */
export class Tickets {
  /** The most tickets that were ever taken at once. */
  peak = 0;
  readonly #concurrency: number;
  readonly #hasSiblings: boolean;
  readonly #transactions: TransactionPermits | undefined;
  readonly #listener: TicketListener;
  /** Taken, but not given to a handler or a receive yet. */
  readonly #spare: Ticket[] = [];
  #permits: Permits | undefined;
  #taken = 0;
  #isInLine = false;
  #isAsking = false;
  #keptTimer: NodeJS.Timeout | undefined;

  constructor(
    { concurrency, hasSiblings }: ConsumerSettings,
    transactions: TransactionPermits | undefined,
    listener: TicketListener,
  ) {
    this.#concurrency = Math.floor(concurrency);
    this.#hasSiblings = hasSiblings;
    this.#transactions = transactions;
    this.#permits = transactions?.permits;
    this.#listener = listener;
  }

  get free(): number {
    const free = this.#permits?.free ?? Infinity;
    // A session that is in line may have been granted its first permit without having counted it yet.
    const first = this.#taken === 0 && !this.#isInLine ? Math.min(free, 1) : 0;
    const permits = Math.max(free - this.#reserve, first);
    return this.#spare.length + Math.max(Math.min(this.#concurrency - this.#taken, permits), 0);
  }

  /** How many permits the session leaves free once it has one. The limit grows while a pool is being probed. */
  get #reserve(): number {
    const limit = this.#hasSiblings ? this.#transactions?.permits.limit : undefined;
    return Math.round((limit ?? 0) * reservedShare);
  }

  /** Whether holding a ticket without using it would keep another session waiting. */
  get isShared(): boolean {
    return this.#permits !== undefined;
  }

  /** From now on, each ticket includes the Lambda turn, unless it already stands for a connection. */
  includeTurn(): void {
    this.#permits ??= lambdaTurn();
  }

  take(): Ticket | undefined {
    if (this.#spare.length > 0 || this.free === 0) {
      return this.#spare.pop();
    }
    void this.#permits?.acquire();
    return this.#add();
  }

  release(ticket: Ticket): void {
    this.#taken -= 1;
    ticket.permits?.release();
  }

  /** Keeps tickets for `take` until `releaseSpare`, so that no other session comes between. */
  keep(tickets: readonly Ticket[]): void {
    this.#spare.push(...tickets);
  }

  /** @param keepsOne for a limited time, since another worker on the pool may be able to use it sooner */
  releaseSpare(keepsOne = false): void {
    for (const ticket of this.#spare.splice(keepsOne ? 1 : 0)) {
      this.release(ticket);
    }
    if (this.#spare.length === 0) {
      clearTimeout(this.#keptTimer);
      this.#keptTimer = undefined;
    } else {
      this.#keptTimer ??= setTimeout(() => {
        this.releaseSpare();
        this.#listener.onReleased();
      }, maxUnusedMs).unref();
    }
  }

  /** Joins the line for a permit, if that is all that is missing. The session could use up to `wanted`. */
  waitForPermit(wanted: number, signal: AbortSignal): void {
    if (this.#isInLine || this.free > 0 || this.#taken >= this.#concurrency) {
      return;
    }
    this.#isInLine = true;
    const reserve = (): number => (this.#taken === 0 ? 0 : this.#reserve);
    void this.#permits?.acquire(reserve)?.then(() => {
      this.#isInLine = false;
      const ticket = this.#add();
      if (this.#taken > this.#concurrency) {
        this.release(ticket);
      } else {
        this.#spare.push(ticket);
      }
      this.#listener.onGranted();
    });
    void this.#askForConnections(Math.min(wanted, this.#concurrency - this.#taken), signal);
  }

  #add(): Ticket {
    this.#taken += 1;
    this.peak = Math.min(Math.max(this.peak, this.#taken), this.#concurrency);
    return { permits: this.#permits };
  }

  /** A pool of unknown size is probed only while somebody is waiting for it. */
  async #askForConnections(wanted: number, signal: AbortSignal): Promise<void> {
    if (this.#isAsking) {
      return;
    }
    this.#isAsking = true;
    while (this.#transactions !== undefined && this.#isInLine && !signal.aborted) {
      try {
        await this.#transactions.waitForPermit(wanted, signal);
      } catch (error) {
        await this.#listener.onError(error);
      }
    }
    this.#isAsking = false;
  }
}
