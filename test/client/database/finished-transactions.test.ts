import { Client, Pool, Query } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { handleOrder } from './failing-work.ts';

const { pool, url } = useDatabase();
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

it('says so when a client was kept from an earlier transaction', async () => {
  const kept = await trunkline.transaction(async (client) => client);
  await expect(trunkline.transaction(() => kept.query('select'))).rejects.toThrow(
    'kept from an earlier transaction',
  );
});

it('keeps a query that is wrapped with defineProperty to its transaction', async () => {
  const seen: unknown[] = [];
  const wrapped = await trunkline.transaction(async (client) => {
    const original = client.query;
    Object.defineProperty(client, 'query', {
      configurable: true,
      value(...values: unknown[]) {
        seen.push(values[0]);
        return Reflect.apply(original, this, values);
      },
    });
    await client.query('select 1');
    return client;
  });
  await trunkline.transaction((client) => client.query('select 2'));
  await expect(wrapped.query('select 3')).rejects.toThrow('has ended');
  expect(seen).toEqual(['select 1', 'select 3']);
});

it('lets a spy on query come and go', async () => {
  const restored = await trunkline.transaction(async (client) => {
    const spy = vi.spyOn(client, 'query');
    await client.query('select');
    expect(spy).toHaveBeenCalledOnce();
    spy.mockRestore();
    await client.query('select');
    return client;
  });
  await expect(restored.query('select')).rejects.toThrow('has ended');
});

it("runs a subclass's methods with its private members, until the transaction ends", async () => {
  class TenantClient extends Client {
    #tenant = '';
    setTenant(tenant: string): this {
      this.#tenant = tenant;
      return this;
    }
    async readTenant(): Promise<unknown> {
      return (await this.query('select $1::text as tenant', [this.#tenant])).rows[0].tenant;
    }
  }
  const own = new Pool({ connectionString: url, Client: TenantClient });
  onTestFinished(() => own.end());
  const kept = await new Trunkline(own).transaction(async (given) => {
    const client = (given as unknown as TenantClient).setTenant('a');
    expect(await client.readTenant()).toBe('a');
    return client;
  });
  expect(() => kept.readTenant()).toThrow('has ended');
  await expect(kept.query('select')).rejects.toThrow('has ended');
  expect(kept.escapeLiteral('a')).toBe("'a'");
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
