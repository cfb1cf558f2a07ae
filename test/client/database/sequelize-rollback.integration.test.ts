import { AsyncLocalStorage } from 'node:async_hooks';
import { DataTypes, Sequelize, type Transaction } from 'sequelize';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { fromSequelize, Trunkline } from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { waysToFail } from './failing-work.ts';

const database = useDatabase();
const statements: string[] = [];
const sequelize = new Sequelize(database.url, { logging: (text) => statements.push(text) });
const items = sequelize.define('item', { number: DataTypes.INTEGER }, { timestamps: false });
const trunkline = new Trunkline(fromSequelize(sequelize));

beforeAll(async () => {
  await items.sync();
});

afterEach(async () => {
  Reflect.deleteProperty(Sequelize, '_cls');
  await items.truncate();
});

afterAll(() => sequelize.close());

/** Makes Sequelize find the transaction in the asynchronous context, as `cls-hooked` does. */
function useCls(): void {
  const storage = new AsyncLocalStorage<Record<string, unknown>>();
  Sequelize.useCLS({
    run: (work: () => void) => storage.run(Object.create(storage.getStore() ?? null), work),
    bind: AsyncLocalStorage.bind,
    get: (key: string) => storage.getStore()?.[key],
    set: (key: string, value: unknown) => Reflect.set(storage.getStore() ?? {}, key, value),
  });
}

describe.each(waysToFail(trunkline))('%s on Sequelize', (_name, fail) => {
  /** Fails the transaction when the branch calls `pause`, which resolves after the rollback. */
  async function expectRefusal(
    branch: (transaction: Transaction, pause: () => Promise<unknown>) => Promise<unknown>,
  ) {
    const [paused, resume] = [gate(), gate()];
    let running: Promise<unknown> | undefined;
    await fail(async (transaction: Transaction) => {
      running = branch(transaction, () => {
        paused.open();
        return resume.opened;
      });
      await paused.opened;
      throw new Error('Out of stock');
    });
    statements.length = 0;
    resume.open();
    await expect(running).rejects.toThrow();
    expect(statements.filter((text) => text.includes('SAVEPOINT'))).toEqual([]);
    expect(await items.count()).toBe(0);
  }

  it('stores nothing of a nested transaction that outlives the rollback', () =>
    expectRefusal((transaction, pause) =>
      sequelize.transaction({ transaction }, (nested) =>
        sequelize.transaction({ transaction: nested }, async (innermost) => {
          await pause();
          await items.create({ number: 1 }, { transaction: innermost });
        }),
      ),
    ));

  it('stores nothing of a findOrCreate that is under way', async () => {
    await expectRefusal(async (transaction, pause) => {
      items.afterFind('pause', async () => void (await pause()));
      await items
        .findOrCreate({ where: { number: 1 }, transaction })
        .finally(() => items.removeHook('afterFind', 'pause'));
    });
  });

  it('keeps a later nested transaction away from the released connection', () =>
    expectRefusal(async (transaction, pause) => {
      await pause();
      await items.findOrCreate({ where: { number: 1 }, transaction });
    }));
});

it('lets a timer write under CLS after the transaction that started it has failed', async () => {
  useCls();
  const resume = gate();
  let later: Promise<unknown> | undefined;
  const failed = trunkline.transaction(async () => {
    later = resume.opened.then(() => items.create({ number: 1 }));
    throw new Error('Out of stock');
  });
  await expect(failed).rejects.toThrow('Out of stock');
  resume.open();
  await later;
  expect(await items.count()).toBe(1);
});
