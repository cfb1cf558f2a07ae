import { MikroORM } from '@mikro-orm/postgresql';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import createKnex from 'knex';
import { Kysely, sql as kyselySql, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import postgres from 'postgres';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  type DatabaseLike,
  DatabaseSource,
  fromDrizzle,
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromPrisma,
  fromSequelize,
  fromTypeOrm,
  type TransactionOf,
  Trunkline,
} from '../../../src/client/index.ts';
import { gate, startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { createPrismaClient } from './prisma-client.ts';

const database = useDatabase();
const pool = new Pool({ connectionString: database.url });
const postgresJs = postgres(database.url);
const knex = createKnex({ client: 'pg', connection: database.url });
const prisma = createPrismaClient(database.url);
const sequelize = new Sequelize(database.url, { logging: false });
const typeOrm = new DataSource({ type: 'postgres', url: database.url });
const mikroOrm = MikroORM.initSync({
  clientUrl: database.url,
  discovery: { warnWhenNoEntities: false },
});

type Query = (text: string) => Promise<unknown>;
type Work = (query: Query) => Promise<unknown>;

let lastQueue = 0;

/** Returns both ways to run work that fails in a transaction. */
function through<Database extends DatabaseLike>(
  name: string,
  adapted: Database,
  query: (transaction: TransactionOf<Database>, text: string) => PromiseLike<unknown>,
) {
  const trunkline = new Trunkline(adapted);
  const run = (work: Work, transaction: TransactionOf<Database>) =>
    work(async (text) => await query(transaction, text));
  const inTransaction = (work: Work) =>
    expect(trunkline.transaction((each) => run(work, each))).rejects.toThrow('Out of stock');
  async function inHandler(work: Work) {
    lastQueue += 1;
    const queueName = `orders-${lastQueue}`;
    await trunkline.createQueue({ queueName });
    await trunkline.sendMessage({ queueName, messageBody: 'order' });
    await startConsumer({
      source: new DatabaseSource(trunkline, queueName, { poolSize: 5 }),
      backoff: () => 3_600,
      transactionalHandler: (_message, each) => run(work, each),
    }).saw('failed order');
  }
  return [
    { name: `trunkline.transaction on ${name}`, fail: inTransaction },
    { name: `A transactional handler on ${name}`, fail: inHandler },
  ];
}

const onPg = through('pg', pool, (client, text) => client.query(text));
const ways = [
  ...onPg,
  ...through('Kysely', new Kysely({ dialect: new PostgresDialect({ pool }) }), (each, text) =>
    kyselySql.raw(text).execute(each),
  ),
  ...through('Drizzle', fromDrizzle(drizzle(pool), sql), (each, text) => each.execute(text)),
  ...through('postgres.js', fromPostgresJs(postgresJs), (each, text) => each.unsafe(text)),
  ...through('Knex', fromKnex(knex), (each, text) => each.raw(text)),
  ...through('Prisma', fromPrisma(prisma), (each, text) => each.$queryRawUnsafe(text)),
  ...through('Sequelize', fromSequelize(sequelize), (transaction, text) =>
    sequelize.query(text, { transaction }),
  ),
  ...through('TypeORM', fromTypeOrm(typeOrm), (each, text) => each.query(text)),
  ...through('MikroORM', fromMikroOrm(mikroOrm.em), (each, text) => each.execute(text)),
];

beforeAll(async () => {
  await typeOrm.initialize();
  await pool.query('create table stock (item integer primary key, count integer)');
});

beforeEach(async () => {
  await pool.query('delete from stock; insert into stock select generate_series(1, 5), 100');
});

afterAll(async () => {
  await Promise.all([
    pool.end(),
    postgresJs.end(),
    knex.destroy(),
    prisma.$disconnect(),
    sequelize.close(),
    typeOrm.destroy(),
    mikroOrm.close(),
  ]);
});

const take = (item: number) => `update stock set count = count - 1 where item = ${item}`;

async function changedItems(): Promise<unknown[]> {
  return (await pool.query('select item from stock where count <> 100')).rows;
}

describe.each(ways)('$name', ({ fail }) => {
  it('stores nothing of the branches that are running when one fails', async () => {
    let branches: Promise<void>[] = [];
    await fail((query) => {
      branches = [1, 2, 3, 4, 5].map(async (item) => {
        await query(`select count from stock where item = ${item}`);
        if (item === 3) {
          throw new Error('Out of stock');
        }
        await query(take(item));
        await query(take(item));
      });
      return Promise.all(branches);
    });
    await Promise.allSettled(branches);
    expect(await changedItems()).toEqual([]);
  });

  it('stores nothing of a branch that resumes later', async () => {
    const resume = gate();
    let slow: Promise<unknown> | undefined;
    await fail((query) => {
      slow = resume.opened.then(() => query(take(1)));
      return Promise.all([slow, Promise.reject(new Error('Out of stock'))]);
    });
    resume.open();
    await expect(slow).rejects.toThrow();
    expect(await changedItems()).toEqual([]);
  });
});

describe.each(onPg)('$name', ({ fail }) => {
  const countSleepers = async () =>
    (
      await pool.query(
        `select from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'`,
      )
    ).rowCount;

  it('does not reject statements that nothing awaits any more', async () => {
    let results: Promise<unknown> | undefined;
    await fail(async (query) => {
      results = Promise.allSettled([query('select pg_sleep(0.05)').then(() => query(take(1)))]);
      await Promise.reject(new Error('Out of stock'));
    });
    expect(await results).toMatchObject([{ status: 'fulfilled' }]);
    expect(await changedItems()).toEqual([]);
  });

  it('cancels a statement that keeps running, and those behind it', async () => {
    await fail(async (query) => {
      await query(take(1));
      await Promise.all([
        query('select pg_sleep(600)'),
        query('select pg_sleep(600)'),
        expect
          .poll(countSleepers)
          .toBe(1)
          .then(() => Promise.reject(new Error('Out of stock'))),
      ]);
    });
    await expect.poll(countSleepers).toBe(0);
    expect(await changedItems()).toEqual([]);
  });

  it('has released its locks when it reports the failure', async () => {
    await fail(async (query) => {
      await query(take(1));
      throw new Error('Out of stock');
    });
    expect((await pool.query('select from stock for update skip locked')).rowCount).toBe(5);
  });
});
