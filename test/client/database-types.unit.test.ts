import type { EntityManager as MikroOrmManager } from '@mikro-orm/postgresql';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import type { Knex } from 'knex';
import { Kysely, PostgresDialect, type Transaction } from 'kysely';
import { Pool, type PoolClient } from 'pg';
import postgres, { type TransactionSql } from 'postgres';
import type { Sequelize, Transaction as SequelizeTransaction } from 'sequelize';
import type { DataSource, EntityManager } from 'typeorm';
import { expectTypeOf, it } from 'vitest';
import {
  Consumer,
  DatabaseSource,
  type Executor,
  fromDrizzle,
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromSequelize,
  fromTypeOrm,
  Trunkline,
} from '../../src/client/index.ts';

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
