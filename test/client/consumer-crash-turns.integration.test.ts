import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DatabaseSource, Worker } from '../../src/client/index.ts';
import { migrate } from '../../src/setup/migrate.ts';
import { gate, startConsumer } from '../support/consuming.ts';
import { useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, untilEmpty } = useConsumedQueues();

/** Leaves messages on their last attempt, as a crash or a lost response of a receive does. */
async function abandon(queueName: string, count: number, messageBody = 'suspect'): Promise<void> {
  await trunkline.transaction(async (transaction) => {
    const entries = Array.from({ length: count }, () => ({ messageBody }));
    await trunkline.sendMessageBatch({ queueName, entries }, transaction);
    await trunkline.receiveMessages(
      { queueName, maxNumberOfMessages: count, visibilityTimeout: 0 },
      transaction,
    );
  });
}

/** Starts three consumers on one pool. The handler of `export` runs until the gate opens. */
async function startPool(slowQueue: 'exports' | 'charges') {
  const queues = {
    exports: await openWithAttempts(5),
    mails: await openWithAttempts(5),
    charges: await openWithAttempts(2),
  };
  const steps: string[] = [];
  const finish = gate();
  for (const queueName of Object.values(queues)) {
    startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      maintenance: false,
      waitTimeSeconds: 1,
      async handler({ body }) {
        steps.push(`start ${body}`);
        await (body === 'export' ? finish.opened : sleep(20));
        steps.push(`end ${body}`);
      },
    });
  }
  onTestFinished(() => finish.open());
  await send(queues[slowQueue], ['export']);
  await expect.poll(() => steps).toEqual(['start export']);
  return { ...queues, steps, finish };
}

const inTurn = (...bodies: string[]) => bodies.flatMap((body) => [`start ${body}`, `end ${body}`]);

describe('Interrupted last attempts that wait for a slow handler', () => {
  it('hold up only its queue, and then all run before that queue resumes', async () => {
    const { exports, mails, charges, steps, finish } = await startPool('exports');
    await abandon(charges, 3);
    await sleep(4_000);
    await send(exports, ['next export']);
    await send(mails, ['mail']);
    await expect.poll(() => steps).toContain('end mail');
    await sleep(1_000);
    finish.open();
    await untilEmpty(exports);
    expect(steps).toEqual([
      'start export',
      ...inTurn('mail'),
      'end export',
      ...inTurn('suspect', 'suspect', 'suspect', 'next export'),
    ]);
  });

  it('hold up no other queue if that handler is in their own', async () => {
    const { mails, charges, steps, finish } = await startPool('charges');
    await abandon(charges, 1);
    await sleep(4_000);
    await send(mails, ['mail']);
    await expect.poll(() => steps).toContain('end mail');
    finish.open();
    await untilEmpty(charges);
    expect(steps).toEqual(['start export', ...inTurn('mail'), 'end export', ...inTurn('suspect')]);
  });
});

it("lets each job run between interrupted last attempts under a worker's concurrency", async () => {
  const started: string[] = [];
  const define = (name: string, durationMs: number) =>
    trunkline.defineJob(name, {
      attempts: 2,
      async handler() {
        started.push(name);
        await sleep(durationMs);
      },
    });
  const [crop, mail, text] = [define('crop', 2_500), define('mail', 20), define('text', 20)];
  await migrate(database.url, { jobs: [crop, mail, text] });
  await abandon('crop', 3, '{}');
  await Promise.all([mail, text].map((job) => job.sendBatch(Array(500).fill({}))));
  const worker = new Worker([crop, mail, text], { concurrency: 5, maintenance: false });
  worker.start();
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await expect.poll(() => started.filter((name) => name === 'crop')).toHaveLength(3);
  const between = started.slice(started.indexOf('crop'), started.lastIndexOf('crop'));
  expect(new Set(between)).toEqual(new Set(['crop', 'mail', 'text']));
});
