import type { Client } from 'pg';
import { createQueue, receiveMany } from './growth/fill.ts';
import type { Benchmark, Run } from './harness/benchmark.ts';
import { closingAfter } from './harness/closers.ts';
import { Comparison } from './harness/comparison.ts';
import { Peers } from './harness/peers.ts';
import { openClient } from './harness/postgres.ts';
import { installPgmq, pgmqMissingNote } from './sql/pgmq.ts';

const batchSize = 10_000;
const bodies = `array_fill('{"order": 123456}'::jsonb, '{${batchSize}}')`;
const backlogRow = `trunkline.queue_backlog where queue_name = 'bench'`;

/** Each query returns the number of visible messages, which is checked. */
const ourQueries = {
  queue_backlog: `select * from ${backlogRow}`,
  'only its counts': `select visible, in_flight, delayed from ${backlogRow}`,
  'count(*)': `select count(*), count(*) filter (where visible_at <= now()) as visible from trunkline.messages`,
};
const pgmqQuery = `select *, queue_visible_length as visible from pgmq.metrics('bench')`;

/** How long it takes to report on a queue of a million messages. */
export const backlog: Benchmark = {
  seconds: 0,
  quickSeconds: 0,
  async run(run) {
    const count = run.isQuick ? batchSize : 1_000_000;
    const queries = { ...ourQueries, ...(run.pgmq !== undefined && { pgmq: pgmqQuery }) };
    const peers = new Peers(Object.keys(ourQueries));
    const comparison = new Comparison(
      `Milliseconds to report on a queue of ${count.toLocaleString('en-US')} messages`,
      'queue_backlog',
      Object.keys(queries).slice(1),
    );

    async function measure(client: Client, state: string, visible: number): Promise<void> {
      run.progress(state);
      // The commit horizon advances only with the second call.
      await client.query('call trunkline.run_maintenance()');
      await client.query('call trunkline.run_maintenance()');
      // Round 0 warms up.
      for (let round = 0; round <= run.rounds; round += 1) {
        for (const [name, query] of Object.entries(queries)) {
          const ms = await peers.attempt(name, () => readMs(client, query, visible));
          if (round > 0 && ms !== undefined) {
            comparison.record(state, name, ms);
          }
        }
      }
    }

    await closingAfter(run.closeAtEnd, async (closeAtEnd) => {
      const client = await fill({ ...run, closeAtEnd }, peers, count, 0);
      await measure(client, 'All visible', count);
      let received = 0;
      for (const inFlight of [count / 1_000, count / 10]) {
        const more = inFlight - received;
        await receiveMany(client, 'bench', more);
        if (run.pgmq !== undefined) {
          await peers.attempt('pgmq', () =>
            client.query(`select from pgmq.read('bench', 43200, $1)`, [more]),
          );
        }
        received = inFlight;
        await measure(client, `${inFlight.toLocaleString('en-US')} in flight`, count - inFlight);
      }
    });
    await run.postgres.dropDatabases();
    await measure(await fill(run, peers, count, 900), 'All delayed by 15 minutes', 0);

    comparison.leaveOut(peers.failed);
    return {
      tables: [comparison.table()],
      comparisons: [comparison],
      notes: [...peers.notes, ...(run.pgmq === undefined ? [pgmqMissingNote] : [])],
    };
  },
};

async function fill(run: Run, peers: Peers, count: number, delaySeconds: number): Promise<Client> {
  run.progress('Filling the queues');
  const client = await openClient(await run.postgres.createDatabase('backlog'), run.closeAtEnd);
  async function send(call: string): Promise<void> {
    for (let sent = 0; sent < count; sent += batchSize) {
      await client.query(`select count(*) from ${call}`);
    }
  }
  await createQueue(client);
  const delays = `array_fill(${delaySeconds}::bigint, '{${batchSize}}')`;
  await send(`trunkline.send_message_batch('bench', ${bodies}, ${delays})`);
  const { pgmq } = run;
  if (pgmq !== undefined) {
    await peers.attempt('pgmq', async () => {
      await installPgmq(client, pgmq);
      await send(`pgmq.send_batch('bench', ${bodies}, ${delaySeconds})`);
    });
  }
  await client.query('vacuum analyze');
  return client;
}

async function readMs(client: Client, query: string, visible: number): Promise<number> {
  const startedAtMs = performance.now();
  const { rows } = await client.query<{ visible: string }>(query);
  const ms = performance.now() - startedAtMs;
  if (Number(rows[0]?.visible) !== visible) {
    throw new Error(`${visible} messages are visible, but "${query}" found ${rows[0]?.visible}.`);
  }
  return ms;
}
