/**
 * A way to a database, reduced to what the library needs: run one statement and get its rows.
 *
 * A statement of this library accepts texts and nulls only, and returns the same, in columns named by single words.
 * Type parsers, camel-case plugins and array conventions of drivers therefore never change what comes back.
 */
export interface Executor {
  query(text: string, values: unknown[]): Promise<{ rows: readonly Record<string, unknown>[] }>;
}

/** An executor that can also open a transaction. The work gets the transaction in the type of the caller's library. */
export interface Connection<Transaction> extends Executor {
  transaction<Result>(
    work: (transaction: Transaction, executor: Executor) => Promise<Result>,
  ): Promise<Result>;
  /** Wraps a transaction that the caller has opened, so that the caller need not. */
  executorOf?(transaction: never): Executor;
}

const autocommitKey = Symbol.for('trunkline.autocommit');

/** Marks an executor as not being a transaction, which allows long polling on it. */
export function autocommit(executor: Executor): Executor {
  return Object.assign(executor, { [autocommitKey]: true });
}

export function isAutocommit(executor: unknown): boolean {
  return Object.hasOwn(Object(executor), autocommitKey);
}
