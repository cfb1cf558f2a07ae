import type * as MikroOrm from '@mikro-orm/postgresql';
import { type SQL, sql } from 'drizzle-orm';
import createKnex, { type Knex } from 'knex';
import type * as Kysely from 'kysely';
import type Pg from 'pg';
import type postgres from 'postgres';
import { Sequelize, type Transaction as SequelizeTransaction } from 'sequelize';
import { DataSource, type EntityManager } from 'typeorm';
import { afterAll, beforeAll } from 'vitest';
import {
  type DatabaseLike,
  fromDrizzle,
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromPrisma,
  fromSequelize,
  fromTypeOrm,
  type TransactionLike,
  Trunkline,
} from '../../../src/client/index.ts';
import { createPrismaClient, type PrismaClient } from './prisma-client.ts';

// Each function describes one library in the same terms, and closes its connections after the tests.

export type Query = (text: string) => Promise<unknown>;
type Work<Transaction> = (transaction: Transaction) => Promise<unknown>;

interface Library<Transaction> {
  /** What the constructor of `Trunkline` takes. */
  database: DatabaseLike;
  /** Wraps one of its transactions for a `Trunkline` on any client. */
  adapt(transaction: Transaction): TransactionLike;
  /** Runs work in a transaction that the application opens. */
  begin(work: Work<Transaction>): Promise<unknown>;
  /** Runs work in a nested transaction, if the library has them. */
  nest?(transaction: Transaction, work: Work<Transaction>): Promise<unknown>;
  /** Runs a statement, which may have the parameter `$1`, without Trunkline. */
  query(transaction: Transaction, text: string, values: string[]): PromiseLike<unknown>;
  close(): Promise<unknown>;
}

export interface TestClient extends Omit<Library<unknown>, 'query' | 'close'> {
  trunkline: Trunkline<DatabaseLike>;
  query(transaction: unknown, text: string, values?: string[]): Promise<unknown>;
}

function use<Native, Transaction>(
  native: Native,
  { close, query, ...library }: Library<Transaction>,
): TestClient & { native: Native } {
  afterAll(() => close());
  return {
    ...(library as Omit<Library<unknown>, 'query' | 'close'>),
    native,
    trunkline: new Trunkline<DatabaseLike>(library.database),
    query: async (transaction, text, values = []) =>
      await query(transaction as Transaction, text, values),
  };
}

export function openPool({ Pool }: Pick<typeof Pg, 'Pool'>, connectionString: string): Pg.Pool {
  // Kysely and Drizzle do not listen for the errors of a client that they have taken.
  return new Pool({ connectionString })
    .on('connect', (client) => client.on('error', () => {}))
    .on('error', () => {});
}

export function usePg(pool: Pg.Pool) {
  return use(pool, {
    database: pool,
    adapt: (client: Pg.PoolClient) => client,
    async begin(work) {
      const client = await pool.connect();
      try {
        await client.query('begin');
        await work(client);
        await client.query('commit');
      } catch (error) {
        await client.query('rollback');
        throw error;
      } finally {
        client.release();
      }
    },
    query: (client, text, values) => client.query(text, values.length > 0 ? values : undefined),
    close: () => pool.end(),
  });
}

export function useKysely(kysely: typeof Kysely, pool: Pg.Pool) {
  const db = new kysely.Kysely({
    dialect: new kysely.PostgresDialect({ pool }),
    plugins: [new kysely.CamelCasePlugin(), new kysely.ParseJSONResultsPlugin()],
  });
  return use(db, {
    database: db,
    adapt: (transaction: Kysely.Transaction<unknown>) => transaction,
    begin: (work) => db.transaction().execute(work),
    query: (transaction, text, values) =>
      transaction.executeQuery(kysely.CompiledQuery.raw(text, values)),
    close: () => pool.end(),
  });
}

interface Drizzle {
  execute(query: SQL): PromiseLike<unknown>;
  transaction<Result>(work: (transaction: Drizzle) => Promise<Result>): Promise<Result>;
}

export function useDrizzle(db: Drizzle, close: () => Promise<void>) {
  return use(db, {
    database: fromDrizzle(db, sql),
    adapt: (transaction: Drizzle) => fromDrizzle(transaction, sql),
    begin: (work) => db.transaction(work),
    nest: (transaction, work) => transaction.transaction(work),
    query: (transaction, text, [value]) =>
      transaction.execute(sql.join(text.split('$1').map(sql.raw), sql`${value}`)),
    close,
  });
}

