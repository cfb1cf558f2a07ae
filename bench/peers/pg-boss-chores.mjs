import { setTimeout as sleep } from 'node:timers/promises';
import { PgBoss } from 'pg-boss';

const quiet = { supervise: false, schedule: false };
/** Only `drain` makes such a worker fetch again. */
const sleeping = { pollingIntervalSeconds: 3_600 };

/** @type {import('../chores/program.ts').ChoresModule['open']} */
export async function open(client, connectionString) {
  const boss = new PgBoss({ connectionString, max: 12, ...quiet });
  boss.on('error', (error) => process.stderr.write(`${error.message}\n`));
  await boss.start();

  async function fill({ name, payloads, analyze }, optionsOf = () => ({})) {
    await boss.createQueue(name);
    const jobs = payloads.map((data, id) => ({ data, ...optionsOf(id) }));
    while (jobs.length > 0) {
      await boss.insert(name, jobs.splice(0, 1_000));
    }
    await analyze();
  }

  async function startWorkers(names, options) {
    for (const name of names) {
      await boss.createQueue(name);
      await boss.work(name, { ...sleeping, ...options }, async () => {});
    }
    // A worker fetches once when it starts.
    await boss.drain();
    await sleep(200);
  }

  const startText = (url, work = '') => `
    const boss = await new PgBoss({ connectionString: ${url}, ...${JSON.stringify(quiet)} }).start();
    ${work}
    await boss.stop();`;

  return {
    async redrive(setup) {
      await fill(setup);
      const { rows } = await client.query(
        `update pgboss.job set state = 'failed', completed_on = now() where name = $1 returning id`,
        [setup.name],
      );
      const ids = rows.map(({ id }) => id);
      await setup.analyze();
      return async () => {
        let count = 0;
        while (ids.length > 0) {
          count += (await boss.retry(setup.name, ids.splice(0, 200))).affected;
        }
        setup.check(count, setup.size);
      };
    },
    async list(setup) {
      await fill(setup);
      return async () => {
        let count = 0;
        for (let page = await boss.findJobs(setup.name); page.length > 0;) {
          count += page.length;
          page = await boss.findJobs(setup.name, { after: page.at(-1).id });
        }
        setup.check(count, setup.size);
      };
    },
    async priorities(setup) {
      await fill(setup, (id) => ({ priority: id % 3 }));
      return async () => {
        let count = 0;
        for (let left = setup.size; left > 0; left -= 30) {
          count += (await boss.fetch(setup.name, { batchSize: 30 })).length;
        }
        setup.check(count, setup.size);
      };
    },
    async transactional(setup) {
      await startWorkers([setup.name], { transactional: true, localConcurrency: 10 });
      await fill(setup);
      return async () => setup.check((await boss.drain(setup.name)).processed, setup.size);
    },
    async drain({ name, size, check, closeAfter }) {
      const names = Array.from({ length: size }, (_, kind) => `${name}-${kind}`);
      await startWorkers(names);
      closeAfter(() => Promise.all(names.map((each) => boss.offWork(each, { wait: true }))));
      await Promise.all(names.slice(-3).map((each) => boss.send(each, {})));
      return async () => check((await boss.drain()).processed, 3);
    },
    async 'test-database'({ evaluate }) {
      const text = `import { PgBoss } from 'pg-boss';
        import { inScratchDatabase } from './scratch-database.mjs';
        await inScratchDatabase(async (url) => { ${startText('url')} });`;
      return () => evaluate(text, import.meta.dirname);
    },
    async start({ name, size, evaluate }) {
      const declare = `for (let kind = 0; kind < ${size}; kind++) await boss.createQueue('${name}-' + kind);`;
      const text = `import { PgBoss } from 'pg-boss'; ${startText('process.env.DATABASE_URL', declare)}`;
      await evaluate(text, import.meta.dirname);
      return () => evaluate(text, import.meta.dirname);
    },
    async metrics({ name, size, analyze, check }) {
      for (let id = 0; id < size; id += 1) {
        await boss.createQueue(`${name}-${id}`);
        await boss.insert(`${name}-${id}`, [{ data: {} }, { data: {} }, { data: {} }]);
      }
      await analyze();
      return async () => {
        await boss.supervise();
        const queues = await boss.getQueues(undefined, { limit: 10_000 });
        const counted = queues.filter(
          (each) => each.name.startsWith(name) && each.queuedCount === 3,
        );
        check(counted.length, size);
      };
    },
  };
}
