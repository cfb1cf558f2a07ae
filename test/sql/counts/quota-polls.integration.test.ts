import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { defaults } from '../../../src/sqs/defaults.ts';
import { startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { createQueue, deleteMessages, receiveOne, send } from '../../support/standard-calls.ts';
import { holdMany, quota } from './full-queue.ts';

const database = useDatabase();
const { pool } = database;
const server = useServer(database, {
  inFlightLimits: { ...defaults.inFlightLimits, standard: quota },
});

async function poll(name: string, WaitTimeSeconds: number) {
  const response = await fetch(server.url, {
    method: 'POST',
    headers: {
      'content-type': 'application/x-amz-json-1.0',
      'x-amz-target': 'AmazonSQS.ReceiveMessage',
    },
    body: JSON.stringify({ QueueUrl: `${server.url}/000000000000/${name}`, WaitTimeSeconds }),
  });
  return await response.json();
}

const waiters = {
  async poll(name: string): Promise<void> {
    expect(await poll(name, 20)).toMatchObject({ Messages: [{ Body: 'waiting' }] });
  },
  async consumer(name: string): Promise<void> {
    const source = new DatabaseSource(new Trunkline(pool), name);
    const { errors, saw } = startConsumer({ source, waitTimeSeconds: 20, handler: async () => {} });
    await saw('handled waiting');
    expect(errors).toEqual([]);
  },
};

it.each(Object.entries(waiters))(
  'serves a waiting %s once a sample shows the room of a delete',
  async (name, wait) => {
    const queueId = await createQueue(pool, {}, name);
    await send(pool, queueId, ['held']);
    const { receiptHandle } = await receiveOne(pool, queueId, { visibilityTimeoutSeconds: 3_600 });
    await holdMany(pool, queueId, quota - 1, new Date());
    await send(pool, queueId, ['waiting']);
    const sampled =
      'select (progress).in_flight_sample::integer from trunkline._latest_progress($1)';
    await expect
      .poll(async () => (await pool.query(sampled, [queueId])).rows, { timeout: 40_000 })
      .toEqual([{ in_flight_sample: quota }]);
    expect(await poll(name, 0)).toMatchObject({ __type: 'com.amazonaws.sqs#OverLimit' });

    const served = wait(name);
    expect(await Promise.race([served, sleep(500, 'still waiting')])).toBe('still waiting');
    await deleteMessages(pool, queueId, [receiptHandle]);
    await served;
  },
);
