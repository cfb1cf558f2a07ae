import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MikroORM, type Options } from '@mikro-orm/postgresql';
import { PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import { DatabaseSource, fromMikroOrm, Trunkline } from 'trunkline-library';
import { database, stored, testAsDatabase } from './common.ts';

const open = (options: Partial<Options> = {}) =>
  MikroORM.init({
    clientUrl: database.url,
    discovery: { warnWhenNoEntities: false },
    schemaGenerator: { ignoreSchema: ['trunkline'] },
    ...options,
  });
const orm = await open();

testAsDatabase({
  connection: fromMikroOrm(orm.em),
  insert: (em, customer) => em.execute('insert into orders values (?)', [customer]),
  close: () => orm.close(),
});

test("commits and rolls back with MikroORM's transaction", async () => {
  const order = (customer: string) =>
    orm.em.transactional(async (em) => {
      await em.execute('insert into orders values (?)', [customer]);
      const message = { queueName: 'orders', messageBody: customer };
      await database.trunkline.sendMessage(message, fromMikroOrm(em));
      assert.equal(customer, 'Ada');
    });
  await order('Ada');
  await assert.rejects(order('Bob'), assert.AssertionError);
  assert.deepEqual(await stored(), [['Ada'], ['Ada']]);
});

const pool = new Pool({ connectionString: database.url, max: 3 });

// One connection is kept from the handlers. A probe stops at the one permit that is wanted.
for (const [name, options, permits] of [
  ['the default', {}, 9],
  ['the pool settings', { pool: { max: 7 } }, 6],
  ["the driver's options", { pool: { max: 7 }, driverOptions: { max: 5 } }, 4],
  ['a probe, behind a dialect', { driverOptions: new PostgresDialect({ pool }) }, 1],
] as const) {
  test(`takes the size of the pool from ${name}`, async (context) => {
    const other = await open(options);
    context.after(() => other.close());
    const { transactions } = new DatabaseSource(new Trunkline(fromMikroOrm(other.em)), 'orders');
    await transactions.waitForPermit(1, new AbortController().signal);
    assert.equal(transactions.permits.free, permits);
  });
}
