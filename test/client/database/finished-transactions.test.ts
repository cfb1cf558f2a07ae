import { Query } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { handleOrder } from './failing-work.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);

it('refuses every form of query on a pg client, and on its executor', async () => {
  const { client, executor } = await trunkline.transaction(async (client, executor) => ({
    client,
    executor,
  }));
  await expect(client.query('select')).rejects.toThrow('has ended');
  await expect(executor.query('select', [])).rejects.toThrow('has ended');
  expect(String(await new Promise((resolve) => client.query('select', resolve)))).toContain(
    'has ended',
  );
  expect(() => client.query(new Query('select'))).toThrow('has ended');
});

it("keeps a client's properties for the next transaction, but not a replaced query", async () => {
  await trunkline.transaction(async (client) => {
    Object.assign(client, { tenant: 7, query: client.query.bind(client) });
  });
  await trunkline.transaction(async (client) => {
    expect(client).toHaveProperty('tenant', 7);
    await client.query('select');
  });
});

it('commits under fake timers', async () => {
  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers();
  expect(await trunkline.transaction(async () => 'committed')).toBe('committed');
  // A consumer needs real timers to receive.
  vi.useRealTimers();
  const { saw } = await handleOrder(trunkline, async () => vi.useFakeTimers());
  await saw('deleted order');
  vi.useRealTimers();
});
