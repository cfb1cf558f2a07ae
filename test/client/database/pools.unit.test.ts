import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import { Pool } from 'pg';
import postgres from 'postgres';
import { Sequelize } from 'sequelize';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  DatabaseSource,
  type Executor,
  fromDrizzle,
  fromKnex,
  fromPostgresJs,
  fromSequelize,
  Trunkline,
} from '../../../src/client/index.ts';
import { pooledBy } from '../../../src/core/pools/identity.ts';
import { perPool } from '../../../src/core/pools/per-pool.ts';

const stateOf = (database: object): object => perPool(database, 'test', () => ({}));

it('shares state between a pg Pool and the ORMs on it', () => {
  const pool = new Pool();
  const [first, second] = [1, 2].map(
    () => new DatabaseSource(new Trunkline(fromDrizzle(drizzle(pool), sql)), 'orders'),
  );
  expect(first?.transactions).toBe(second?.transactions);
  expect(stateOf(fromDrizzle(drizzle(pool), sql))).toBe(stateOf(pool));
  expect(stateOf(new Pool())).not.toBe(stateOf(pool));
});

it('keeps state that is added while the first value of a pool is created', () => {
  const pool = new Pool();
  const { inner } = perPool(pool, 'outer', () => ({ inner: stateOf(pool) }));
  expect(stateOf(pool)).toBe(inner);
});

it('rejects a Drizzle database without its sql tag', () => {
  // @ts-expect-error The second argument is missing.
  expect(() => fromDrizzle(drizzle(new Pool()))).toThrow(
    new TypeError('fromDrizzle needs the sql tag of drizzle-orm: fromDrizzle(db, sql).'),
  );
});

it.each([
  ['Drizzle on pg', () => fromDrizzle(drizzle(new Pool({ max: 7 })), sql), undefined],
  ['postgres.js', () => fromPostgresJs(postgres({ max: 7 })), undefined],
  [
    'Knex',
    () => fromKnex(knex({ client: 'pg', connection: {}, pool: { min: 0, max: 7 } })),
    undefined,
  ],
  [
    'Sequelize',
    () => fromSequelize(new Sequelize({ dialect: 'postgres', pool: { max: 7 } })),
    undefined,
  ],
  ['an option', () => ({ query: () => Promise.reject(new Error('No statement is needed.')) }), 7],
])('learns the size of a pool from %s without a probe', async (_, open, poolSize) => {
  const { transactions } = new DatabaseSource(new Trunkline(open()), 'orders', { poolSize });
  await transactions.waitForPermit(1, new AbortController().signal);
  expect(transactions.permits.free).toBe(6);
});

it('finds all connections of a pool that is slow to open them with its second probe', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  let idle = 2;
  const query = async () => ({ rows: [] });
  async function transaction<Result>(
    work: (transaction: never, executor: Executor) => Promise<Result>,
  ) {
    if (idle > 0) {
      idle -= 1;
    } else {
      await new Promise((resolve) => setTimeout(resolve, 600));
    }
    return await work(undefined as never, { query }).finally(() => (idle += 1));
  }
  const { transactions } = new DatabaseSource(new Trunkline({ query, transaction }), 'orders');
  for (const wanted of [9, 8]) {
    void transactions.waitForPermit(wanted, new AbortController().signal);
    await vi.advanceTimersByTimeAsync(2_000);
  }
  expect(transactions.permits.free).toBe(9);
});

it('keeps the state of an ORM that opens its pool later', () => {
  const orm: { pool?: Pool } = {};
  const adapter = pooledBy(orm, { driverPool: () => orm.pool });
  const before = stateOf(adapter);
  orm.pool = new Pool();
  expect(stateOf(adapter)).toBe(before);
});
