import { DataSource, type EntityManager } from 'typeorm';
import { expect, it, onTestFinished } from 'vitest';
import { DatabaseSource, fromTypeOrm, Trunkline } from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabase } from '../../../support/database.ts';

const database = useDatabase();

it.each(['repository', 'nested'])(
  'commits nothing of a TypeORM handler that was abandoned: %s',
  async (queueName) => {
    const dataSource = new DataSource({ type: 'postgres', url: database.url, poolSize: 1 });
    await dataSource.initialize();
    onTestFinished(() => dataSource.destroy());
    const trunkline = new Trunkline(fromTypeOrm(dataSource));
    await dataSource.query(`create table ${queueName} (number integer)`);
    await trunkline.createQueue({ queueName });
    await trunkline.sendMessage({ queueName, messageBody: '1' });

    const insert = `insert into ${queueName} select 1`;
    const ended = gate();
    async function writeUntilRefused(manager: EntityManager): Promise<void> {
      const repository = manager.getRepository('none');
      const isRefused = () =>
        repository.query(`${insert} from pg_sleep(0.005)`).then(
          () => false,
          (error) => error.code === undefined,
        );
      while (!(await isRefused())) {}
    }
    const { saw } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      handlerTimeoutMs: 100,
      backoff: () => 3600,
      async transactionalHandler(_message, manager) {
        await manager.query(insert);
        await (queueName === 'nested'
          ? manager.transaction(() => ended.opened)
          : writeUntilRefused(manager));
      },
    });
    await saw('failed 1');
    // The pool's only connection would commit whatever was left open on it.
    await dataSource.transaction(async () => {});
    ended.open();
    expect((await database.pool.query(`select from ${queueName}`)).rowCount).toBe(0);
  },
);

it("lets a subscriber write after a failed handler's rollback", async () => {
  const dataSource = new DataSource({ type: 'postgres', url: database.url, poolSize: 1 });
  await dataSource.initialize();
  onTestFinished(() => dataSource.destroy());
  const trunkline = new Trunkline(fromTypeOrm(dataSource));
  await dataSource.query('create table rollbacks (number integer)');
  await trunkline.createQueue({ queueName: 'subscriber' });
  await trunkline.sendMessage({ queueName: 'subscriber', messageBody: '1' });
  dataSource.subscribers.push({
    afterTransactionRollback: ({ manager }) => manager.query('insert into rollbacks values (1)'),
  });
  await startConsumer({
    source: new DatabaseSource(trunkline, 'subscriber'),
    backoff: () => 3600,
    transactionalHandler: () => Promise.reject(new Error('The handler failed.')),
  }).saw('failed 1');
  expect((await database.pool.query('select from rollbacks')).rowCount).toBe(1);
});

it("rolls a failed handler back although a subscriber's query is refused first", async () => {
  const dataSource = new DataSource({ type: 'postgres', url: database.url, poolSize: 1 });
  await dataSource.initialize();
  onTestFinished(() => dataSource.destroy());
  const trunkline = new Trunkline(fromTypeOrm(dataSource));
  await dataSource.query('create table failures (number integer)');
  await trunkline.createQueue({ queueName: 'before' });
  await trunkline.sendMessage({ queueName: 'before', messageBody: '1' });
  dataSource.subscribers.push({
    beforeTransactionRollback: ({ manager }) => manager.query('select 1'),
  });
  await startConsumer({
    source: new DatabaseSource(trunkline, 'before'),
    backoff: () => 3600,
    async transactionalHandler(_message, manager) {
      await manager.query('insert into failures values (1)');
      throw new Error('The handler failed.');
    },
  }).saw('failed 1');
  expect(await dataSource.query('select from failures')).toEqual([]);
});

it("ends a transaction that a failed handler's leftover work begins after the rollback", async () => {
  const dataSource = new DataSource({ type: 'postgres', url: database.url, poolSize: 1 });
  await dataSource.initialize();
  onTestFinished(() => dataSource.destroy());
  const trunkline = new Trunkline(fromTypeOrm(dataSource));
  await trunkline.createQueue({ queueName: 'leftover' });
  await trunkline.sendMessage({ queueName: 'leftover', messageBody: '1' });
  const [rolledBack, begun] = [gate(), gate()];
  dataSource.subscribers.push({
    async afterTransactionRollback() {
      rolledBack.open();
      await begun.opened;
    },
  });
  await startConsumer({
    source: new DatabaseSource(trunkline, 'leftover'),
    backoff: () => 3600,
    async transactionalHandler(_message, manager) {
      // A repository's `save` begins a transaction in the same way.
      const { queryRunner } = manager;
      void rolledBack.opened.then(() => queryRunner?.startTransaction()).finally(begun.open);
      throw new Error('The handler failed.');
    },
  }).saw('failed 1');
  await dataSource.query('create table committed ()');
  await expect(database.pool.query('select from committed')).resolves.toBeDefined();
});
