import { randomUUID } from 'node:crypto';
import type { Benchmark } from '../harness/benchmark.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { pinToOneCore } from '../harness/pinning.ts';
import { openClient } from '../harness/postgres.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';
import { trunklineFifoFunctions, trunklineFunctions } from './trunkline.ts';
import { bodyOnly } from './workloads.ts';

/** The CPU time that FIFO order and message keys add to a standard queue. The 100 FIFO groups run empty in each cycle. */
export const fifoCycle: Benchmark = {
  seconds: 1,
  quickSeconds: 0.05,
  async run(run) {
    const databaseUrl = await run.postgres.createDatabase('fifo_cycle');
    // The server runs the maintenance.
    await startTrunkline(databaseUrl, run.closeAtEnd);
    const client = await openClient(databaseUrl, run.closeAtEnd);
    await client.query('set synchronous_commit = off');
    const cycles = new Comparison('Messages/s sent, received and deleted, pinned', 'FIFO', [
      'Standard',
    ]);
    const sends = new Comparison('Messages/s sent singly, pinned', 'Keyed', ['Standard']);
    const queues = { FIFO: trunklineFifoFunctions, Standard: trunklineFunctions };
    const statements = {
      Keyed: `select * from trunkline.send_keyed_message('bench', $1, $2::text)`,
      Standard: `select * from trunkline.send_message('bench', $1::text)`,
    };
    const measure = async (step: () => Promise<number>): Promise<number> =>
      (await runLoad({ connections: [client], seconds: run.seconds, step })).messagesPerSecond;

    const unpin = await pinToOneCore(client);
    if (unpin === undefined) {
      return { tables: [], notes: ['This benchmark needs taskset and a local PostgreSQL.'] };
    }
    try {
      for (let round = 1; round <= run.rounds; round += 1) {
        run.progress(`Round ${round} of ${run.rounds}`);
        for (const size of [1, 10]) {
          for (const [name, queue] of Object.entries(queues)) {
            await queue.empty(client);
            const rate = await measure(async () => {
              await queue.send(client, size, bodyOnly);
              return await queue.drain(client, size);
            });
            cycles.record(`${bodyOnly.name}, batch of ${size}`, name, rate);
          }
        }
        for (const [name, text] of Object.entries(statements)) {
          await trunklineFunctions.empty(client);
          const rate = await measure(async () => {
            const values = name === 'Keyed' ? [randomUUID(), bodyOnly.body] : [bodyOnly.body];
            await client.query({ name, text, values });
            return 1;
          });
          sends.record(bodyOnly.name, name, rate);
        }
      }
    } finally {
      unpin();
    }
    return { tables: [cycles.table(), sends.table()], comparisons: [cycles, sends] };
  },
};
