import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  type DatabaseLike,
  fromDrizzle,
  type Job,
  Trunkline,
  Worker,
} from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumer/consumed-queues.ts';

const { database, openQueue, send, untilEmpty } = useConsumedQueues();

const clients = {
  pg: (pool: Pool): DatabaseLike => pool,
  Drizzle: (pool: Pool): DatabaseLike => fromDrizzle(drizzle(pool), sql),
  // Kysely hides the size of its pool, so the worker has to probe it.
  Kysely: (pool: Pool): DatabaseLike => new Kysely({ dialect: new PostgresDialect({ pool }) }),
};

function open(client: keyof typeof clients, max: number) {
  const pool = new Pool({ connectionString: database.url, max });
  onTestFinished(() => pool.end());
  const trunkline = new Trunkline(clients[client](pool));
  const finish = gate();
  const slow = { running: 0, most: 0 };
  const define = async (work: () => Promise<void>) =>
    trunkline.defineJob(await openQueue(), { transactionalHandler: work }) as Job;

  async function defineSlow(): Promise<Job> {
    const job = await define(async () => {
      slow.running += 1;
      slow.most = Math.max(slow.most, slow.running);
      await finish.opened;
      slow.running -= 1;
    });
    await send(job.name, numbered(12));
    return job;
  }

  function start(jobs: Job[]): void {
    const worker = new Worker(jobs, { maintenance: false });
    onTestFinished(() => {
      finish.open();
      return worker.stop();
    });
    worker.start();
  }
  return { slow, finish, defineSlow, defineQuick: () => define(async () => {}), start };
}

describe.each(['pg', 'Drizzle', 'Kysely'] as const)('A Worker on %s', (client) => {
  it.each([
    { max: 3, most: 1 },
    { max: 4, most: 2 },
    { max: 10, most: 7 },
  ])('runs a job beside the backlog of a slow one on a pool of $max', async ({ max, most }) => {
    const { slow, finish, defineSlow, defineQuick, start } = open(client, max);
    const [backlogged, quick] = [await defineSlow(), await defineQuick()];
    start([backlogged, quick]);
    await expect.poll(() => slow.running).toBe(most);
    await send(quick.name, numbered(3));
    await untilEmpty(quick.name);
    finish.open();
    await untilEmpty(backlogged.name);
    expect(slow.most).toBe(most);
  });

  it('runs several jobs on a pool of two', async () => {
    const { finish, defineSlow, start } = open(client, 2);
    const jobs = [await defineSlow(), await defineSlow()];
    finish.open();
    start(jobs);
    await Promise.all(jobs.map(({ name }) => untilEmpty(name)));
  });

  it('gives a lone job every connection but one', async () => {
    const { slow, defineSlow, start } = open(client, 4);
    start([await defineSlow()]);
    await expect.poll(() => slow.running).toBe(3);
  });
});

it('runs a job beside the backlogs of two slow ones', async () => {
  const { slow, defineSlow, defineQuick, start } = open('pg', 10);
  const quick = await defineQuick();
  start([await defineSlow(), await defineSlow(), quick]);
  await expect.poll(() => slow.running).toBeGreaterThanOrEqual(7);
  await send(quick.name, numbered(3));
  await untilEmpty(quick.name);
});
