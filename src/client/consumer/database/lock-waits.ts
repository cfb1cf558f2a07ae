import { sqlStateOf } from '../../../core/errors/database-error.ts';
import type { Executor } from '../../../core/executor.ts';
import type { CallOptions } from '../source.ts';

/** Shorter than the grace period of a stop, so that no statement of a stopped consumer is left waiting for a lock. */
const lockTimeoutMs = 750;
/** For a statement that can go on without a locked message. It outlasts the lock of a heartbeat. */
export const briefLockTimeoutMs = 100;
/** With this setting, a delete fails instead of waiting for an uncommitted cancel. */
export const yieldSetting = 'trunkline.yield_to_cancels';

/** SQLSTATE lock_not_available, however an ORM wraps it. */
export function isLockTimeout(error: unknown): boolean {
  return sqlStateOf(error) === '55P03';
}

/** A delete that yields has a SQLSTATE of its own, so that no error of the application is taken for it. */
export function isOpenCancel(error: unknown): boolean {
  return sqlStateOf(error) === '55TQ1';
}

/**
 * A blocked backend does not notice that its client has left, and would later claim messages for nobody. Canceling it
 * is not safe: the request could reach a commit that waits for replication, which PostgreSQL would then complete
 * without the standby. A lock timeout cannot interrupt that wait.
 */
export function withLockTimeout(executor: Executor, timeoutMs: number = lockTimeoutMs): Executor {
  return withSetting(executor, 'lock_timeout', String(timeoutMs));
}

/** Changes a setting until the end of the transaction, without a statement of its own. */
export function withSetting(executor: Executor, name: string, value: string): Executor {
  // PostgreSQL evaluates a condition that refers to no column first, and only once.
  const condition = `(select set_config('${name}', '${value}', true)) is not null`;
  return {
    query: (text, values) =>
      executor.query(`select * from (${text}) as wrapped where ${condition}`, values),
  };
}

/** Waits for a lock in short attempts, until the call is aborted or `mayWait` returns false. */
export async function retryLockTimeouts<Result>(
  options: CallOptions,
  attempt: (hasWaited: boolean) => Promise<Result>,
  mayWait: () => boolean = () => true,
): Promise<Result> {
  for (let hasWaited = false; ; hasWaited = true) {
    try {
      return await attempt(hasWaited);
    } catch (error) {
      if (!isLockTimeout(error)) {
        throw error;
      }
      options.onLockWait?.();
      if (options.signal.aborted || !mayWait()) {
        throw error;
      }
    }
  }
}
