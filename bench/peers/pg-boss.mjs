import { setTimeout as sleep } from 'node:timers/promises';
import { PgBoss } from 'pg-boss';

/** Large batches, fetched one after the other while they are full, by two workers. */
export const options = {
  batchSize: 500,
  localConcurrency: 2,
  burstWhenBatchFull: true,
  pollingIntervalSeconds: 0.5,
};

const queue = 'bench';

/**
 * @param {string} connectionString
 * @param {() => object} nextJob
 */
export async function open(connectionString, nextJob) {
  const boss = new PgBoss(connectionString);
  boss.on('error', () => {});
  await boss.start();
  await boss.createQueue(queue);

  async function isEmpty() {
    const { rows } = await boss
      .getDb()
      .executeSql(
        `select not exists (select from pgboss.job where name = '${queue}' and state < 'completed') as is_confirmed_empty`,
      );
    return rows[0].is_confirmed_empty;
  }

  return {
    async send() {
      await boss.send(queue, nextJob());
    },
    /** @param {number} count */
    async enqueue(count) {
      for (let sent = 0; sent < count; sent += 1_000) {
        const jobs = Array.from({ length: Math.min(1_000, count - sent) }, () => ({
          data: nextJob(),
        }));
        await boss.insert(queue, jobs);
      }
    },
    /** @param {number} count */
    async consume(count) {
      let handled = 0;
      await boss.work(queue, options, async (jobs) => {
        handled += jobs.length;
      });
      while (handled < count || !(await isEmpty())) {
        await sleep(2);
      }
    },
    async stopConsuming() {
      await boss.offWork(queue);
      await boss.deleteStoredJobs(queue);
    },
  };
}
