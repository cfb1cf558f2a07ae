import type { Client } from 'pg';
import type { Benchmark } from '../harness/benchmark.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { Peers } from '../harness/peers.ts';
import { openClient } from '../harness/postgres.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';
import { installPgmq } from './pgmq.ts';
import { rawStatements } from './raw-statements.ts';
import type { SqlQueue } from './sql-queue.ts';
import { trunklineFunctions } from './trunkline.ts';
import { bodyOnly, jsonEvents, type Workload } from './workloads.ts';

const small = jsonEvents('0.3 kB', 256);
const medium = jsonEvents('1.4 kB', 1_400);
const cases: [workload: Workload, batchSize: number, connectionCount: number][] = [
  [bodyOnly, 1, 1],
  [bodyOnly, 100, 1],
  [small, 1, 1],
  [small, 100, 1],
  [medium, 1, 1],
  [medium, 10, 1],
  [medium, 100, 1],
  [medium, 10, 2],
  [jsonEvents('32 kB', 32_000), 10, 1],
];

/** The SQL API against what PostgreSQL could do at most, and against another queue in SQL. */
export const sql: Benchmark = {
  seconds: 2,
  quickSeconds: 0.1,
  async run(run) {
    const databaseUrl = await run.postgres.createDatabase('sql');
    // Does the maintenance, as in every installation.
    await startTrunkline(databaseUrl, run.closeAtEnd);
    const clients = [
      await openClient(databaseUrl, run.closeAtEnd),
      await openClient(databaseUrl, run.closeAtEnd),
    ];
    const [first] = clients;
    const queues: SqlQueue[] = [trunklineFunctions, rawStatements];
    const peers = new Peers(queues.map(({ name }) => name));
    const { pgmq } = run;
    if (first !== undefined && pgmq !== undefined) {
      await peers.attempt('pgmq', async () => queues.push(await installPgmq(first, pgmq)));
    }
    const [ours, ...others] = queues.map(({ name }) => name);
    const comparison = new Comparison('Messages/s by SQL statements', ours ?? '', others);

    for (let round = 1; round <= run.rounds; round += 1) {
      for (const [workload, size, connectionCount] of cases) {
        const connections = clients.slice(0, connectionCount);
        // The raw statements store no attributes.
        for (const queue of queues.filter(
          (one) => one !== rawStatements || workload === bodyOnly,
        )) {
          const what = `${workload.name}, in ${size}, ${connections.length} connection${connections.length > 1 ? 's' : ''}`;
          run.progress(`Round ${round} of ${run.rounds}: ${queue.name}, ${what}`);
          await peers.attempt(queue.name, async () => {
            const figures = await measure(queue, connections, size, workload, run.seconds);
            comparison.record(`Send ${what}`, queue.name, figures.sent);
            comparison.record(`Receive + delete ${what}`, queue.name, figures.drained);
          });
        }
      }
    }
    comparison.leaveOut(peers.failed);
    return {
      tables: [comparison.table()],
      comparisons: [comparison],
      notes:
        pgmq === undefined
          ? ['To compare with pgmq, give the path of its SQL file: --pgmq FILE.']
          : peers.notes,
    };
  },
};

async function measure(
  queue: SqlQueue,
  connections: readonly Client[],
  size: number,
  workload: Workload,
  seconds: number,
): Promise<{ sent: number; drained: number }> {
  const [first] = connections;
  if (first !== undefined) {
    await queue.empty(first);
  }
  const sent = await runLoad({
    connections,
    seconds,
    step: (client) => queue.send(client, size, workload),
  });
  const drained = await runLoad({
    connections,
    seconds,
    maxMessages: sent.messages,
    step: (client) => queue.drain(client, size),
  });
  if (first !== undefined) {
    await queue.empty(first);
  }
  return { sent: sent.messagesPerSecond, drained: drained.messagesPerSecond };
}
