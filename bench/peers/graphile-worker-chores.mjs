import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { makeWorkerUtils, runOnce } from 'graphile-worker';
import pg from 'pg';
import { logger } from './graphile-worker.mjs';

/** @type {import('../chores/program.ts').ChoresModule['open']} */
export async function open(client, connectionString) {
  const pgPool = new pg.Pool({ connectionString });
  const report = (error) => process.stderr.write(`${error.message}\n`);
  pgPool.on('error', report).on('connect', (each) => each.on('error', report));
  const utils = await makeWorkerUtils({ pgPool, logger });
  await utils.migrate();
  const imports = `import { runMigrations } from 'graphile-worker';`;

  return {
    async redrive({ name, size, payloads, analyze, check }) {
      const jobs = await utils.addJobs(payloads.map((payload) => ({ identifier: name, payload })));
      const ids = jobs.map(({ id }) => id);
      await client.query('update graphile_worker._private_jobs set attempts = max_attempts');
      await analyze();
      return async () => {
        let count = 0;
        while (ids.length > 0) {
          const again = { attempts: 0, runAt: new Date() };
          count += (await utils.rescheduleJobs(ids.splice(0, 200), again)).length;
        }
        check(count, size);
      };
    },
    async drain({ name, size, check }) {
      const names = Array.from({ length: size }, (_, kind) => `${name}-${kind}`);
      let count = 0;
      const handle = () => {
        count += 1;
      };
      const taskList = Object.fromEntries(names.map((each) => [each, handle]));
      const drain = () => runOnce({ pgPool, logger, taskList, noHandleSignals: true });
      // This registers the kinds.
      await drain();
      await Promise.all(names.slice(-3).map((each) => utils.addJob(each, {})));
      return async () => {
        await drain();
        check(count, 3);
      };
    },
    async 'test-database'({ evaluate }) {
      const text = `${imports}
        import { inScratchDatabase } from './scratch-database.mjs';
        await inScratchDatabase((connectionString) => runMigrations({ connectionString }));`;
      return () => evaluate(text, import.meta.dirname);
    },
    async start({ evaluate }) {
      const text = `${imports} await runMigrations({ connectionString: process.env.DATABASE_URL });`;
      return () => evaluate(text, import.meta.dirname);
    },
    async command() {
      const words = ['node_modules/graphile-worker/dist/cli.js', '--version'];
      return () => promisify(execFile)(process.execPath, words, { cwd: import.meta.dirname });
    },
  };
}
