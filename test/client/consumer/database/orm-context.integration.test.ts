import { MikroORM } from '@mikro-orm/postgresql';
import { expect, it, onTestFinished } from 'vitest';
import { DatabaseSource, fromMikroOrm, Trunkline } from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabase } from '../../../support/database.ts';

const database = useDatabase();

/** MikroORM runs every statement in the transaction of the current asynchronous context. */
async function open(queueName: string) {
  const orm = await MikroORM.init({
    clientUrl: database.url,
    discovery: { warnWhenNoEntities: false },
    schemaGenerator: { ignoreSchema: ['trunkline'] },
  });
  onTestFinished(() => orm.close());
  const trunkline = new Trunkline(fromMikroOrm(orm.em));
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: '1' });
  return { orm, source: new DatabaseSource(trunkline, queueName) };
}

it("cancels an abandoned handler's statement from outside its transaction", async () => {
  const { source } = await open('cancel');
  let result: unknown;
  const ended = gate();
  startConsumer({
    source,
    handlerTimeoutMs: 100,
    backoff: () => 3_600,
    async transactionalHandler(_message, manager) {
      result = await manager.execute('select pg_sleep(20)').catch((error) => error);
      ended.open();
    },
  });
  await ended.opened;
  expect(result).toMatchObject({ code: '57014' });
});

it('sends heartbeats from outside the transaction of a handler that is called again', async () => {
  const { orm, source } = await open('heartbeat');
  const contexts: boolean[] = [];
  let beaten = gate();
  const changeVisibility = source.changeVisibility.bind(source);
  source.changeVisibility = (...values) => {
    contexts.push(orm.em.isInTransaction());
    const { open } = beaten;
    return changeVisibility(...values).finally(open);
  };
  let calls = 0;
  const { saw } = startConsumer({
    source,
    heartbeatIntervalMs: 100,
    async transactionalHandler(_message, manager) {
      calls += 1;
      await manager.execute('set transaction isolation level repeatable read');
      beaten = gate();
      await beaten.opened;
    },
  });
  await saw('deleted 1');
  expect(calls).toBe(2);
  expect(contexts).not.toContain(true);
});
