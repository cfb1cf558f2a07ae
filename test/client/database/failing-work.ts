import { randomUUID } from 'node:crypto';
import { expect, onTestFinished } from 'vitest';
import { z } from 'zod';
import { type DatabaseLike, DatabaseSource, Trunkline, Worker } from '../../../src/client/index.ts';
import { gate, startConsumer } from '../../support/consuming.ts';
import type { TestDatabase } from '../../support/database.ts';
import { expireVisibility } from '../consumer/crashes/expire-visibility.ts';
import { deployJobs } from '../jobs/deploy-jobs.ts';
import type { Query, TestClient } from './clients.ts';

type Work = (transaction: never) => Promise<unknown>;
type Way = [name: string, fail: (work: Work) => Promise<unknown>];

export const roleHint = /\nHint: .*restore the role before returning/;

/** Starts a transactional handler on a new queue, which has one message with the body `order`. */
export async function handleOrder(trunkline: Trunkline<DatabaseLike>, work: Work) {
  const queueName = randomUUID();
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: 'order' });
  return startConsumer({
    source: new DatabaseSource(trunkline, queueName, { poolSize: 3 }),
    backoff: () => 3_600,
    maintenance: false,
    transactionalHandler: (_message, transaction) => work(transaction as never),
  });
}

/** Returns the ways to run work that rejects with "Out of stock" in a transaction that Trunkline opens. */
export function waysToFail(trunkline: Trunkline<DatabaseLike>): Way[] {
  return [
    [
      'trunkline.transaction',
      (work) =>
        expect(trunkline.transaction((each) => work(each as never))).rejects.toThrow(
          'Out of stock',
        ),
    ],
    [
      'a transactional handler',
      async (work) => (await handleOrder(trunkline, work)).saw('failed order'),
    ],
  ];
}

/** Returns the ways to commit work in a transaction that Trunkline opens. */
export function waysToCommit(trunkline: Trunkline<DatabaseLike>): Way[] {
  return [
    ['trunkline.transaction', (work) => trunkline.transaction((each) => work(each as never))],
    [
      'a transactional handler',
      async (work) => (await handleOrder(trunkline, work)).saw('deleted order'),
    ],
  ];
}

/** Leaves a handler hanging where the work rejects, until the consumer abandons it, as it does after a timeout. */
export async function abandon(trunkline: Trunkline<DatabaseLike>, work: Work): Promise<void> {
  const stuck = gate();
  const { consumer } = await handleOrder(trunkline, (transaction) =>
    work(transaction).catch(() => new Promise(() => stuck.open())),
  );
  await stuck.opened;
  await consumer.stop({ timeoutMs: 0 });
}

/** Runs a job until it has ended. With two attempts, only the last one calls the handler. */
export async function runJob(
  database: TestDatabase,
  client: TestClient,
  handle: (query: Query, transaction: never) => Promise<unknown>,
  { attempts = 2, hasResult = false } = {},
) {
  let runs = 0;
  const options = { attempts, backoff: () => 0, ...(hasResult && { result: z.number() }) };
  const job = new Trunkline(client.database).declareJob(randomUUID(), options).withHandler({
    async transactionalHandler({ receiveCount }, transaction) {
      if (receiveCount < attempts) {
        throw new Error('An earlier failure');
      }
      runs += 1;
      await handle((text) => client.query(transaction, text), transaction as never);
      return 1;
    },
  });
  await deployJobs(database.pool, [job]);
  const id = await job.send(undefined);
  const worker = new Worker([job]).on('error', () => {});
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  // Only an attempt that counts as interrupted waits for its visibility timeout.
  worker.consumers.get(job.name)?.on('failed', (_message, _error, { retryInSeconds }) => {
    if (retryInSeconds > 0) {
      void expireVisibility(database, job.name);
    }
  });
  worker.start();
  const find = () => new Trunkline(database.pool).declareJob(job.name).status(id);
  await expect.poll(async () => (await find()).phase).toMatch(/done|dead_lettered/);
  await worker.stop();
  return { runs, ...(await find()) };
}
