import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { expect, it, onTestFinished } from 'vitest';
import { DatabaseSource, fromDrizzle, Trunkline } from '../../src/client/index.ts';
import { gate, startConsumer } from '../support/consuming.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';
import { createTestPool } from '../support/test-pool.ts';
import { useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, counts } = useConsumedQueues();
const proxy = useDatabaseProxy(database);

/** Runs a long job through an outage that outlasts its visibility timeout, until it has started again. */
async function interrupt({ attempts = 3, isFifo = false, isOrm = false, crash = '' }) {
  const pool = createTestPool({ connectionString: proxy.url });
  pool.on('error', () => {});
  onTestFinished(() => pool.end());
  const client = new Trunkline(isOrm ? fromDrizzle(drizzle(pool), sql) : pool);
  const started: string[] = [];
  const finish = gate();
  function consume(queueName: string) {
    const source = new DatabaseSource(client, queueName);
    startConsumer({
      source,
      maintenance: false,
      visibilityTimeout: 3,
      handler: ({ body }, { signal }) =>
        new Promise((resolve, reject) => {
          started.push(body);
          signal.addEventListener('abort', () => reject(signal.reason));
          void finish.opened.then(resolve);
        }),
    });
    onTestFinished(() => finish.open());
  }
  const queueName = await openWithAttempts(attempts, isFifo ? { FifoQueue: true } : {});
  await send(queueName, ['export'], isFifo ? 'acme' : undefined);
  const abandon = () => trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  await (crash === 'before' && abandon());
  consume(queueName);
  await expect.poll(() => started).toEqual(['export']);
  proxy.refuse(true);
  await expect.poll(() => counts(queueName)).toEqual({ visible: 1, inFlight: 0 });
  await (crash === 'during' && abandon());
  proxy.refuse(false);
  await expect.poll(() => started).toEqual(['export', 'export']);

  const single = await openWithAttempts(1);
  await send(single, ['charge']);
  return { started, consume, single };
}

it.each([{}, { attempts: 2 }, { isFifo: true, isOrm: true }])(
  'starts a last attempt beside a message that an outage has interrupted, with %o',
  async (options) => {
    const { started, consume, single } = await interrupt(options);
    consume(single);
    await expect.poll(() => started).toContain('charge');
  },
);

it.each(['before', 'during'])(
  'still isolates a message that was also in a crash %s the outage',
  async (crash) => {
    const { consume, single } = await interrupt({ attempts: 5, crash });
    consume(single);
    await sleep(1_000);
    expect(await counts(single)).toEqual({ visible: 1, inFlight: 0 });
  },
);
