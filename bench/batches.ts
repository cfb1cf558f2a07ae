import { randomUUID } from 'node:crypto';
import { Pool, type PoolClient } from 'pg';
import { Consumer, DatabaseSource, type Message, Trunkline } from '../src/client/index.ts';
import type { Benchmark } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { messageBody } from './harness/messages.ts';
import { startTrunkline } from './harness/trunkline-server.ts';

const [batched, single] = ['transactionalBatchHandler', 'transactionalHandler'];
const batchSize = 100;

/** One insert per batch against one per message, both in the transaction that deletes them. */
export const batches: Benchmark = {
  seconds: 2,
  quickSeconds: 0.05,
  async run(run) {
    const connectionString = await run.postgres.createDatabase('batches');
    await startTrunkline(connectionString, run.closeAtEnd);
    const pool = new Pool({ connectionString });
    run.closeAtEnd(() => pool.end());
    await pool.query('create table results (message_id text primary key)');
    const trunkline = new Trunkline(pool);
    const comparison = new Comparison(`Messages/s, in batches of ${batchSize}`, batched, [single]);
    for (const [task, queueName] of [
      ['Standard', 'events'],
      ['FIFO, one group', 'events.fifo'],
    ] as const) {
      const isFifo = queueName.endsWith('.fifo');
      await trunkline.createQueue({ queueName, attributes: isFifo ? { FifoQueue: true } : {} });
      for (const name of Array.from({ length: run.rounds }, () => [batched, single]).flat()) {
        run.progress(`${task}: ${name}`);
        const hundreds = Math.ceil(run.seconds * (name === batched ? 80 : isFifo ? 3 : 15));
        for (let sent = 0; sent < hundreds; sent += 1) {
          const entries = Array.from({ length: 100 }, () => ({
            messageBody,
            ...(isFifo && { messageGroupId: 'group', messageDeduplicationId: randomUUID() }),
          }));
          await trunkline.sendMessageBatch({ queueName, entries });
        }
        const source = new DatabaseSource(trunkline, queueName);
        comparison.record(task, name, await consume(source, name, hundreds * 100));
      }
    }
    return { tables: [comparison.table()], comparisons: [comparison] };
  },
};

async function insert(messages: Message[], transaction: PoolClient): Promise<void> {
  const ids = messages.map(({ messageId }) => messageId);
  await transaction.query('insert into results select unnest($1::text[])', [ids]);
}

/** Returns the messages per second until the last has committed. */
async function consume(source: DatabaseSource<Pool>, name: string, count: number): Promise<number> {
  const consumer = new Consumer<PoolClient>(
    name === batched
      ? { source, batchSize, transactionalBatchHandler: insert }
      : { source, transactionalHandler: (message, transaction) => insert([message], transaction) },
  );
  const startedAtMs = performance.now();
  try {
    await new Promise<void>((resolve, reject) => {
      let deleted = 0;
      consumer.on('error', reject).on('failed', (_, error) => reject(error));
      consumer.on('deleted', () => {
        deleted += 1;
        if (deleted === count) {
          resolve();
        }
      });
      consumer.start();
    });
    return (1000 * count) / (performance.now() - startedAtMs);
  } finally {
    await consumer.stop();
  }
}
