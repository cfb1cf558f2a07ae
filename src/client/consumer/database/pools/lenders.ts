import { type EventEmitter, once } from 'node:events';
import { type DatabaseLike, toConnection } from '../../../database.ts';
import type { Connection, Executor } from '../../../executor.ts';
import { fromKysely, type KyselyExecutor } from '../../../executors/kysely.ts';
import { Checkout, connectTo } from '../../../executors/pg.ts';
import { fromPostgresJs } from '../../../executors/postgres-js.ts';
import { type Client, isPgPool, type Pool, poolOf } from '../../../pools.ts';
import { runInTransaction } from '../../../transaction.ts';
import { endsWithin } from '../../../waits.ts';

type Use = (session: Executor) => Promise<'keep' | 'close'>;

/**
 * Takes a session from a pool, uses it in a transaction of its own, and then returns or closes it. It may reject with
 * the error that closing causes. Closing in a transaction also makes PgBouncer drop its connection to PostgreSQL.
 */
export type Lender = (use: Use) => Promise<void>;

interface KnexClient {
  acquireConnection(): Promise<Client>;
  releaseConnection(client: Client): unknown;
}

interface SequelizeConnections {
  getConnection(options: { type: 'write' }): Promise<Client>;
  releaseConnection(client: Client): unknown;
  destroyConnection(client: Client): unknown;
}

interface Kysely {
  connection(): { execute(work: (single: KyselyExecutor) => Promise<void>): Promise<void> };
}

const loanTimeoutMs = 10_000;
const closeReason = 'Trunkline has closed a session that cannot write.';

const terminateIfReadOnly = `
select pg_terminate_backend(pg_backend_pid())::text where current_setting('transaction_read_only') = 'on'`;

/**
 * Returns undefined for a transaction, a single client or an unknown driver, whose session must not be closed.
 *
 * Each driver needs its own way, because `pg_terminate_backend` is safe in few of them. Most pools would hand the dying
 * connection to the application, and under Kysely its 'error' event would end the process.
 */
export function lenderOf(database: DatabaseLike): Lender | undefined {
  const pool = unwrap(poolOf(database));
  const { isTransaction, client, connectionManager, executeQuery, begin, $connect, orm, close } =
    Object(pool);
  const connection = toConnection(database) as Connection<unknown>;
  if (isTransaction === true) {
    return undefined;
  }
  if (isPgPool(pool)) {
    return (use) => lendFromPg(pool, use);
  }
  if (client?.acquireConnection) {
    return (use) => lendFromKnex(client, use);
  }
  if (connectionManager?.destroyConnection) {
    return (use) => lendFromSequelize(connectionManager, use);
  }
  if (executeQuery) {
    return (use) => lendFromKysely(pool as Kysely, use);
  }
  if (begin && 'typed' in pool) {
    return (use) => lendFromPostgresJs(fromPostgresJs(Object(pool)), use);
  }
  if ($connect) {
    return (use) => lendFromPrisma(connection, use);
  }
  return orm && close ? (use) => lendFromPrisma8(connection, use) : undefined;
}

/** Returns what MikroORM, Drizzle or a manager of TypeORM runs on. */
function unwrap(owner: object): object {
  const given = Object(owner);
  const mikroOrm = given.getUnitOfWork && given.getConnection('write');
  const typeOrm = given.dataSource ?? given.connection;
  return (
    mikroOrm?.getKnex?.() ??
    mikroOrm?.getClient?.() ??
    given.$client ??
    typeOrm?.driver?.master ??
    owner
  );
}

/** Returns whether the session is to be kept, in which case its transaction has ended. Never rejects. */
async function useInTransaction(session: Executor, use: Use): Promise<boolean> {
  const run = async (): Promise<boolean> => {
    await session.query('begin', []);
    if ((await use(session)) === 'close') {
      return false;
    }
    await session.query('rollback', []);
    return true;
  };
  const isKept = run().catch(() => false);
  return (await endsWithin(isKept, loanTimeoutMs, { ref: false })) && (await isKept);
}

async function lendFromPg(pool: Pool, use: Use): Promise<void> {
  const checkout = new Checkout(await connectTo(pool), pool);
  checkout.mustClose = !(await useInTransaction(checkout.client, use));
  checkout.release();
}

async function lendFromKnex(knex: KnexClient, use: Use): Promise<void> {
  const client = await knex.acquireConnection();
  if (!(await useInTransaction(client, use))) {
    await client.end();
    // Knex drops a connection that has ended, and logs this as the reason.
    Reflect.set(client, '__knex__disposed', closeReason);
  }
  await knex.releaseConnection(client);
}

async function lendFromSequelize(connections: SequelizeConnections, use: Use): Promise<void> {
  const client = await connections.getConnection({ type: 'write' });
  const isKept = await useInTransaction(client, use);
  await (isKept ? connections.releaseConnection(client) : connections.destroyConnection(client));
}

/**
 * Kysely hides its clients, but passes a statement on as it is, and `pg` gives its connection to a statement that has a
 * `submit` method. An error on that connection makes the pool drop the client. Other drivers only roll back.
 */
function lendFromKysely(kysely: Kysely, use: Use): Promise<void> {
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

/**
 * The session has to end between statements, or postgres.js would keep the error for a later query.
 */
function lendFromPostgresJs(connection: Connection<unknown>, use: Use): Promise<void> {
  const lost = new AbortController();
  const work = async (_transaction: unknown, session: Executor): Promise<void> => {
    if ((await use(session)) === 'close') {
      await session.query('set local idle_in_transaction_session_timeout = 1', []);
      await once(lost.signal, 'abort');
    }
  };
  return runInTransaction(connection, work, lost);
}

/** Prisma drops a connection that fails outside a transaction, and its pool reuses the last connection first. */
async function lendFromPrisma(connection: Connection<unknown>, use: Use): Promise<void> {
  if ((await connection.transaction((_transaction, session) => use(session))) === 'close') {
    await connection.query(terminateIfReadOnly, []);
  }
}

/** Prisma 8 listens for the errors of its clients, and drops one whose rollback fails. */
function lendFromPrisma8(connection: Connection<unknown>, use: Use): Promise<void> {
  return connection.transaction(async (_transaction, session) => {
    if ((await use(session)) === 'close') {
      await session.query(terminateIfReadOnly, []);
    }
  });
}
