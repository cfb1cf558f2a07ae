import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, fromDrizzle, Trunkline } from '../../src/client/index.ts';
import { gate, startConsumer } from '../support/consuming.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';
import { createTestPool } from '../support/test-pool.ts';
import { useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, counts } = useConsumedQueues();
const proxy = useDatabaseProxy(database);

/** Runs a long job through an outage that outlasts its visibility timeout, until it has started again. */
async function interrupt({ attempts = 3, isFifo = false, isOrm = false }) {
  const pool = createTestPool({ connectionString: proxy.url });
  pool.on('error', () => {});
  onTestFinished(() => pool.end());
  const client = new Trunkline(isOrm ? fromDrizzle(drizzle(pool), sql) : pool);
  const started: string[] = [];
  const finish = gate();
  function consume(queueName: string) {
    const source = new DatabaseSource(client, queueName);
    const receive = vi.spyOn(source, 'receive');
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
    return receive;
  }
  const queueName = await openWithAttempts(attempts, isFifo ? { FifoQueue: true } : {});
  await send(queueName, ['export'], isFifo ? 'acme' : undefined);
  consume(queueName);
  await expect.poll(() => started).toEqual(['export']);
  proxy.refuse(true);
  await expect.poll(() => counts(queueName)).toEqual({ visible: 1, inFlight: 0 });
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

it('still isolates a message from a crash before the outage', async () => {
  const queueName = await openWithAttempts(3);
  await send(queueName, ['suspect']);
  await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  await sleep(1_000);
  const { started, consume, single } = await interrupt({});
  consume(queueName);
  await expect.poll(() => started).toContain('suspect');
  const receive = consume(single);
  await expect.poll(() => receive.mock.settledResults[0]).toEqual({ type: 'fulfilled', value: [] });
  expect(await counts(single)).toEqual({ visible: 1, inFlight: 0 });
});

it.each([
  { failed: 0, expected: ['export', 'export', 'charge'] },
  { failed: 1, expected: ['export'] },
])(
  'runs $expected after an idle consumer has hung, if $failed of three attempts had failed',
  async ({ failed, expected }) => {
    const [queueName, single] = [await openWithAttempts(3), await openWithAttempts(1)];
    await send(queueName, ['export', 'export']);
    const request = { queueName, maxNumberOfMessages: 2 };
    if (failed) {
      await trunkline.receiveMessages({ ...request, visibilityTimeout: 0 });
    }
    const held = await trunkline.receiveMessages({ ...request, visibilityTimeout: 600 });
    const [network, finish] = [gate(), gate()];
    const query = vi.fn(async (text: string, values: unknown[]) => {
      await network.opened;
      return await database.pool.query(text, values);
    });
    class Hanging extends Trunkline {
      override receiveMessages(given: Parameters<Trunkline['receiveMessages']>[0]) {
        return super.receiveMessages(given, { query });
      }
    }
    const started: string[] = [];
    function consume(name: string) {
      const source = new DatabaseSource(new Hanging(database.pool), name);
      vi.spyOn(source, 'explainDelay').mockRejectedValue(new Error('timeout expired'));
      startConsumer({
        source,
        maintenance: false,
        requestTimeoutMs: 1_000,
        handler: async ({ body }) => started.push(body) && finish.opened,
      });
      onTestFinished(() => finish.open());
    }
    consume(queueName);
    await expect.poll(() => query).toHaveBeenCalled();
    await sleep(1_500);
    for (const { receiptHandle } of held) {
      await trunkline.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 });
    }
    network.open();
    await expect.poll(() => started).toEqual(expected.slice(0, 2));
    await send(single, ['charge']);
    consume(single);
    await sleep(500);
    await expect.poll(() => started).toEqual(expected);
  },
);
