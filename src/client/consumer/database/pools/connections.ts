import type { Connection, Executor } from '../../../../core/executor.ts';
import { perPool } from '../../../../core/pools/per-pool.ts';
import { Semaphore } from '../../../../core/semaphore.ts';
import type { TurnOptions } from '../../../database/connection-reuse.ts';
import type { TransactionOptions, TransactionPermits } from '../../source.ts';

export interface TransactionDetails {
  /** The transaction's `pid` or `application_name` in `pg_stat_activity`. */
  backend: string;
  /**
   * Sends a statement without parameters in the same round trip as the commit, if the driver can. It calls `onConflict`
   * if that statement, and not the commit, has a serialization failure.
   */
  withCommit?: (statement: string, onConflict?: () => void) => void;
}

export type TransactionWork = (
  transaction: unknown,
  executor: Executor,
  details: TransactionDetails,
) => Promise<void>;

export interface CheckoutOptions extends TurnOptions {
  /** Makes statements wait for a full pool as a transaction would, until this signal aborts. */
  queuesUntil?: AbortSignal | undefined;
  /** Called as late as possible before each statement is sent. */
  onStart?: () => void;
  /** Whether the statements run within `takeTurn`. */
  hasTurn?: boolean;
}

/** How consumers use the application's connection pool. All consumers of a pool share one instance. */
export interface Connections extends TransactionPermits {
  readonly isSingle: boolean;
  /** Takes the application's word for the size of a pool that does not reveal it. */
  declareSize?(size: number): void;
  /** Returns an executor whose connection closes when the signal aborts, if the driver allows that. */
  executor?(signal: AbortSignal, options: CheckoutOptions): Executor;
  /** Runs work when a statement could start, if the pool's statements take turns. */
  takeTurn?(work: () => Promise<void>, options: TurnOptions): Promise<void>;
  /**
   * When the signal aborts, rolls back without waiting for `work`, whose later statements fail. A commit
   * that has begun is never canceled: if it waited for replication, PostgreSQL would complete it without the standby.
   */
  transaction(
    work: TransactionWork,
    options: TransactionOptions,
    database: Executor | Connection<unknown>,
  ): Promise<void>;
}

/** An ORM and direct users of its `pg` Pool count their transactions together. */
export function permitsOf(database: object): Semaphore {
  return perPool(database, 'permits', () => new Semaphore(0));
}

/** One connection is left for heartbeats, unless it is the only one. */
export function permitsFor(poolSize: number): number {
  return Math.max(1, poolSize - 1);
}
