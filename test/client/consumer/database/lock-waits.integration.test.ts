import { expect, it, onTestFinished } from 'vitest';
import { DatabaseSource } from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openQueue, send } = useConsumedQueues();

async function blockedReceives(): Promise<number | null> {
  const { rowCount } = await database.pool.query(
    `select from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock' and query like '%receive_message%'`,
  );
  return rowCount;
}

async function consumeLockedQueue() {
  const queueName = await openQueue();
  await send(queueName, ['message']);
  const blocker = await database.pool.connect();
  onTestFinished(() => blocker.release(true));
  await blocker.query('begin; lock table trunkline.messages');
  const receiveCounts: number[] = [];
  const running = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    requestTimeoutMs: 200,
    maintenance: false,
    handler: async ({ receiveCount }) => receiveCounts.push(receiveCount),
  });
  await expect.poll(blockedReceives).toBe(1);
  return { ...running, queueName, receiveCounts, unlock: () => blocker.query('commit') };
}

it('reports a receive that waits for a lock, and handles its message on the first attempt', async () => {
  const { errors, receiveCounts, unlock } = await consumeLockedQueue();
  await expect.poll(() => errors.map(String).join()).toContain('waiting for a lock');
  await unlock();
  await expect.poll(() => receiveCounts).toEqual([1]);
});

it('leaves no blocked receive behind when it stops', async () => {
  const { consumer, queueName, unlock } = await consumeLockedQueue();
  await consumer.stop();
  await expect.poll(blockedReceives).toBe(0);
  await unlock();
  expect(await trunkline.receiveMessages({ queueName })).toMatchObject([{ receiveCount: 1 }]);
});
