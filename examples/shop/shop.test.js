import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { startTestDatabase } from 'trunkline/testing';
import { createTables, payOrder, placeOrder, queuesFile, workers } from './shop.js';

const db = await startTestDatabase({ declarations: queuesFile, setup: createTables });
beforeEach(db.reset);
after(db.stop);

const { billing, totals, reports } = workers(db.trunkline);
const rows = async (query) => (await db.pool.query(query)).rows;
const mails = async () => (await db.sent('mail')).map(({ body }) => JSON.parse(body).text);
const order = (cents = 500) => placeOrder(db.trunkline, { email: 'buyer@example.com', cents });

test('an order and its event commit together, or not at all', async () => {
  await order();
  await assert.rejects(placeOrder(db.trunkline, { email: 'no address', cents: 1 }), /email/);
  assert.deepEqual(await rows('select id from orders'), [{ id: 1 }]);
  assert.equal((await db.sent('billing')).length, 1);
});

test('an order is billed once, although its first attempt fails at the last moment', async () => {
  await order();
  await db.drain({
    ...billing,
    backoff: () => 600,
    async transactionalHandler(...values) {
      await billing.transactionalHandler(...values);
      throw new Error('Lost power.');
    },
  });
  await db.advanceTime(600);
  await db.drain(billing);
  assert.deepEqual(await rows('select order_id from invoices'), [{ order_id: 1 }]);
  assert.deepEqual(await mails(), ['Your invoice for order 1.']);
});

test('the mailer keeps to its rate', async () => {
  for (let count = 0; count < 30; count += 1) {
    await order();
  }
  await db.drain(billing);
  const sent = [];
  const { mail } = workers(db.trunkline, (value) => sent.push(value));
  await db.drain(mail);
  assert.ok(sent.length < 30);
  for (let burst = 1; burst < 6; burst += 1) {
    await db.advanceTime(1);
    await db.drain(mail);
  }
  assert.equal(sent.length, 30);
});

test('no mail server gets more than two mails at once', async () => {
  for (const email of ['a@example.com', 'b@example.com', 'c@example.com', 'd@example.org']) {
    await placeOrder(db.trunkline, { email, cents: 500 });
  }
  await db.drain(billing);
  const held = await db.trunkline.receiveMessages({ queueName: 'mail', maxNumberOfMessages: 10 });
  const domains = held.map(({ body }) => JSON.parse(body).to.split('@')[1]);
  assert.deepEqual(domains.sort(), ['example.com', 'example.com', 'example.org']);
});

test('an invoice goes before a report that is already waiting', async () => {
  await db.trunkline.sendMessage({ queueName: 'reports', messageBody: 'sales' });
  await db.drain(reports);
  await order();
  await db.drain(billing);
  const [first] = await db.trunkline.receiveMessages({ queueName: 'mail' });
  assert.equal(JSON.parse(first.body).text, 'Your invoice for order 1.');
});

test('only an unpaid order gets a reminder, after three days', async () => {
  await payOrder(db.trunkline, await order());
  await order();
  await db.advanceTime(2 * 86_400);
  assert.deepEqual(await mails(), []);
  await db.advanceTime(86_400);
  assert.deepEqual(await mails(), ['Order 2 is still unpaid.']);
});

test('the owner gets a report every night', async () => {
  await order();
  // A night with a change to daylight saving time is 25 hours long.
  await db.advanceTime(25 * 3_600);
  await db.drain(reports);
  assert.equal((await mails())[0], 'Unpaid orders: 1.');
});

test("payments share one recalculation of the customer's total", async () => {
  for (const cents of [100, 200, 300]) {
    await payOrder(db.trunkline, await order(cents));
  }
  assert.equal((await db.drain(totals)).length, 1);
  assert.deepEqual(await rows('select paid_cents from customers'), [{ paid_cents: '600' }]);
});
