import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import { fromPrisma, Trunkline } from 'trunkline-library';
import { database, stored, testAsDatabase } from './common.ts';

const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: {
      Order: model('Order', { fields: { customer: field.column(type.String()).id() } }).sql({
        table: 'orders',
      }),
    },
  }),
);
const db = postgres({ contract, url: database.url, poolOptions: { max: 3 } });
const trunkline = new Trunkline(fromPrisma(db));

testAsDatabase({
  connection: fromPrisma(db),
  insert: async (tx, customer) => await tx.orm.public.Order.create({ customer }),
  close: () => db.close(),
});

test("commits and rolls back with Prisma's transaction", async () => {
  const order = (customer: string) =>
    db.transaction(async (tx) => {
      await tx.orm.public.Order.create({ customer });
      await trunkline.sendMessage({ queueName: 'orders', messageBody: customer }, tx);
      assert.equal(customer, 'Ada');
    });
  await order('Ada');
  await assert.rejects(order('Bob'), assert.AssertionError);
  assert.deepEqual(await stored(), [['Ada'], ['Ada']]);
});

test('asks for the adapter', async () => {
  const message = /Wrap this Prisma object in its adapter/;
  assert.throws(() => new Trunkline(db as never), message);
  await db.transaction((tx) => assert.rejects(trunkline.runMaintenance({}, tx as never), message));
});

test("replaces the client's timeout with its own", async (context) => {
  const hasty = postgres({ contract, url: database.url, transactionOptions: { timeout: 1 } });
  context.after(() => hasty.close());
  await new Trunkline(fromPrisma(hasty)).transaction(() => setTimeout(100));
  await assert.rejects(
    new Trunkline(fromPrisma(db, { timeout: 1 })).transaction(() => setTimeout(100)),
    /time/i,
  );
});
