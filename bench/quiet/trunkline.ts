import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Pool } from 'pg';
import type * as Library from '../../src/client/index.ts';
import type * as Migration from '../../src/entries/migrate/index.ts';
import { type Adapter, kinds, type Payload, type TrunklineSetup } from './adapter.ts';

/** That of the readiness probe in the Helm chart. */
const probeIntervalMs = 5_000;

/** Jobs and a worker as in the guide to background jobs, with the library that a checkout has built. */
export async function open(
  connectionString: string,
  { checkout, ...options }: TrunklineSetup,
): Promise<Adapter> {
  const load = (file: string) => import(pathToFileURL(resolve(checkout, 'dist', file)).href);
  const { Trunkline, Worker }: typeof Library = await load('client/index.js');

  function defineJobs(pool: Pool, handle: (payload: Payload) => void) {
    pool.on('error', (error) => process.stderr.write(`${error.message}\n`));
    const trunkline = new Trunkline(pool);
    const define = (kind: string) =>
      trunkline.defineJob<Payload>(kind, { ...options, handler: ({ value }) => handle(value) });
    return { trunkline, jobs: Object.fromEntries(kinds.map((kind) => [kind, define(kind)])) };
  }

  return {
    async openSender() {
      const pool = new Pool({ connectionString, idleTimeoutMillis: 0 });
      const { trunkline, jobs } = defineJobs(pool, () => {});
      const { migrate }: typeof Migration = await load('setup/migrate.js');
      await migrate(connectionString, { jobs });
      return {
        send: async (kind, payload) => await jobs[kind]?.send(payload),
        sendAll: (payloads, statement) =>
          trunkline.transaction(async (tx) => {
            for (const [kind, ofKind] of payloads) {
              await jobs[kind]?.sendBatch(ofKind, tx);
            }
            await tx.query(statement);
          }),
      };
    },
    async work(handle) {
      const worker = new Worker(defineJobs(new Pool({ connectionString }), handle).jobs);
      worker.start();
      worker.isHealthy();
      setInterval(() => worker.isHealthy(), probeIntervalMs);
    },
  };
}
