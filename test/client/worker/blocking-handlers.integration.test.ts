import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline, Worker } from '../../../src/client/index.ts';
import { migrate } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();

it.each([false, true])(
  'lets the event loop turn between blocking single attempts (after a wait: %s)',
  async (waits) => {
    const now = performance.now.bind(performance);
    let blockedMs = 0;
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + blockedMs);
    onTestFinished(() => clock.mockRestore());
    let isSameTurn = false;
    const startsInSameTurn: boolean[] = [];
    const trunkline = new Trunkline(database.pool);
    const jobs = ['a', 'b', 'c'].map((kind) =>
      trunkline.defineJob<number>(`${kind}-${waits}`, {
        attempts: 1,
        async handler({ value }) {
          if (value === 0) {
            return;
          }
          if (waits) {
            await sleep(3);
          }
          startsInSameTurn.push(isSameTurn);
          isSameTurn = true;
          setImmediate(() => {
            isSameTurn = false;
          });
          blockedMs += 600;
        },
      }),
    );
    await migrate(database.url, { jobs, log() {} });
    await Promise.all(jobs.map((job) => job.sendBatch([0, 1, 2])));
    const worker = new Worker(jobs);
    onTestFinished(() => worker.stop());
    worker.start();
    await expect.poll(() => startsInSameTurn).toHaveLength(6);
    expect(startsInSameTurn).not.toContain(true);
  },
);

it.each([
  { blocksMs: 0, started: 5, queued: 0 },
  { blocksMs: 600, started: 2, queued: 3 },
])(
  'starts $started of five single attempts during a stop if each blocks for $blocksMs ms',
  async ({ blocksMs, started, queued }) => {
    // Only the handlers move the clock, so a busy machine makes no job late.
    let nowMs = performance.now();
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    onTestFinished(() => clock.mockRestore());
    let starts = 0;
    const trunkline = new Trunkline(database.pool);
    const queueName = `stopping-${blocksMs}`;
    const job = trunkline.defineJob<number>(queueName, {
      attempts: 1,
      async handler() {
        starts += 1;
        nowMs += blocksMs;
        void worker.stop();
      },
    });
    await migrate(database.url, { jobs: [job], log() {} });
    await job.sendBatch([1, 2, 3, 4, 5]);
    const worker: Worker = new Worker([job]);
    await worker.run();
    expect(starts).toBe(started);
    expect(await job.counts()).toMatchObject({ queued, running: 0 });
    const left = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
    expect(left.map(({ receiveCount }) => receiveCount)).toEqual(Array(queued).fill(1));
  },
);
