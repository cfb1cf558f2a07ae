import type { Client } from 'pg';
import type { Benchmark } from '../harness/benchmark.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { Peers } from '../harness/peers.ts';
import { openClient } from '../harness/postgres.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';
import { installPgmq, pgmqFifo, pgmqMissingNote } from './pgmq.ts';
import type { SqlQueue } from './sql-queue.ts';
import { trunklineFifo } from './trunkline.ts';

const pgmqReads = ['read_grouped_head', 'read_grouped_rr', 'read_grouped'];
const messagesPerGroup = 100;
const batchSize = 10;

/** Sending, receiving and deleting in a FIFO queue with a backlog, against each of pgmq's grouped reads. */
export const fifo: Benchmark = {
  seconds: 1,
  quickSeconds: 0.1,
  async run(run) {
    const groupCount = run.isQuick ? 10 : 1_000;
    const databaseUrl = await run.postgres.createDatabase('fifo');
    // The server runs the maintenance.
    await startTrunkline(databaseUrl, run.closeAtEnd);
    const client = await openClient(databaseUrl, run.closeAtEnd);
    const ours = trunklineFifo(groupCount);
    const others: SqlQueue[] = [];
    const peers = new Peers([ours.name]);

    run.progress('Filling the queues');
    await fill(ours, client, groupCount);
    const { pgmq } = run;
    if (pgmq !== undefined) {
      await peers.attempt('pgmq', async () => {
        await installPgmq(client, pgmq);
        await fill(pgmqFifo('read_grouped', groupCount), client, groupCount);
        await client.query(`select pgmq.create_fifo_index('bench')`);
        others.push(...pgmqReads.map((read) => pgmqFifo(read, groupCount)));
      });
    }
    await client.query('vacuum analyze');
    // A read that scans the backlog once per group would dominate the run.
    await client.query(`set statement_timeout = '5s'`);

    const comparison = new Comparison(
      `Messages/s with ${groupCount * messagesPerGroup} stored in ${groupCount} groups`,
      ours.name,
      others.map(({ name }) => name),
    );
    for (let round = 1; round <= run.rounds; round += 1) {
      for (const queue of [ours, ...others]) {
        run.progress(`Round ${round} of ${run.rounds}: ${queue.name}`);
        await peers.attempt(queue.name, async () => {
          const { messagesPerSecond } = await runLoad({
            connections: [client],
            seconds: run.seconds,
            async step() {
              await queue.send(client, batchSize);
              return await queue.drain(client, batchSize);
            },
          });
          comparison.record(`Send, receive and delete ${batchSize}`, queue.name, messagesPerSecond);
        });
      }
    }
    comparison.leaveOut(peers.failed);
    return {
      tables: [comparison.table()],
      comparisons: [comparison],
      notes: pgmq === undefined ? [pgmqMissingNote] : peers.notes,
    };
  },
};

async function fill(queue: SqlQueue, client: Client, groupCount: number): Promise<void> {
  await queue.empty(client);
  for (let batch = 0; batch < messagesPerGroup; batch += 1) {
    await queue.send(client, groupCount);
  }
}