export function usePostgresJs(client: postgres.Sql) {
  return use(client, {
    database: fromPostgresJs(client),
    adapt: (transaction: postgres.TransactionSql) => fromPostgresJs(transaction),
    begin: (work) => client.begin(work),
    nest: (transaction, work) => transaction.savepoint(work),
    query: (transaction, text, values) => transaction.unsafe(text, values),
    close: () => client.end({ timeout: 0 }),
  });
}

export function useKnex(url: string) {
  const knex = createKnex({ client: 'pg', connection: url, log: { warn() {} } });
  return use(knex, {
    database: fromKnex(knex),
    adapt: (transaction: Knex.Transaction) => fromKnex(transaction),
    begin: (work) => knex.transaction(work),
    nest: (transaction, work) => transaction.transaction(work),
    query: (transaction, text, values) => transaction.raw(text.replace('$1', '?'), values),
    close: () => knex.destroy(),
  });
}

export function usePrisma7(url: string) {
  const prisma = createPrismaClient(url);
  return use(prisma, {
    database: fromPrisma(prisma),
    adapt: (transaction: Omit<PrismaClient, '$disconnect'>) => fromPrisma(transaction),
    begin: (work) => prisma.$transaction(work, { timeout: 60_000, maxWait: 60_000 }),
    query: (transaction, text, values) => transaction.$queryRawUnsafe(text, ...values),
    close: () => prisma.$disconnect(),
  });
}

/** Prisma 8 has no types here. `test/package/orms` compiles against them. */
export function usePrisma8(require: NodeJS.Require, url: string) {
  const builder = require('@prisma/orm-postgres/contract-builder');
  const contract = builder.defineContract(
    { requiredCapabilities: [...builder.postgres15, ...builder.postgresDriver] },
    () => ({ models: {} }),
  );
  const db = require('@prisma/orm-postgres/runtime').default({ contract, url });
  return use(db, {
    database: fromPrisma(db),
    adapt: (transaction: typeof db) => fromPrisma(transaction),
    begin: (work) => db.transaction(work, { timeout: 60_000 }),
    query(transaction, text, values) {
      const parts = text.split('$1');
      const statement = transaction.raw.sql(Object.assign([...parts], { raw: parts }), ...values);
      return transaction.query(statement.affectedCount().build());
    },
    close: () => db.close(),
  });
}

export function useSequelize(url: string) {
  const sequelize = new Sequelize(url, { logging: false });
  return use(sequelize, {
    database: fromSequelize(sequelize),
    adapt: (transaction: SequelizeTransaction) => fromSequelize(sequelize, transaction),
    begin: (work) => sequelize.transaction(work),
    nest: (transaction, work) => sequelize.transaction({ transaction }, work),
    query: (transaction, text, bind) => sequelize.query(text, { bind, transaction }),
    close: () => sequelize.close(),
  });
}

export function useTypeOrm(url: string) {
  const source = new DataSource({ type: 'postgres', url });
  beforeAll(() => source.initialize());
  return use(source, {
    database: fromTypeOrm(source),
    adapt: (manager: EntityManager) => fromTypeOrm(manager),
    begin: (work) => source.transaction(work),
    nest: (manager, work) => manager.transaction(work),
    query: (manager, text, values) => manager.query(text, values),
    close: () => source.destroy(),
  });
}

/** @param isAmbient whether statements go through `orm.em`, which finds the transaction in the asynchronous context */
export function useMikroOrm({ MikroORM }: typeof MikroOrm, url: string, isAmbient = false) {
  const options = {
    clientUrl: url,
    discovery: { warnWhenNoEntities: false },
    schemaGenerator: { ignoreSchema: ['trunkline'] },
  };
  // In MikroORM 7, the constructor has replaced this method.
  const orm = MikroORM.initSync?.(options) ?? new MikroORM(options);
  const choose = (manager: MikroOrm.EntityManager) => (isAmbient ? orm.em : manager);
  return use(orm, {
    database: fromMikroOrm(orm.em),
    adapt: (manager: MikroOrm.EntityManager) => fromMikroOrm(manager),
    begin: (work) => orm.em.fork().transactional(work),
    nest: (manager, work) => choose(manager).transactional(work),
    query: (manager, text, values) => choose(manager).execute(text.replace('$1', '?'), values),
    // Before 7.2.16, MikroORM 7 never returns a lost connection to its pool, and would wait for it here.
    close: async () => void orm.close(),
  });
}
