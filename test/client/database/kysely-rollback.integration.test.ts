import { createRequire } from 'node:module';
import * as current from 'kysely';
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { findOlderPackage } from '../../support/separate-packages.ts';
import { waysToFail } from './failing-work.ts';

type Tables = { items: { itemId: number } };
type Transaction = current.Transaction<Tables>;

const older: typeof current = createRequire(import.meta.url)(findOlderPackage('kysely'));
const { pool } = useDatabase();

beforeAll(async () => {
  await pool.query(`create table items (item_id integer); select trunkline.create_queue('out')`);
});

afterEach(async () => {
  vi.restoreAllMocks();
  await pool.query('delete from items');
});

function connect({ Kysely, PostgresDialect, CamelCasePlugin }: typeof current) {
  const dialect = new PostgresDialect({ pool });
  return new Kysely<Tables>({ dialect, plugins: [new CamelCasePlugin()] });
}

const insert = (transaction: Transaction) => transaction.insertInto('items').values({ itemId: 1 });

/** Returns what the work is given when Kysely's transactions pass through `wrap`, and what `wrap` returned. */
async function passThrough(kysely: typeof current, wrap: (opened: Transaction) => object) {
  const { prototype } = kysely.TransactionBuilder;
  const { execute } = prototype;
  let wrapped: object | undefined;
  vi.spyOn(prototype, 'execute').mockImplementation(function (this: unknown, work) {
    return execute.call(this, (opened) => {
      wrapped = wrap(opened);
      return work(wrapped as Transaction);
    });
  });
  const [given] = await new Trunkline(connect(kysely)).transaction(async (each) => [each]);
  return { given, wrapped };
}

describe.each([
  ['an older Kysely', older],
  ['the current Kysely', current],
])('With %s', (_name, kysely) => {
  const trunkline = new Trunkline(connect(kysely));

  it.each(waysToFail(trunkline))('%s stores no queued statement of a failure', async (_, fail) => {
    let branches: Promise<unknown>[] = [];
    await fail((transaction: Transaction) => {
      const builder = insert(transaction);
      branches = [
        builder.execute().then(() => Promise.reject(new Error('Out of stock'))),
        kysely.sql`select pg_sleep(0.05)`.execute(transaction),
        builder.execute().then(() => builder.execute()),
        insert(transaction.withSchema('public')).execute(),
        trunkline.sendMessage({ queueName: 'out', messageBody: 'lost' }, transaction),
      ];
      return Promise.all(branches);
    });
    await Promise.allSettled(branches);
    expect((await pool.query('select from items')).rowCount).toBe(0);
    expect(await trunkline.receiveMessages({ queueName: 'out' })).toEqual([]);
  });

  it('a transaction is a real one, keeps its plugins and commits', async () => {
    await trunkline.transaction(async (transaction) => {
      expect(transaction).toBeInstanceOf(kysely.Transaction);
      await insert(transaction).execute();
    });
    expect((await pool.query('select * from items')).rows).toEqual([{ item_id: 1 }]);
  });
});

describe('The transaction is passed unchanged', () => {
  it('by a Kysely that needs no repair', async () => {
    const { given, wrapped } = await passThrough(current, (opened) => opened);
    expect(given).toBe(wrapped);
  });

  it.each<[string, (opened: Transaction) => object]>([
    ['has a member of the application', (opened) => Object.assign(opened, { tenant: 'a' })],
    [
      'belongs to a subclass',
      (opened) =>
        Object.setPrototypeOf(opened, class extends older.Transaction<Tables> {}.prototype),
    ],
    [
      'is a proxy',
      (opened) =>
        new Proxy(opened, {
          get: (target, key) => Reflect.get(target, key)?.bind(target),
        }),
    ],
    [
      'has other internals',
      (opened) => {
        Object.assign(opened.getExecutor(), { withConnectionProvider: undefined });
        return opened;
      },
    ],
  ])('if it %s', async (_name, wrap) => {
    const { given, wrapped } = await passThrough(older, wrap);
    expect(given === wrapped).toBe(true);
  });

  it('if the application wraps the method that opens it', async () => {
    const db = connect(older);
    const builder = db.transaction();
    const execute = builder.execute.bind(builder);
    const known = new WeakSet();
    builder.execute = (work) =>
      execute((opened) => {
        known.add(opened);
        return work(opened);
      });
    db.transaction = () => builder;
    expect(await new Trunkline(db).transaction(async (given) => known.has(given))).toBe(true);
  });
});
