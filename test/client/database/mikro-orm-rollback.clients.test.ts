import type { EntityManager, MikroORM } from '@mikro-orm/postgresql';
import { CamelCasePlugin, CompiledQuery, type ControlledTransaction, type Kysely } from 'kysely';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { fromMikroOrm, Trunkline } from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { clientVersions } from './client-versions.ts';

type Context = ControlledTransaction<unknown>;

const database = useDatabase();
const [older, repaired] = ['MikroORM 7.2.5', 'MikroORM 7.2.16'].map(
  (wanted) => Object(clientVersions.find(({ title }) => title === wanted)).use(database).native,
) as [MikroORM, MikroORM];

beforeAll(async () => {
  await database.pool.query('create table items (item integer)');
});

beforeEach(async () => {
  await database.pool.query('delete from items');
});

const insert = 'insert into items values (1)';
const contextOf = (manager: EntityManager) => manager.getTransactionContext() as Context;
const countItems = async () => (await database.pool.query('select from items')).rowCount;
const transact = <Result>(
  manager: EntityManager,
  work: (inner: EntityManager) => Promise<Result>,
) => new Trunkline(fromMikroOrm(manager)).transaction(work);

describe('On a MikroORM 7 with an older Kysely', () => {
  it.each<[string, (context: Context) => Pick<Kysely<unknown>, 'executeQuery'>]>([
    ['withSchema', (context) => context.withSchema('public')],
    ['withPlugin', (context) => context.withPlugin(new CamelCasePlugin())],
    ['withoutPlugins', (context) => context.withoutPlugins()],
  ])('a copy made by %s refuses statements after the rollback', async (_name, copy) => {
    let late = async (): Promise<unknown> => undefined;
    const failed = transact(older.em, async (inner) => {
      const copied = copy(contextOf(inner));
      late = () => copied.executeQuery(CompiledQuery.raw(insert));
      throw new Error('Out of stock');
    });
    await expect(failed).rejects.toThrow('Out of stock');
    await expect(late()).rejects.toThrow('accepts no more statements');
    expect(await countItems()).toBe(0);
  });
});

describe.each([
  ['an older', () => older],
  ['a repaired', () => repaired],
])('With %s Kysely', (_name, orm) => {
  it("a failure inside the application's transaction ends only the savepoint", async () => {
    await orm()
      .em.fork()
      .transactional(async (outer) => {
        const resume = gate();
        let late: Promise<unknown> | undefined;
        const failed = transact(outer, async (inner) => {
          await inner.execute(insert);
          late = resume.opened.then(() => inner.execute(insert));
          throw new Error('Out of stock');
        });
        await expect(failed).rejects.toThrow('Out of stock');
        resume.open();
        await expect(late).rejects.toThrow('accepts no more statements');
        await outer.execute(insert);
      });
    expect(await countItems()).toBe(1);
  });
});

describe('The transaction is passed unchanged', () => {
  const isChanged = async (manager: EntityManager) => Object.hasOwn(contextOf(manager), 'rollback');

  it('by a MikroORM that needs no repair', async () => {
    expect(await transact(older.em, isChanged)).toBe(true);
    expect(await transact(repaired.em, isChanged)).toBe(false);
  });

  it("if it is the application's, because nested ones are disabled", async () => {
    const options = { ignoreNestedTransactions: true };
    expect(
      await older.em.fork().transactional((outer) => transact(outer, isChanged), options),
    ).toBe(false);
  });

  it.each<[string, (context: Context) => unknown]>([
    ['lacks a method', (context) => Object.assign(context, { releaseSavepoint: undefined })],
    ['has a frozen executor', (context) => Object.freeze(context.getExecutor())],
  ])('if it %s', async (_name, alter) => {
    const manager = older.em.fork({ freshEventManager: true });
    manager.getEventManager().registerSubscriber({
      afterTransactionStart: ({ transaction }) => void alter(transaction),
    });
    expect(
      await transact(manager, (inner) => inner.execute(insert).then(() => isChanged(inner))),
    ).toBe(false);
    expect(await countItems()).toBe(1);
  });
});
