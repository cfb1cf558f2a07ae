import type { EntityManager as MikroOrmManager } from '@mikro-orm/postgresql';
import { sql } from 'drizzle-orm';
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres';
import type { Knex } from 'knex';
import { Kysely, PostgresDialect, type Transaction } from 'kysely';
import { Pool, type PoolClient } from 'pg';
import postgres, { type TransactionSql } from 'postgres';
import type { Sequelize, Transaction as SequelizeTransaction } from 'sequelize';
import type { DataSource, EntityManager } from 'typeorm';
import { expectTypeOf, it } from 'vitest';
import {
  type Connection,
  Consumer,
  type DatabaseLike,
  DatabaseSource,
  type Executor,
  fromDrizzle,
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromPrisma,
  fromSequelize,
  fromTypeOrm,
  type QueueRequest,
  type TransactionLike,
  Trunkline,
} from '../../../src/client/index.ts';
import type { PrismaClient } from './prisma-client.ts';

/** Checked by the compiler: nothing here connects anywhere. */

interface Tables {
  orders: { id: string };
}

const pool = new Pool();
const kysely = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });
const postgresJs = postgres();
// Most drivers take values in an array that they may change.
const run = async (_text: string, _values: unknown[]) => [];
const noRows: Executor = { query: async (text, values) => ({ rows: await run(text, values) }) };

it("gives work a transaction of the database's own type", () => {
  type Work<Library> = Library extends {
    transaction(work: (transaction: infer Transaction, executor: Executor) => never): unknown;
  }
    ? Transaction
    : never;
  expectTypeOf<Work<Trunkline<Pool>>>().toEqualTypeOf<PoolClient>();
  const onKysely = new Trunkline(kysely);
  expectTypeOf<Work<typeof onKysely>>().toEqualTypeOf<Transaction<Tables>>();
  const onDrizzle = new Trunkline(fromDrizzle(drizzle(pool), sql));
  expectTypeOf<Work<typeof onDrizzle>>().toHaveProperty('rollback');
  const onPostgresJs = new Trunkline(fromPostgresJs(postgresJs));
  expectTypeOf<Work<typeof onPostgresJs>>().toEqualTypeOf<TransactionSql>();
  const onKnex = (given: Knex) => new Trunkline(fromKnex(given));
  expectTypeOf<Work<ReturnType<typeof onKnex>>>().toEqualTypeOf<Knex.Transaction>();
  const onSequelize = (given: Sequelize) => new Trunkline(fromSequelize(given));
  expectTypeOf<Work<ReturnType<typeof onSequelize>>>().toEqualTypeOf<SequelizeTransaction>();
  const onTypeOrm = (given: DataSource) => new Trunkline(fromTypeOrm(given));
  expectTypeOf<Work<ReturnType<typeof onTypeOrm>>>().toEqualTypeOf<EntityManager>();
  const onMikroOrm = (given: MikroOrmManager) => new Trunkline(fromMikroOrm(given));
  expectTypeOf<Work<ReturnType<typeof onMikroOrm>>>().toEqualTypeOf<MikroOrmManager>();
  const onExecutor = new Trunkline(noRows);
  expectTypeOf<Work<typeof onExecutor>>().toEqualTypeOf<never>();
});

it("gives a transactional handler a transaction of the database's own type", () => {
  new Consumer({
    source: new DatabaseSource(new Trunkline(kysely), 'orders'),
    transactionalHandler: async (_message, transaction) => {
      expectTypeOf(transaction).toEqualTypeOf<Transaction<Tables>>();
    },
  });
  new Consumer({
    source: new DatabaseSource(new Trunkline(pool), 'orders'),
    transactionalHandler: async (_message, transaction) => {
      expectTypeOf(transaction).toEqualTypeOf<PoolClient>();
    },
  });
});

it("takes a transaction of the database's own type in every method but runMaintenance", () => {
  type OnKnex = Trunkline<Connection<Knex.Transaction>>;
  type Refusing = {
    [Name in keyof OnKnex]: Knex.Transaction extends Parameters<OnKnex[Name]>[1] ? never : Name;
  }[keyof OnKnex];
  expectTypeOf<Refusing>().toEqualTypeOf<
    'declareJob' | 'defineJob' | 'runMaintenance' | 'transaction'
  >();

  const message = { queueName: 'orders', messageBody: 'Ada' };
  const check = (
    db: NodePgDatabase,
    prisma: PrismaClient,
    sequelize: Sequelize,
    typeOrm: DataSource,
    mikroOrm: MikroOrmManager,
  ) => [
    db.transaction((tx) => new Trunkline(fromDrizzle(db, sql)).sendMessage(message, tx)),
    prisma.$transaction((tx) => new Trunkline(fromPrisma(prisma)).sendMessage(message, tx)),
    postgresJs.begin((tx) => new Trunkline(fromPostgresJs(postgresJs)).sendMessage(message, tx)),
    sequelize.transaction((tx) => new Trunkline(fromSequelize(sequelize)).sendMessage(message, tx)),
    typeOrm.transaction((tx) => new Trunkline(fromTypeOrm(typeOrm)).sendMessage(message, tx)),
    mikroOrm.transactional((tx) => new Trunkline(fromMikroOrm(mikroOrm)).sendMessage(message, tx)),
    // @ts-expect-error: the transaction of another client needs its adapter
    db.transaction((tx) => new Trunkline(fromPrisma(prisma)).sendMessage(message, tx)),
    // @ts-expect-error: the same on pg
    db.transaction((tx) => new Trunkline(pool).sendMessage(message, tx)),
  ];
  expectTypeOf(check).toBeFunction();
});

it('keeps subclasses that take only wrapped transactions, and assignments to a plain Trunkline', () => {
  class Logged<Database extends DatabaseLike> extends Trunkline<Database> {
    override purgeQueue(request: QueueRequest, transaction?: TransactionLike): Promise<void> {
      return super.purgeQueue(request, transaction);
    }

    protected override executor(transaction: TransactionLike | undefined): Executor {
      return super.executor(transaction);
    }
  }
  const check = (knex: Knex, db: NodePgDatabase): Trunkline[] => {
    // Without the variable, the compiler would infer each type argument from the result.
    const instances = [
      new Trunkline(pool),
      new Trunkline(kysely),
      new Trunkline(fromKnex(knex)),
      new Trunkline(fromDrizzle(db, sql)),
      new Logged(pool),
    ] as const;
    return [...instances];
  };
  expectTypeOf(check).toBeFunction();
});
