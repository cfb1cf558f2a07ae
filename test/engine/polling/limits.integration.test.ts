import { describe, expect, it, onTestFinished } from 'vitest';
import { QueueMetrics } from '../../../src/admin/metrics/queue-metrics.ts';
import { Trunkline } from '../../../src/client/index.ts';
import type { Message } from '../../../src/client/requests/message.ts';
import { pollUntilFound } from '../../../src/client/watcher/long-poll.ts';
import { useWaitingPolls } from '../../support/server-events.ts';
import { useCluster } from '../routing/cluster.ts';

const cluster = useCluster();
const polls = useWaitingPolls();
const { pool } = cluster.stores.a;
const trunkline = new Trunkline(pool);

async function createQueue(queueName: string, maxInFlight: number | null, maxPerSecond?: number) {
  await cluster.create(queueName, 'a', { VisibilityTimeout: '600' });
  await trunkline.setQueueLimits({ queueName, maxInFlight, maxPerSecond });
  await cluster.send('a', queueName, ['one', 'two', 'three']);
}

describe('A long poll over HTTP', () => {
  const poll = async (QueueUrl: string) =>
    (await cluster.ok('ReceiveMessage', { QueueUrl, WaitTimeSeconds: 20, MaxNumberOfMessages: 10 }))
      .Messages;

  it.each(['maxInFlight', 'maxInFlightPerGroup'])(
    'waits for a slot of %s that the library holds',
    async (limit) => {
      const queueName = `slots-${limit}`;
      await createQueue(queueName, null);
      await trunkline.setQueueLimits({ queueName, [limit]: 1 });
      const [{ receiptHandle = '' } = {}] = await trunkline.receiveMessages({ queueName });
      expect((await cluster.ok('ReceiveMessage', { QueueUrl: queueName })).Messages ?? []).toEqual(
        [],
      );
      const [messages] = await Promise.all([
        poll(queueName),
        polls
          .untilWaiting(queueName)
          .then(() => trunkline.deleteMessage({ queueName, receiptHandle })),
      ]);
      expect(messages).toHaveLength(1);
    },
  );

  it('waits for a token without polling', async () => {
    await createQueue('tokens', null, 1);
    expect(await poll('tokens')).toHaveLength(1);
    expect(await poll('tokens')).toHaveLength(1);
    expect(polls.timeoutsMs('tokens').length).toBeLessThanOrEqual(5);
  });
});

it('tells a late heartbeat over HTTP that its receipt handle has expired', async () => {
  const queueName = 'late';
  await createQueue(queueName, 1);
  const [message] = await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  await expect(
    cluster.ok('ChangeMessageVisibility', {
      QueueUrl: queueName,
      ReceiptHandle: message?.receiptHandle,
      VisibilityTimeout: 30,
    }),
  ).rejects.toThrow('The receipt handle has expired.');
});

it('tells a long poll of the library how long the rate allows nothing', async () => {
  const queueName = 'library';
  await createQueue(queueName, null, 0.001);
  await trunkline.receiveMessages({ queueName });
  const client = await pool.connect();
  onTestFinished(() => client.release());
  const waitsMs: number[] = [];
  const observed = new Trunkline({
    async query(text: string, values: unknown[]) {
      const result = await client.query(text, values);
      waitsMs.push(...result.rows.map((row) => JSON.parse(row.report ?? '{}').limitedForMs));
      return result;
    },
  });
  expect(await observed.receiveMessages({ queueName, waitTimeSeconds: 0.05 })).toEqual([]);
  expect(waitsMs.some((ms) => ms > 100_000)).toBe(true);
});

it('makes a long poll of the library pause for that long', async () => {
  const receivesAtMs: number[] = [];
  await pollUntilFound(
    async () =>
      receivesAtMs.push(performance.now()) > 1
        ? { messages: [{ receiveCount: 2 } as Message] }
        : { messages: [], report: { limitedForMs: 200 } },
    {
      queueName: '',
      waiters: undefined,
      waitTimeSeconds: 600,
      maximumPauseMs: 500,
      signal: undefined,
    },
  );
  expect((receivesAtMs[1] ?? 0) - (receivesAtMs[0] ?? 0)).toBeGreaterThan(100);
});

it('reports limits, adds no attribute, and keeps them through a move', async () => {
  const queueName = 'moving';
  await createQueue(queueName, null);
  const attributes = await trunkline.getQueueAttributes({ queueName });
  await trunkline.setQueueLimits({ queueName, maxInFlight: 2 });
  await trunkline.setQueueLimits({ queueName, maxPerSecond: 100 / 3 });
  expect(await trunkline.getQueueAttributes({ queueName })).toEqual(attributes);
  const backlog = () =>
    cluster.everywhere(`select max_in_flight, max_per_second, limited_by from trunkline.queue_backlog
      where queue_name = '${queueName}' and max_in_flight is not null`);
  const limits = { max_in_flight: 2, max_per_second: 100 / 3 };
  expect(await backlog()).toEqual([{ ...limits, limited_by: null }]);

  const held = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  expect(await backlog()).toEqual([{ ...limits, limited_by: 'max_in_flight' }]);
  const metrics = await new QueueMetrics(cluster.databases.main.statements, 10).collect();
  const valuesOf = (metric: string) =>
    metrics
      .find(({ name }) => name === metric)
      ?.values.filter(({ labels }) => labels.queue === queueName)
      .map(({ labels, value }) => [labels.limit, value]);
  expect(valuesOf('trunkline_queue_limit')).toEqual(Object.entries(limits));
  expect(valuesOf('trunkline_queue_limited')).toEqual([
    ['max_in_flight', 1],
    ['max_per_second', 0],
  ]);

  for (const { receiptHandle } of held) {
    await trunkline.releaseMessage({ queueName, receiptHandle });
  }
  await cluster.move(queueName, 'b');
  await cluster.settle();
  expect(await backlog()).toEqual([{ ...limits, limited_by: null }]);
  const moved = new Trunkline(cluster.stores.b.pool);
  expect(await moved.receiveMessages({ queueName, maxNumberOfMessages: 10 })).toHaveLength(2);
});

it('reports the limit per group, and keeps it and priorities through a move', async () => {
  const queueName = 'tenants';
  await cluster.create(queueName, 'a');
  await cluster.send('a', queueName, ['one', 'two']);
  await trunkline.sendMessage({
    queueName,
    messageBody: 'urgent',
    messageGroupId: 'g',
    priority: 2,
  });
  await trunkline.setQueueLimits({ queueName, maxInFlightPerGroup: 1 });
  const [{ receiptHandle = '' } = {}] = await trunkline.receiveMessages({ queueName });
  const metrics = await new QueueMetrics(cluster.databases.main.statements, 10).collect();
  for (const metric of ['trunkline_queue_limit', 'trunkline_queue_limited']) {
    expect(metrics.find(({ name }) => name === metric)?.values).toMatchObject([
      { labels: { queue: queueName, limit: 'max_in_flight_per_group' }, value: 1 },
    ]);
  }

  await trunkline.releaseMessage({ queueName, receiptHandle });
  await cluster.move(queueName, 'b');
  await cluster.settle();
  const moved = new Trunkline(cluster.stores.b.pool);
  expect(await moved.receiveMessages({ queueName, maxNumberOfMessages: 10 })).toMatchObject([
    { body: 'urgent' },
  ]);
});
