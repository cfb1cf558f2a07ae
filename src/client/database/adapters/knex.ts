import type { Connection, Executor } from '../../../core/executor.ts';
import { refuseOptions } from '../../../core/options/check-options.ts';
import { pooledBy } from '../../../core/pools/identity.ts';
import type { Client } from '../../../core/pools/pg-pool.ts';
import { closeReason, type Driver, has, type Use, useInTransaction } from './driver.ts';
import { splitAtPlaceholders } from './placeholders.ts';
import { rowsOf } from './rows.ts';

/** A Knex instance for PostgreSQL, or one of its transactions. */
interface KnexExecutor {
  raw(text: string, bindings: never[]): PromiseLike<unknown>;
}

interface KnexDatabase<Transaction> extends KnexExecutor {
  transaction<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>;
}

interface KnexClient {
  acquireConnection(): Promise<Client>;
  releaseConnection(client: Client): unknown;
}

/** For Knex and libraries built on it, whose placeholders are question marks. */
export function questionMarkExecutor(
  run: (text: string, values: unknown[]) => PromiseLike<unknown>,
): Executor {
  return {
    async query(text, values) {
      const { parts, ordered } = splitAtPlaceholders(text, values);
      try {
        return { rows: rowsOf(await run(parts.join('?'), ordered)) };
      } catch (error) {
        throw withoutStatement(error, parts);
      }
    },
  };
}

/** Knex prefixes the database's message with the statement, which under MikroORM includes message bodies. */
function withoutStatement(error: unknown, parts: readonly string[]): unknown {
  if (error instanceof Error) {
    const message = error.message.split(`${parts.at(-1)} - `).at(-1) ?? '';
    error.stack &&= error.stack.replace(error.message, () => message);
    error.message = message;
  }
  return error;
}

function executor(knex: KnexExecutor): Executor {
  return questionMarkExecutor((text, values) => knex.raw(text, values as never[]));
}

export function fromKnex<Transaction extends KnexExecutor>(
  knex: KnexDatabase<Transaction>,
  ...surplus: []
): Connection<Transaction> {
  refuseOptions('fromKnex', surplus);
  return {
    ...pooledBy(knex, { size: () => Object(knex).client?.pool?.max }),
    ...executor(knex),
    executorOf: executor,
    transaction: (work) =>
      knex.transaction((transaction) => work(transaction, executor(transaction))),
  };
}

export const knexDriver: Driver = {
  adapter: { library: 'Knex', call: 'fromKnex(knex)', marks: [['raw', 'queryBuilder']] },
  isPool: (given) => has(given, 'queryBuilder') && !Object(given).isTransaction,
  lenderOf(pool) {
    const { client } = Object(pool);
    return client?.acquireConnection && ((use: Use) => lend(client, use));
  },
  // The client of a transaction returns that transaction's connection, and takes none from the pool.
  carrierOf(transaction) {
    const { client } = Object(transaction);
    return client?.transacting ? client.acquireConnection() : undefined;
  },
};

async function lend(knex: KnexClient, use: Use): Promise<void> {
  const client = await knex.acquireConnection();
  if (!(await useInTransaction(client, use))) {
    await client.end();
    // Knex drops a connection that has ended, and logs this as the reason.
    Reflect.set(client, '__knex__disposed', closeReason);
  }
  await knex.releaseConnection(client);
}
