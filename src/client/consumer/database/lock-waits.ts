import { sqlStateOf } from '../../database-error.ts';
import type { Executor } from '../../executor.ts';

/** Shorter than the grace period of a stop, so that no statement of a stopped consumer is left waiting for a lock. */
const lockTimeoutMs = 750;
/** For a statement that can go on without a locked message. It outlasts the lock of a heartbeat. */
export const briefLockTimeoutMs = 100;

export interface LockWaitOptions {
  /** Whether to retry after a lock timeout. */
  mayWait?: () => boolean;
  lockTimeoutMs?: number | undefined;
}

/** SQLSTATE lock_not_available, however an ORM wraps it. */
export function isLockTimeout(error: unknown): boolean {
  return sqlStateOf(error) === '55P03';
}

/**
 * Makes statements wait for locks in short attempts, until `isWanted` returns false.
 *
 * A blocked backend does not notice that its client has left, and would later claim messages for nobody. Canceling it
 * is not safe: the request could reach a commit that waits for replication, which PostgreSQL would then complete
 * without the standby. A lock timeout cannot interrupt a commit.
 */
export function withShortLockWaits(
  executor: Executor,
  isWanted: () => boolean,
  timeoutMs: number = lockTimeoutMs,
): Executor {
  return {
    async query(text, values) {
      // PostgreSQL evaluates a condition that refers to no column first, and only once.
      const limited = `select * from (${text}) as limited
where (select set_config('lock_timeout', '${timeoutMs}', true)) is not null`;
      for (;;) {
        try {
          return await executor.query(limited, values);
        } catch (error) {
          if (!isLockTimeout(error) || !isWanted()) {
            throw error;
          }
        }
      }
    },
  };
}

/** With this setting, a delete fails instead of waiting for an uncommitted cancel. */
export const yieldSetting = 'trunkline.yield_to_cancels';

export function yieldingToCancels(transaction: Executor): Executor {
  return {
    query: (text, values) =>
      transaction.query(
        `select * from (${text}) as yielding where (select set_config('${yieldSetting}', 'on', true)) is not null`,
        values,
      ),
  };
}

/** Such a delete has a SQLSTATE of its own, so that no error of the application is taken for it. */
export function isOpenCancel(error: unknown): boolean {
  return sqlStateOf(error) === '55TQ1';
}
