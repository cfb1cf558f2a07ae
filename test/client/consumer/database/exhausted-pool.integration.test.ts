import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import { it } from 'vitest';
import {
  Consumer,
  type DatabaseLike,
  DatabaseSource,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate } from '../../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, openQueue, send } = useConsumedQueues();

/** Starts transactional handlers on a pool of which the application keeps one connection. */
async function consumeBesideListener(
  adapt: (pool: Pool) => DatabaseLike,
  handle: (pool: Pool) => Promise<unknown>,
) {
  const queueName = await openQueue();
  await send(queueName, numbered(4));
  const pool = new Pool({ connectionString: database.url, max: 3 });
  const listener = await pool.connect();
  const consumer = new Consumer({
    source: new DatabaseSource(new Trunkline(adapt(pool)), queueName, { poolSize: 3 }),
    heartbeatIntervalMs: 500,
    requestTimeoutMs: 60_000,
    transactionalHandler: () => handle(pool),
  });
  const errors: string[] = [];
  consumer.on('error', (error, { during }) => errors.push(`${during}: ${error}`)).start();
  return {
    consumer,
    errors,
    async end() {
      listener.release();
      await consumer.stop();
      await pool.end();
    },
  };
}

it.concurrent.for([
  { name: 'pg', adapt: (pool: Pool) => pool },
  { name: 'Kysely', adapt: (pool: Pool) => new Kysely({ dialect: new PostgresDialect({ pool }) }) },
])(
  'names the cause when handlers on $name wait for the pool that they fill',
  async ({ adapt }, { expect }) => {
    const bothStarted = gate();
    let started = 0;
    const { consumer, errors, end } = await consumeBesideListener(adapt, async (pool) => {
      started += 1;
      if (started === 2) {
        bothStarted.open();
      }
      await bothStarted.opened;
      await pool.query('select');
    });
    await expect
      .poll(() => errors.join())
      .toContain('transaction: Error: The connection pool is exhausted');
    expect(consumer.isHealthy()).toBe(false);
    await end();
  },
);

it.concurrent('reports nothing when slow handlers merely fill a pg pool', async ({ expect }) => {
  const finish = gate();
  const { consumer, errors, end } = await consumeBesideListener(
    (pool) => pool,
    () => finish.opened,
  );
  await expect.poll(() => consumer.isHealthy()).toBe(true);
  // Outlasts the time after which an exhausted pool is reported.
  await new Promise((resolve) => setTimeout(resolve, 5_500));
  expect([errors, consumer.isHealthy()]).toEqual([[], true]);
  finish.open();
  await end();
});

it.concurrent('names the cause when plain handlers query the pool inside their own transactions', async ({
  expect,
}) => {
  const queueName = await openQueue();
  await send(queueName, numbered(2));
  const pool = new Pool({ connectionString: database.url, max: 2 });
  const trunkline = new Trunkline(pool);
  const [bothBegan, giveUp] = [gate(), gate()];
  let began = 0;
  const consumer = new Consumer({
    source: new DatabaseSource(trunkline, queueName),
    handler: () =>
      trunkline.transaction(async () => {
        began += 1;
        if (began === 2) {
          bothBegan.open();
        }
        await bothBegan.opened;
        await Promise.race([pool.query('select'), giveUp.opened]);
      }),
  });
  const errors: unknown[] = [];
  consumer.on('error', (error) => errors.push(error)).start();
  await expect.poll(() => errors.join(), { timeout: 60_000 }).toContain('pool is exhausted');
  giveUp.open();
  await consumer.stop();
  await pool.end();
});
