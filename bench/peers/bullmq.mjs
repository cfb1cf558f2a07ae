import { setTimeout as sleep } from 'node:timers/promises';
import { createPostgresBackend, Queue, runMigrations, Worker } from 'bullmq';
import { Pool } from 'pg';

/**
 * Its guide reports the most throughput at a concurrency of 8 to 32, and recommends a pool to match and the removal of
 * finished jobs: https://docs.bullmq.io/guide/postgresql
 */
const concurrency = 16;
const defaultJobOptions = { removeOnComplete: true };

const name = 'bench';

/**
 * @param {string} connectionString
 * @param {() => object} nextJob
 */
export async function open(connectionString, nextJob) {
  // The connections outlast each round's worker, which would otherwise spend much of its time opening them.
  const connection = new Pool({
    connectionString,
    max: concurrency,
    idleTimeoutMillis: 0,
    options: '-c search_path=bullmq',
  });
  const client = await connection.connect();
  await runMigrations(client).finally(() => client.release());
  const queue = new Queue(name, { connection, defaultJobOptions }, createPostgresBackend);

  let worker;
  return {
    async send() {
      await queue.add(name, nextJob());
    },
    /** @param {number} count */
    async enqueue(count) {
      for (let sent = 0; sent < count; sent += 1_000) {
        const jobs = Array.from({ length: Math.min(1_000, count - sent) }, () => ({
          name,
          data: nextJob(),
        }));
        await queue.addBulk(jobs);
      }
    },
    /** @param {number} count */
    async consume(count) {
      let completed = 0;
      let failure;
      worker = new Worker(name, async () => {}, { connection, concurrency }, createPostgresBackend);
      // It emits this once the database has recorded the job's end.
      worker.on('completed', () => {
        completed += 1;
      });
      worker.on('error', (error) => {
        failure ??= error;
      });
      while (completed < count) {
        if (failure !== undefined) {
          throw failure;
        }
        await sleep(2);
      }
    },
    async stopConsuming() {
      await worker.close();
    },
  };
}
