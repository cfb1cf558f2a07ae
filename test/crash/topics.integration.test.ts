import { setTimeout as sleep } from 'node:timers/promises';
import { SNS } from '@aws-sdk/client-sns';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import {
  createTopic,
  fifoQueue,
  fifoTopic,
  publish,
  raw,
  subscribeNewQueue,
  topicArn,
} from '../sql/topics/topic-calls.ts';
import { testKey } from '../support/clients.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { runLength } from '../support/run-length.ts';
import { call, receive } from '../support/sql-api-calls.ts';
import { StoppablePostgres } from '../support/stoppable-postgres.ts';

const compiled = useCompiledServer();
const evenOnly = { ...raw, FilterPolicyScope: 'MessageBody', FilterPolicy: { isEven: [true] } };

async function publishOverHttp(endpoint: string, topic: string, Message: string): Promise<void> {
  const sns = new SNS({ endpoint, region: 'us-east-1', credentials: testKey, maxAttempts: 1 });
  await sns
    .publish({ TopicArn: topicArn(topic), Message, MessageGroupId: 'g' })
    .finally(() => sns.destroy());
}

async function drain(pool: Pool, queue_name: string): Promise<string[]> {
  const messages = await receive(pool, queue_name, {
    max_number_of_messages: 1_000,
    visibility_timeout: 600,
  });
  if (messages.length === 0) {
    return [];
  }
  const receipt_handles = messages.map((message) => message.receipt_handle);
  await call(pool, 'delete_message_batch', { queue_name, receipt_handles });
  return [...messages.map(({ body }) => body), ...(await drain(pool, queue_name))];
}

it('has every acknowledged publish in every matching queue after kills, in order for FIFO', {
  timeout: 240_000,
}, async () => {
  const postgres = new StoppablePostgres('main');
  onTestFinished(() => postgres.remove());
  await postgres.start();
  const environment = { DATABASE_URL: postgres.url };
  let server = await startServerProcess(compiled, environment);
  const pool = new Pool({ connectionString: postgres.url }).on('error', () => {});
  onTestFinished(() => pool.end());

  const topics = await Promise.all(
    [false, true].map(async (isFifo) => {
      const topic = await createTopic(pool, isFifo ? fifoTopic : {});
      const queues = await Promise.all(
        [raw, {}, evenOnly].map((form) =>
          subscribeNewQueue(pool, topic, form, isFifo ? fifoQueue : {}),
        ),
      );
      return { isFifo, topic, queues };
    }),
  );
  const publishers = topics.flatMap(({ topic }) =>
    ['sql', 'http 1', 'http 2'].map((name) => ({ topic, name, acknowledged: [] as string[] })),
  );

  // Each publisher retries a message until it is acknowledged. All of them share one group.
  let isRunning = true;
  let retries = 0;
  const running = publishers.map(async ({ topic, name, acknowledged }) => {
    while (isRunning) {
      const number = acknowledged.length;
      const body = JSON.stringify({ name, number, isEven: number % 2 === 0 });
      try {
        await (name === 'sql'
          ? publish(pool, topic, body, { message_group_id: 'g' })
          : publishOverHttp(server.url, topic, body));
        acknowledged.push(body);
        await sleep(5);
      } catch {
        retries += 1;
        // A restart takes seconds, and quick retries would only slow it down.
        await sleep(200);
      }
    }
  });
  async function progress(): Promise<void> {
    for (const { acknowledged } of publishers) {
      await expect
        .poll(() => acknowledged.length, { timeout: 60_000 })
        .toBeGreaterThan(acknowledged.length + 3);
    }
  }
  try {
    for (let round = 1; round <= runLength({ quick: 1, full: 2 }); round += 1) {
      await progress();
      await server.kill('SIGKILL');
      server = await startServerProcess(compiled, environment);
      await progress();
      await postgres.kill();
    }
    await progress();
  } finally {
    isRunning = false;
    await Promise.all(running);
  }
  expect(retries).toBeGreaterThan(0);

  for (const { isFifo, topic, queues } of topics) {
    const [all = [], wrapped = [], even = []] = await Promise.all(
      queues.map((queue) => drain(pool, queue)),
    );
    const inOrder = (bodies: string[]) => (isFifo ? bodies : bodies.toSorted());
    expect(inOrder(wrapped.map((body) => JSON.parse(body).Message))).toEqual(inOrder(all));
    expect(inOrder(even)).toEqual(inOrder(all.filter((body) => JSON.parse(body).isEven)));
    for (const { acknowledged } of publishers.filter((publisher) => publisher.topic === topic)) {
      const own = all.filter((body) => acknowledged.includes(body));
      // Only a FIFO topic recognizes the retry of a publish whose response was lost.
      expect(inOrder(isFifo ? own : [...new Set(own)])).toEqual(inOrder(acknowledged));
    }
  }
});
