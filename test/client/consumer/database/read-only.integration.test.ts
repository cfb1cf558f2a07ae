import { setTimeout as sleep } from 'node:timers/promises';
import createKnex from 'knex';
import { Client, Pool } from 'pg';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type DatabaseLike,
  DatabaseSource,
  fromKnex,
  fromPostgresJs,
  fromPrisma,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useConsumedQueues } from '../consumed-queues.ts';
import { drivers, itResumesAfter, periodBySetting } from './read-only-periods.ts';

const { database, trunkline, openQueue, openWithAttempts, send } = useConsumedQueues();
const period = periodBySetting(database);
const readOnly = { code: '25006' };
const write = 'create temporary table written () on commit drop';

afterEach(period.end);

describe('A consumer whose database is read-only for a while', () => {
  itResumesAfter(period);

  it('uses no attempt for a handler that is the first to fail', async () => {
    const queueName = await openWithAttempts(1);
    await send(queueName, ['order']);
    const knex = createKnex({ client: 'pg', connection: database.url, pool: { min: 1, max: 1 } });
    onTestFinished(() => knex.destroy());
    const [started, resume] = [gate(), gate()];
    const { history, errors } = startConsumer({
      source: new DatabaseSource(new Trunkline(fromKnex(knex)), queueName),
      concurrency: 1,
      maintenance: false,
      async handler() {
        started.open();
        await resume.opened;
        await knex.raw(write);
      },
    });
    await started.opened;
    await period.begin();
    await knex.raw('set default_transaction_read_only = on');
    resume.open();
    await expect.poll(() => errors[0]).toMatchObject(readOnly);
    await period.end();
    await expect.poll(() => history).toEqual(['released order', 'handled order', 'deleted order']);
  });

  it('fails its pings, and replaces its session at most once a second', async () => {
    await period.begin();
    const connection = drivers.Knex(database.url);
    const source = new DatabaseSource(new Trunkline(connection), await openQueue());
    const startedAtMs = performance.now();
    const sessions = new Set<unknown>();
    for (let count = 0; count < 30; count += 1) {
      await expect(source.ping()).rejects.toMatchObject(readOnly);
      sessions.add((await connection.query('select pg_backend_pid() as id', [])).rows[0]?.['id']);
    }
    expect(sessions.size).toBeLessThanOrEqual(1 + (performance.now() - startedAtMs) / 1000);
  });

  it('closes the read-only sessions behind a writable one, and keeps that', async () => {
    const pool = new Pool({ connectionString: database.url, idleTimeoutMillis: 0 });
    onTestFinished(() => pool.end());
    const clients = await Promise.all([1, 2, 3, 4].map(() => pool.connect()));
    const ended = new Set<number>();
    for (const [index, client] of clients.entries()) {
      await client.query(`set default_transaction_read_only = ${index !== 2}`);
      client.once('end', () => ended.add(index)).release();
    }
    // A sweep ends at a slow session, or at one younger than itself. So these are older, and each visit takes 5 ms.
    await sleep(50);
    vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    pool.on('acquire', () => vi.advanceTimersByTime(5));
    await new DatabaseSource(new Trunkline(pool), 'any').ping().finally(() => vi.useRealTimers());
    await expect.poll(() => ended).toEqual(new Set([0, 1, 3]));
  });

  it.for(['Knex', 'Kysely', 'postgres.js', 'Prisma'] as const)(
    'leaves a transaction of %s open',
    async (name) => {
      await period.begin();
      const adapt = {
        Knex: fromKnex,
        Kysely: Object,
        'postgres.js': fromPostgresJs,
        Prisma: fromPrisma,
      }[name];
      await new Trunkline<DatabaseLike>(drivers[name](database.url)).transaction(
        async (transaction, executor) => {
          const inside = new Trunkline((adapt as (given: unknown) => DatabaseLike)(transaction));
          await expect(new DatabaseSource(inside, 'any').ping()).rejects.toMatchObject(readOnly);
          await executor.query('savepoint is_still_open', []);
        },
      );
    },
  );

  it('leaves a single client open', async () => {
    await period.begin();
    const client = new Client(database.url);
    await client.connect();
    onTestFinished(() => client.end());
    await expect(new DatabaseSource(new Trunkline(client), 'any').ping()).rejects.toMatchObject(
      readOnly,
    );
    await client.query('select');
  });
});

it('uses an attempt if only the handler cannot write', async () => {
  const queueName = await openWithAttempts(1);
  await send(queueName, ['order']);
  await startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    transactionalHandler: (_message, client) => client.query(`set transaction read only; ${write}`),
  }).saw('deadLettered order');
});
