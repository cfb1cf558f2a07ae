import { Client, Pool } from 'pg';
import { beforeAll, describe, it, vi } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { runLength } from '../../support/run-length.ts';
import { seed } from '../../support/seed.ts';
import { Application } from './cancel-model/application.ts';
import { EpisodeRun, type Stage } from './cancel-model/episode-run.ts';
import { sampleHistories } from './cancel-model/histories.ts';
import { ModeledQueue } from './cancel-model/modeled-queue.ts';

/**
 * An application cancels and locks the messages of a running consumer, and commits or rolls back, while outages cut the
 * consumer's connections. The model sees only what a user can: handler calls, events and the database.
 */

const database = useDatabase();
const trunkline = new Trunkline(database.pool);

// A history spends most of its time waiting. Each of its waits has a timeout, which names the broken invariant.
vi.setConfig({ maxConcurrency: 4, testTimeout: 600_000 });

beforeAll(async () => {
  await database.pool.query(
    'create table orders (name text primary key, effects int default 0, committed_call int, is_canceled boolean)',
  );
});

const histories = await sampleHistories(runLength({ quick: 1, full: 8 }));

// `describe.for` would run them one after another.
for (const [number, { poolSize, episodes, ...setup }] of histories.entries()) {
  describe.concurrent(`history ${number}: ${JSON.stringify(setup)}`, () => {
    const proxy = useDatabaseProxy(database);

    it('keeps its invariants beside cancels, locks and outages', async ({ onTestFinished }) => {
      const queueName = `history-${number}${setup.isFifo ? '.fifo' : ''}`;
      const queue = new ModeledQueue(database.pool, queueName);
      await queue.create();
      const applicationName = `consumer of ${queueName}`;
      const pool = new Pool({
        connectionString: proxy.url,
        max: poolSize,
        application_name: applicationName,
        ...(setup.strictLevel === 'the pool' && {
          options: '-c default_transaction_isolation=repeatable\\ read',
        }),
      }).on('error', () => {});
      const client = new Client({ connectionString: database.url });
      let run: EpisodeRun | undefined;
      onTestFinished(async () => {
        await client.end();
        await run?.close();
        await pool.end();
      });
      await client.connect();
      const stage: Stage = {
        setup,
        proxy,
        queue,
        application: new Application(trunkline, client, queueName),
        source: new DatabaseSource(new Trunkline(pool), queueName),
        async mayBeReceiving() {
          // A transaction's delete can outlast its connection, by waiting for the application's lock.
          const { rows } = await database.pool.query(
            `select from pg_stat_activity
            where datname = current_database() and application_name = $1
              and (wait_event_type is distinct from 'Lock' or query like '%receive%')`,
            [applicationName],
          );
          return rows.length > 0;
        },
      };
      for (const [index, episode] of episodes.entries()) {
        run = new EpisodeRun(`${number}-${index}`, stage, episode);
        await run.play().catch((error) => {
          error.message += [
            `\nTEST_SEED=${seed}, on a pool of ${poolSize}, failed in the last of these episodes:`,
            ...episodes.slice(0, index + 1).map((played) => JSON.stringify(played)),
            `Its messages and errors:\n${run}`,
          ].join('\n');
          throw error;
        });
      }
    });
  });
}
