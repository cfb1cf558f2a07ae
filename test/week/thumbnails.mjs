import { setTimeout as sleep } from 'node:timers/promises';
import createKnex from 'knex';
import { Consumer, DatabaseSource, fromKnex, Trunkline } from 'trunkline';

// A worker on Knex with slow handlers. The picture "huge" kills it. The test copies it into the shop.
const { databaseUrl } = await import(new URL('database.js', import.meta.url));

const knex = createKnex({ client: 'pg', connection: databaseUrl(), log: { warn() {} } });
await knex.raw('create table if not exists thumbnails (name text)');

const consumer = new Consumer({
  source: new DatabaseSource(new Trunkline(fromKnex(knex)), 'pictures'),
  visibilityTimeout: 10,
  stopOnSignals: ['SIGTERM'],
  async transactionalHandler({ body }, transaction) {
    await sleep(3_000);
    if (body === 'huge') {
      process.kill(process.pid, 'SIGKILL');
    }
    await sleep(2_000);
    await transaction('thumbnails').insert({ name: body });
  },
});
// A readiness probe.
setInterval(() => consumer.isHealthy(), 1_000).unref();
await consumer.run();
await knex.destroy();
