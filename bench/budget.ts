import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { Trunkline, Worker } from '../src/client/index.ts';
import { applyQueues } from '../src/setup/migrate.ts';
import type { Benchmark } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { startTrunkline } from './harness/trunkline-server.ts';

const [budgeted, unbudgeted] = ['with a budget', 'without'];
const handlers = 12;
const jobMs = 20;

interface Task {
  title: string;
  kinds: number;
  /** Whether the kinds compete for the budget, instead of each having a `concurrency` that fits into it. */
  isShared: boolean;
}

const tasks: Task[] = [
  { title: '1 kind', kinds: 1, isShared: false },
  { title: '3 kinds', kinds: 3, isShared: false },
  { title: '3 kinds, shared', kinds: 3, isShared: true },
  { title: '12 kinds, shared', kinds: 12, isShared: true },
];

/** A worker's `concurrency` against the same number of handlers without it. */
export const budget: Benchmark = {
  seconds: 2,
  quickSeconds: 0.1,
  async run(run) {
    const connectionString = await run.postgres.createDatabase('budget');
    await startTrunkline(connectionString, run.closeAtEnd);
    const pool = new Pool({ connectionString });
    run.closeAtEnd(() => pool.end());
    const trunkline = new Trunkline(pool);
    const caption = `Jobs/s, of ${jobMs} ms and ${handlers} at a time`;
    const comparison = new Comparison(caption, budgeted, [unbudgeted]);
    let measurements = 0;
    for (const task of tasks) {
      for (const name of Array.from({ length: run.rounds }, () => [budgeted, unbudgeted]).flat()) {
        run.progress(`${task.title}: ${name}`);
        measurements += 1;
        const rate = await measure(trunkline, connectionString, task, {
          prefix: `jobs-${measurements}`,
          hasBudget: name === budgeted,
          seconds: run.seconds,
        });
        comparison.record(task.title, name, rate);
      }
    }
    return { tables: [comparison.table()], comparisons: [comparison] };
  },
};

/** Returns the jobs per second while every kind has a backlog. */
async function measure(
  trunkline: Trunkline<Pool>,
  connectionString: string,
  { kinds, isShared }: Task,
  { prefix, hasBudget, seconds }: { prefix: string; hasBudget: boolean; seconds: number },
): Promise<number> {
  // The first kind to receive takes the whole budget, and must not run out of jobs with that.
  const perKind = Math.max(Math.ceil((seconds * 1000 * handlers) / jobMs / kinds), 2 * handlers);
  const endedAtMs: number[] = [];
  let onDrained = (): void => {};
  const jobs = Array.from({ length: kinds }, (_, kind) => {
    let left = perKind;
    return trunkline.defineJob(`${prefix}-${kind}`, {
      ...(!(hasBudget && isShared) && { concurrency: handlers / kinds }),
      async handler() {
        await sleep(jobMs);
        endedAtMs.push(performance.now());
        left -= 1;
        if (left === 0) {
          onDrained();
        }
      },
    });
  });
  await applyQueues(connectionString, { jobs });
  for (const job of jobs) {
    for (let sent = 0; sent < perKind; sent += 100) {
      await job.sendBatch(Array.from({ length: Math.min(perKind - sent, 100) }, () => ({})));
    }
  }
  const worker = new Worker(jobs, { concurrency: hasBudget ? handlers : undefined });
  try {
    await new Promise<void>((resolve, reject) => {
      onDrained = resolve;
      worker.on('error', reject).start();
    });
    const warmUp = Math.floor(endedAtMs.length / 10);
    const durationMs = performance.now() - (endedAtMs[warmUp] as number);
    return (1000 * (endedAtMs.length - warmUp - 1)) / durationMs;
  } finally {
    await worker.stop();
  }
}
