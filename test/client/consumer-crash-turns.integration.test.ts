import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { sliceMs } from '../../src/client/consumer/turn.ts';
import { DatabaseSource, Trunkline } from '../../src/client/index.ts';
import { gate, startConsumer } from '../support/consuming.ts';
import { createTestPool } from '../support/test-pool.ts';
import { useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, untilEmpty } = useConsumedQueues();

/** Opens a queue whose messages have lost all but their last attempt in crashes. */
async function openAfterCrashes(crashes: number, bodies: string[]): Promise<string> {
  const queueName = await openWithAttempts(crashes + 1);
  await send(queueName, bodies);
  for (let crash = 0; crash < crashes; crash += 1) {
    await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 100, visibilityTimeout: 0 });
  }
  return queueName;
}

/** Starts a slow first attempt on a new pool. The handlers of slow messages run until the gate opens. */
async function startPool() {
  const pool = createTestPool({ connectionString: database.url });
  onTestFinished(() => pool.end());
  const started: string[] = [];
  const finish = gate();
  function consume(queueName: string, kind = 'handler') {
    startConsumer({
      source: new DatabaseSource(new Trunkline(pool), queueName),
      maintenance: false,
      async [kind](given: unknown) {
        const bodies = [given].flat().map((message) => Object(message).body);
        started.push(...bodies);
        await (bodies[0].startsWith('slow') && finish.opened);
      },
    } as never);
    onTestFinished(finish.open);
  }
  const exports = await openWithAttempts(5);
  await send(exports, ['slow export']);
  consume(exports);
  await expect.poll(() => started).toEqual(['slow export']);
  return { started, finish, consume, exports };
}

it('holds up only last attempts after a crash of jobs with two attempts', async () => {
  const { started, finish, consume, exports } = await startPool();
  const videos = await openAfterCrashes(1, ['slow video', 'slow video']);
  consume(videos);
  await expect.poll(() => started).toContain('slow video');
  const queueNames = [exports, videos];
  for (const kind of ['handler', 'transactionalHandler', 'batchHandler']) {
    const queueName = await openAfterCrashes(1, Array(30).fill('interrupted'));
    queueNames.push(queueName);
    consume(queueName, kind);
  }
  await Promise.all(queueNames.map((queueName) => send(queueName, ['new'])));
  await expect.poll(() => started).toEqual(['slow export', 'slow video', ...Array(5).fill('new')]);
  finish.open();
  await Promise.all(queueNames.map(untilEmpty));
  expect(started.filter((body) => body === 'interrupted')).toHaveLength(90);
});

it('runs the last of three attempts alone, however long that takes', async () => {
  const { started, finish, consume } = await startPool();
  const videos = await openAfterCrashes(2, ['video']);
  await send(videos, ['new']);
  consume(videos);
  await sleep(sliceMs + 1_500);
  expect(started).toEqual(['slow export']);
  finish.open();
  await expect.poll(() => started).toEqual(['slow export', 'video', 'new']);
});
