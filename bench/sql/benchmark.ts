import type { Client } from 'pg';
import type { Benchmark, Report, Run } from '../harness/benchmark.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { Peers } from '../harness/peers.ts';
import { pinToOneCore } from '../harness/pinning.ts';
import { openClient } from '../harness/postgres.ts';
import { median } from '../harness/statistics.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';
import { installPgmq, pgmqMissingNote } from './pgmq.ts';
import { rawStatements } from './raw-statements.ts';
import type { SqlQueue } from './sql-queue.ts';
import { trunklineFunctions } from './trunkline.ts';
import { bodyOnly, largeEvents, smallEvents, typicalEvents, type Workload } from './workloads.ts';

const cases: [workload: Workload, batchSize: number][] = [
  [bodyOnly, 1],
  [bodyOnly, 100],
  [smallEvents, 1],
  [smallEvents, 100],
  [typicalEvents, 1],
  [typicalEvents, 10],
  [typicalEvents, 100],
  [largeEvents, 10],
];

/** The SQL API against what PostgreSQL could do at most, and against another queue in SQL. */
export const sql: Benchmark = {
  seconds: 0.4,
  quickSeconds: 0.03,
  cells: ['durable', 'pinned'],
  async run(run) {
    const reports: Report[] = [];
    for (const mode of run.only ?? ['durable', 'pinned']) {
      reports.push(await compare(run, mode));
    }
    return {
      tables: reports.flatMap(({ tables }) => tables),
      comparisons: reports.flatMap(({ comparisons = [] }) => comparisons),
      notes: [
        ...reports.flatMap(({ notes = [] }) => notes),
        ...(run.pgmq === undefined ? [pgmqMissingNote] : []),
      ],
    };
  },
};

/** The mode `pinned` compares CPU time: client and backend share a core, and commits do not wait for the disk. */
async function compare(run: Run, mode: string): Promise<Report> {
  const databaseUrl = await run.postgres.createDatabase(`sql_${mode}`);
  // Does the maintenance, as in every installation.
  await startTrunkline(databaseUrl, run.closeAtEnd);
  const client = await openClient(databaseUrl, run.closeAtEnd);
  const queues: SqlQueue[] = [trunklineFunctions, rawStatements];
  const peers = new Peers(queues.map(({ name }) => name));
  const { pgmq } = run;
  if (pgmq !== undefined) {
    await peers.attempt('pgmq', async () => queues.push(await installPgmq(client, pgmq)));
  }
  const [ours = '', ...others] = queues.map(({ name }) => name);
  const batches = new Comparison(`Messages/s by SQL statements, ${mode}`, ours, others);
  const singles = new Comparison(
    `Messages/s by the function for one, ${mode}`,
    ours,
    others.slice(1),
  );

  const unpin = mode === 'pinned' ? await pinToOneCore(client) : () => {};
  if (unpin === undefined) {
    return { tables: [], notes: ['The pinned mode needs taskset and a local PostgreSQL.'] };
  }
  try {
    if (mode === 'pinned') {
      await client.query('set synchronous_commit = off');
    }
    for (let round = 1; round <= run.rounds; round += 1) {
      for (const [workload, size] of cases) {
        // The raw statements store no attributes.
        for (const queue of queues.filter(
          (one) => one !== rawStatements || workload === bodyOnly,
        )) {
          const what = `${workload.name}, batch of ${size}`;
          run.progress(`Round ${round} of ${run.rounds}, ${mode}: ${queue.name}, ${what}`);
          await peers.attempt(queue.name, async () => {
            const figures = await measure(queue, client, size, workload, run.seconds);
            batches.record(`Send ${what}`, queue.name, figures.sent);
            batches.record(`Receive + delete ${what}`, queue.name, figures.drained);
            const { sendOne } = queue;
            if (size === 1 && sendOne !== undefined) {
              const step = () => sendOne(client, workload).then(() => 1);
              const sent = await runLoad({ connections: [client], seconds: run.seconds, step });
              singles.record(`Send ${workload.name}`, queue.name, sent.messagesPerSecond);
            }
          });
        }
      }
    }
  } finally {
    unpin();
  }
  const comparisons = [batches, singles];
  for (const comparison of comparisons) {
    comparison.leaveOut(peers.failed);
  }
  return {
    tables: comparisons.map((comparison) => comparison.table()),
    comparisons,
    notes: [...peers.notes, ...summarize(batches, mode)],
  };
}

function summarize(comparison: Comparison, mode: string): string[] {
  const ratios = Object.values(comparison.rounds()).flatMap(({ Trunkline, pgmq }) =>
    Trunkline && pgmq ? [median(Trunkline) / median(pgmq)] : [],
  );
  if (ratios.length === 0) {
    return [];
  }
  const mean = ratios.reduce((product, ratio) => product * ratio) ** (1 / ratios.length);
  return [
    `Of the ${ratios.length} ${mode} ratios to pgmq, the lowest is ${Math.min(...ratios).toFixed(2)} and the geometric mean is ${mean.toFixed(2)}.`,
  ];
}

async function measure(
  queue: SqlQueue,
  client: Client,
  size: number,
  workload: Workload,
  seconds: number,
): Promise<{ sent: number; drained: number }> {
  const load = { connections: [client], seconds };
  await queue.empty(client);
  const sent = await runLoad({ ...load, step: () => queue.send(client, size, workload) });
  const drained = await runLoad({
    ...load,
    maxMessages: sent.messages,
    step: () => queue.drain(client, size),
  });
  await queue.empty(client);
  return { sent: sent.messagesPerSecond, drained: drained.messagesPerSecond };
}
