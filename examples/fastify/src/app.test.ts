import { runner } from 'node-pg-migrate';
import { startTestDatabase } from 'trunkline/testing';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { buildApp } from './app.ts';

const db = await startTestDatabase({
  async setup({ url, pool }) {
    const options = { dir: 'migrations', migrationsTable: 'pgmigrations', log() {} };
    await runner({ ...options, databaseUrl: url, direction: 'up' });
    // This makes a customer's second order fail at the commit, after its message has been sent.
    await pool.query('alter table orders add unique (customer) deferrable initially deferred');
  },
});
const app = await buildApp(db.pool);

beforeEach(db.reset);
afterAll(async () => {
  await app.close();
  await db.stop();
});

const order = (customer: string) =>
  app.inject({ method: 'POST', url: '/orders', payload: { customer } });

it('sends a message with each order', async () => {
  expect((await order('Ada')).json()).toEqual({ id: 1, customer: 'Ada' });
  expect(await db.sent('orders')).toMatchObject([{ body: '{"order":1}' }]);
  expect((await app.inject('/backlog')).json()).toEqual([
    { queue_name: 'orders', visible: '1', in_flight: '0', delayed: '0' },
  ]);
});

it('sends nothing for an order that is rolled back', async () => {
  await order('Ada');
  expect((await order('Ada')).json().message).toContain('duplicate key');
  expect(await db.sent('orders')).toMatchObject([{ body: '{"order":1}' }]);
});
