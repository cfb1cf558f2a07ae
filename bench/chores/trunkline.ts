import { type Client, Pool } from 'pg';
import { Trunkline, Worker } from '../../src/client/index.ts';
import type { ConsoleHandler } from '../../src/entries/console/types.ts';
import type { MetricsHandler } from '../../src/entries/metrics/types.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import type { TestDatabase } from '../../src/testing/types.ts';
import { repository } from '../harness/paths.ts';
import type { Chores, Setup } from './program.ts';
import { runNode } from './run-node.ts';

/** These need the files of the built package. */
const built = (name: string) => import(`trunkline/${name}`);

export async function open(client: Client, url: string): Promise<Chores> {
  const trunkline = new Trunkline(new Pool({ connectionString: url, max: 12 }));
  const command = (...words: string[]) => runNode(['dist/cli/main.js', ...words], url);

  async function fill({ name, payloads }: Setup, hasPriorities = false, handle = () => {}) {
    const job = trunkline.defineJob<object>(name, {
      concurrency: 10,
      transactionalHandler: handle,
    });
    await applyQueues(url, { jobs: [job] });
    const entries = payloads.map((value, id) => ({
      value,
      ...(hasPriorities && { priority: (id % 3) as 0 | 1 | 2 }),
    }));
    const ids: string[] = [];
    while (entries.length > 0) {
      ids.push(...(await job.sendEach(entries.splice(0, 1_000))));
    }
    return { job, ids };
  }

  async function fillQueues({ name, size, analyze }: Setup): Promise<void> {
    // Separate transactions keep the number of locks small.
    for (let id = 0; id < size; id += 1) {
      await client.query(
        `select trunkline.create_queue('${name}-${id}');
        select trunkline.send_message_batch('${name}-${id}', array['{}', '{}', '{}'])`,
      );
    }
    await analyze();
  }

  return {
    async redrive(setup) {
      const { job, ids } = await fill(setup);
      for (let left = setup.size; left > 0; left -= 100) {
        await client.query(
          `select trunkline.dead_letter_message($1, receipt_handle, 'Failed')
          from trunkline.receive_message($1, 100)`,
          [setup.name],
        );
      }
      await setup.analyze();
      setup.closeAfter(async () => setup.check((await job.counts()).queued, setup.size));
      return async () => {
        let count = 0;
        while (ids.length > 0) {
          const results = await trunkline.redriveMessages({
            queueName: 'failed-jobs',
            messageIds: ids.splice(0, 200),
          });
          count += results.filter(({ outcome }) => outcome === 'redriven').length;
        }
        setup.check(count, setup.size);
      };
    },
    async list(setup) {
      const { job } = await fill(setup);
      await setup.analyze();
      return async () => {
        let count = 0;
        for await (const _ of job.list()) {
          count += 1;
        }
        setup.check(count, setup.size);
      };
    },
    async export(setup) {
      await client.query(`truncate trunkline.messages;
        alter table trunkline.messages set (autovacuum_enabled = false)`);
      await setup.analyze();
      await fill(setup);
      return async () =>
        setup.check((await command('export', setup.name)).split('\n').length - 1, setup.size);
    },
    async priorities(setup) {
      await fill(setup, true);
      await setup.analyze();
      const request = { queueName: setup.name, maxNumberOfMessages: 30 };
      return async () => {
        let count = 0;
        for (let left = setup.size; left > 0; left -= 30) {
          count += (await trunkline.receiveMessages(request)).length;
        }
        setup.check(count, setup.size);
      };
    },
    async transactional(setup) {
      let count = 0;
      let finish = () => {};
      const { job } = await fill(setup, false, () => {
        count += 1;
        if (count === setup.size) {
          finish();
        }
      });
      await setup.analyze();
      // A handler that has run may still have failed to commit.
      setup.closeAfter(async () =>
        setup.check((await client.query('select from trunkline.messages')).rows.length, 0),
      );
      return async () => {
        const worker = new Worker([job]);
        await new Promise<void>((resolve) => {
          finish = resolve;
          worker.start();
        });
        await worker.stop();
        setup.check(count, setup.size);
      };
    },
    async drain({ name, size, check, closeAfter }) {
      const testing = await built('testing');
      const database: TestDatabase = await testing.startTestDatabase({ postgresUrl: url });
      closeAfter(database.stop);
      const jobs = Array.from({ length: size }, (_, kind) =>
        database.trunkline.defineJob(`${name}-${kind}`, { handler() {} }),
      );
      await applyQueues(database.url, { jobs });
      const send = () => Promise.all(jobs.slice(-3).map((job) => job.send({})));
      // The warm-up had another database, and thus other connections.
      await send();
      await database.drain(jobs);
      await send();
      return async () => check((await database.drain(jobs)).length, 3);
    },
    async 'test-database'({ evaluate }) {
      const text = `import { startTestDatabase } from 'trunkline/testing';
        await (await startTestDatabase({ postgresUrl: process.env.DATABASE_URL })).stop();`;
      return () => evaluate(text, repository);
    },
    async start({ name, size, evaluate }) {
      const text = `import pg from 'pg';
        import { Trunkline } from 'trunkline';
        import { migrate } from 'trunkline/migrate';
        const trunkline = new Trunkline(new pg.Pool());
        const jobs = Array.from({ length: ${size} }, (_, kind) => trunkline.defineJob('${name}-' + kind, { handler() {} }));
        await migrate(process.env.DATABASE_URL, { jobs });`;
      await evaluate(text, repository);
      return () => evaluate(text, repository);
    },
    command: async () => () => command('--version'),
    async metrics(setup) {
      await fillQueues(setup);
      const module = await built('metrics');
      const metrics: MetricsHandler = module.createMetrics({ databaseUrl: url });
      setup.closeAfter(metrics.close);
      const counted = new RegExp(
        `^trunkline_queue_messages{.*queue="${setup.name}-.*state="visible".*} 3$`,
        'gm',
      );
      // By default, only this many queues have metrics of their own.
      const reported = Math.min(setup.size, 100);
      return async () => setup.check((await metrics.text()).match(counted)?.length, reported);
    },
    async console(setup) {
      await fillQueues(setup);
      const module = await built('console');
      const authorize = () => ({ name: 'operator', mayChange: false });
      const handler: ConsoleHandler<Request> = module.createConsole({
        databaseUrl: url,
        path: '/',
        authorize,
      });
      setup.closeAfter(handler.close);
      const get = (search: string): Promise<Response> =>
        handler(new Request(`http://localhost/api/queues?search=${search}`));
      // The first request starts the console.
      await (await get('nothing')).text();
      return async () => {
        const { totals } = (await (await get(setup.name)).json()) as { totals: { queues: number } };
        setup.check(totals.queues, setup.size);
      };
    },
  };
}
