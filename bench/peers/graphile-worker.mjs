import { setTimeout as sleep } from 'node:timers/promises';
import { Logger, makeWorkerUtils, run } from 'graphile-worker';

/** The batching of its own published measurement: https://worker.graphile.org/docs/performance */
export const worker = {
  concurrentJobs: 24,
  maxPoolSize: 25,
  localQueue: { size: 500 },
  completeJobBatchDelay: 0,
  failJobBatchDelay: 0,
};

export const logger = new Logger(() => () => {});

/**
 * @param {string} connectionString
 * @param {() => object} nextJob
 */
export async function open(connectionString, nextJob) {
  const utils = await makeWorkerUtils({ connectionString, logger });
  await utils.migrate();

  async function isEmpty() {
    const { rows } = await utils.withPgClient((client) =>
      client.query(
        'select not exists (select from graphile_worker._private_jobs) as is_confirmed_empty',
      ),
    );
    return rows[0].is_confirmed_empty;
  }

  let runner;
  return {
    async send() {
      await utils.addJob('bench', nextJob());
    },
    /** @param {number} count */
    async enqueue(count) {
      for (let sent = 0; sent < count; sent += 1_000) {
        const jobs = Array.from({ length: Math.min(1_000, count - sent) }, () => ({
          identifier: 'bench',
          payload: nextJob(),
        }));
        await utils.addJobs(jobs);
      }
    },
    /**
     * @param {number} count
     * @param {{ concurrency: number, handlerMs: number, delayedUrl: string }} [setup]
     */
    async consume(count, setup) {
      let handled = 0;
      let startedAtMs;
      const own = setup && {
        concurrentJobs: setup.concurrency,
        connectionString: setup.delayedUrl,
      };
      runner = await run({
        preset: { worker: { ...worker, connectionString, logger, ...own } },
        noHandleSignals: true,
        taskList: {
          bench: async () => {
            startedAtMs ??= performance.now();
            if (setup?.handlerMs) {
              await sleep(setup.handlerMs);
            }
            handled += 1;
          },
        },
      });
      while (handled < count || !(await isEmpty())) {
        await sleep(2);
      }
      return setup && (performance.now() - startedAtMs) / 1000;
    },
    async stopConsuming() {
      await runner.stop();
    },
  };
}

/**
 * Starts a worker on the given pools, and returns a function that adds jobs.
 *
 * @param {import('pg').Pool} producerPool
 * @param {import('pg').Pool} pgPool
 * @param {(payload: object) => void} handle
 */
export async function startWorker(producerPool, pgPool, handle) {
  const utils = await makeWorkerUtils({ pgPool: producerPool, logger });
  await utils.migrate();
  const { maxPoolSize: _, ...batching } = worker;
  await run({
    pgPool,
    preset: { worker: { ...batching, logger } },
    noHandleSignals: true,
    taskList: { bench: async (payload) => handle(payload) },
  });
  /** @param {object[]} payloads */
  return (payloads) => utils.addJobs(payloads.map((payload) => ({ identifier: 'bench', payload })));
}
