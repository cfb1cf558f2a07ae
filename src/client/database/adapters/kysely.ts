import { randomUUID } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import type { Connection, Executor } from '../../shared/executor.ts';
import { closeReason, type Driver, has, type Use, useInTransaction } from './driver.ts';

/** A compiled raw query of Kysely, as `CompiledQuery.raw` makes it. */
interface RawQuery {
  readonly sql: string;
  readonly parameters: readonly unknown[];
  readonly query: {
    readonly kind: 'RawNode';
    readonly sqlFragments: readonly string[];
    readonly parameters: readonly never[];
  };
  readonly queryId: { readonly queryId: string };
}

/** A `Kysely` instance or one of its transactions. */
export interface KyselyExecutor {
  executeQuery(query: RawQuery): Promise<{ rows: unknown[] }>;
  withoutPlugins?(): KyselyExecutor;
}

/** A `Kysely` instance that is not a transaction. */
export interface KyselyDatabase<Transaction> extends KyselyExecutor {
  transaction(): {
    execute<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>;
  };
}

interface Kysely {
  connection(): { execute(work: (single: KyselyExecutor) => Promise<void>): Promise<void> };
}

export function fromKysely(kysely: KyselyExecutor): Executor {
  return {
    async query(sql, parameters) {
      // Plugins rewrite results: ParseJSONResultsPlugin would turn a message body into an object.
      const { rows } = await (kysely.withoutPlugins?.() ?? kysely).executeQuery({
        sql,
        parameters,
        query: { kind: 'RawNode', sqlFragments: [sql], parameters: [] },
        queryId: { queryId: randomUUID() },
      });
      return { rows: rows.map((row) => ({ ...Object(row) })) };
    },
  };
}

export function fromKyselyDatabase<Transaction extends KyselyExecutor>(
  kysely: KyselyDatabase<Transaction>,
): Connection<Transaction> {
  return {
    ...fromKysely(kysely),
    transaction: (work) =>
      kysely.transaction().execute((transaction) => work(transaction, fromKysely(transaction))),
  };
}

export const kyselyDriver: Driver = {
  isPool: (given) => has(given, 'selectFrom') && !Object(given).isTransaction,
  lenderOf: (pool) => (has(pool, 'executeQuery') ? (use) => lend(pool as Kysely, use) : undefined),
};

/**
 * Kysely hides its clients, but passes a statement on as it is, and `pg` gives its connection to a statement that has a
 * `submit` method. An error on that connection makes the pool drop the client. Other drivers only roll back.
 */
function lend(kysely: Kysely, use: Use): Promise<void> {
  const disconnect = Object.assign(Object('rollback'), {
    submit(connection: EventEmitter): void {
      try {
        connection.emit('error', new Error(closeReason));
      } catch {
        // The client has no 'error' listener.
      }
    },
    handleError(this: { callback?(error: Error): void }, error: Error): void {
      // This clears the timer of `query_timeout`.
      this.callback?.(error);
    },
  });
  return kysely.connection().execute(async (single) => {
    const session = fromKysely(single);
    if (!(await useInTransaction(session, use))) {
      await session.query(disconnect, []).finally(() => session.query('rollback', []));
    }
  });
}
