import { makeWorkerUtils, run } from 'graphile-worker';
import pg from 'pg';
import { logger, worker as tuned } from './graphile-worker.mjs';

/** @type {import('../quiet/adapter.ts').PeerModule['open']} */
export function open(connectionString, kinds, isTuned) {
  return {
    async openSender() {
      const pgPool = new pg.Pool({ connectionString, idleTimeoutMillis: 0 });
      const report = (error) => process.stderr.write(`${error.message}\n`);
      pgPool.on('error', report).on('connect', (client) => client.on('error', report));
      const utils = await makeWorkerUtils({ pgPool, logger });
      await utils.migrate();
      return {
        send: (kind, payload) => utils.addJob(kind, payload),
        sendAll: (payloads) =>
          utils.addJobs(
            [...payloads].flatMap(([identifier, ofKind]) =>
              ofKind.map((payload) => ({ identifier, payload })),
            ),
          ),
      };
    },
    async work(handle) {
      await run({
        preset: { worker: { ...(isTuned && tuned), connectionString, logger } },
        noHandleSignals: true,
        taskList: Object.fromEntries(kinds.map((kind) => [kind, (payload) => handle(payload)])),
      });
    },
  };
}
