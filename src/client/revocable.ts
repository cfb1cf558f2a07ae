import type { Connection, Executor } from './executor.ts';
import { neverAfter, runInTransaction } from './transaction.ts';
import { abortable } from './waits.ts';

/**
 * Runs work in a transaction that refuses further statements once the work has failed, because the other branches of
 * a `Promise.all` keep running. A driver that refuses them itself hands out its own transaction object.
 */
export async function runUntilFailure<Transaction, Result>(
  connection: Executor | Connection<unknown>,
  work: (transaction: Transaction, executor: Executor) => Promise<Result>,
): Promise<Result> {
  let failed: AbortController | undefined;
  const revoke = (error: unknown): never => {
    failed?.abort(new Error('The transaction has failed, and accepts no more statements.'));
    throw error;
  };
  return await runInTransaction(connection, async (transaction: Transaction, executor) => {
    if (![isDrizzle, isTypeOrm, isPostgresJs].some((isKind) => isKind(Object(transaction)))) {
      return await work(transaction, executor);
    }
    failed = new AbortController();
    try {
      return await work(revocable(transaction, failed.signal), revocable(executor, failed.signal));
    } catch (error) {
      return revoke(error);
    }
  }).catch(revoke);
}

/**
 * Wraps a transaction so that its methods throw once the signal has aborted. Drizzle and postgres.js accept statements
 * after a rollback, so an abandoned handler would otherwise write outside its transaction, or inside another one.
 */
export function revocable<Transaction>(transaction: Transaction, signal: AbortSignal): Transaction {
  if (
    transaction === null ||
    (typeof transaction !== 'object' && typeof transaction !== 'function')
  ) {
    return transaction;
  }
  // Drizzle's query builders and nested transactions bypass the transaction, but all go through its session.
  if (isDrizzle(transaction)) {
    // A prepared statement keeps the session's client.
    const session = Object.create(Object(transaction.session), {
      client: { value: revocable(Object(transaction.session).client, signal) },
    });
    return Object.create(transaction, { session: { value: revocable(session, signal) } });
  }
  if (isTypeOrm(transaction)) {
    revokeQueryRunner(transaction.queryRunner, signal);
    return transaction;
  }
  const wrapCallback = (value: unknown): unknown => {
    if (typeof value !== 'function') {
      return value;
    }
    const run = async (nested: unknown): Promise<unknown> => {
      const result: unknown = value(revocable(nested, signal));
      // As in postgres.js, a callback may return an array of queries.
      return await (Array.isArray(result) ? Promise.all(result) : result);
    };
    return (nested: unknown) => neverAfter(signal, run(nested));
  };
  const invoke = (method: unknown, values: unknown[]): unknown => {
    signal.throwIfAborted();
    // Private fields require the original object as `this`.
    return Reflect.apply(method as () => unknown, transaction, values);
  };
  return new Proxy(transaction, {
    apply: (target, _this, values) => invoke(target, values),
    get(target, key) {
      const value: unknown = Reflect.get(target, key);
      // A nested Sequelize transaction takes its parent's connection, and does not notice when the parent ends.
      if (key === 'connection' && 'afterCommit' in target) {
        return revocable(value, signal);
      }
      // A proxy must return a read-only property unchanged.
      const isReadOnly = Object.getOwnPropertyDescriptor(target, key)?.writable === false;
      if (typeof value !== 'function' || key === 'constructor' || isReadOnly) {
        return value;
      }
      return new Proxy(value, {
        apply: (method, _this, values) =>
          key === 'savepoint' && isPostgresJs(target)
            ? abortable(invoke(method, values.map(wrapCallback)) as Promise<unknown>, signal)
            : invoke(method, values),
      });
    },
  });
}

interface QueryRunner {
  query(text: string, ...rest: unknown[]): Promise<unknown>;
  release(): Promise<void>;
}

/** TypeORM's repositories and query builders bypass the manager, but all go through the transaction's own runner. */
function revokeQueryRunner(runner: QueryRunner, signal: AbortSignal): void {
  const query = runner.query.bind(runner);
  let rollback: Promise<unknown> | undefined;
  let isRolledBack = false;
  let isReleasing = false;
  const rollBack = (): Promise<unknown> => {
    rollback ??= query('ROLLBACK');
    return rollback;
  };
  runner.query = async (text, ...rest) => {
    // Inside a nested transaction, TypeORM would return to its savepoint and release the connection without ending it.
    if (signal.aborted && text.startsWith('ROLLBACK')) {
      await rollBack();
      isRolledBack = true;
      return;
    }
    // Subscribers to the rollback may use the runner until it is released.
    if (!isRolledBack || isReleasing) {
      signal.throwIfAborted();
    }
    if (text.startsWith('START TRANSACTION')) {
      rollback = undefined;
    }
    return await query(text, ...rest);
  };
  const release = runner.release.bind(runner);
  runner.release = async () => {
    isReleasing = true;
    // TypeORM skips the rollback if a subscriber's query is refused, and another transaction may have begun after it.
    if (signal.aborted) {
      await rollBack().catch(() => {});
    }
    await release();
  };
}

function isDrizzle(transaction: object): transaction is { session: unknown } {
  return 'session' in transaction && 'dialect' in transaction;
}

function isTypeOrm(transaction: object): transaction is { queryRunner: QueryRunner } {
  return 'queryRunner' in transaction && 'getRepository' in transaction;
}

function isPostgresJs(transaction: object): boolean {
  return 'savepoint' in transaction && 'unsafe' in transaction;
}
