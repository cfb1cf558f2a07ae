import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'pg';
import type { Benchmark, Run } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { runLoad } from './harness/load.ts';
import { openClient } from './harness/postgres.ts';
import type { Table } from './harness/table.ts';
import { startTrunkline } from './harness/trunkline-server.ts';
import { SqsConnection } from './http/sqs-connection.ts';
import { consumer, longPoll, measureIdleCosts, nobody, type Waiter } from './waiting.ts';

const busyShare = 0.01;
const busyConnections = 32;
const pollSeconds = 20;

/** A server whose database has many queues, or only those that are busy in the other. */
interface Site {
  name: string;
  pid: number;
  databaseUrl: string;
  client: Client;
  url: string;
  queueUrls: string[];
}

/** What queues cost that nobody uses, and polls that wait at them. */
export const manyQueues: Benchmark = {
  seconds: 5,
  quickSeconds: 0.1,
  async run(run) {
    const count = run.isQuick ? 200 : 10_000;
    const many = await openSite(run, 'many', count);
    // The other server is not there yet, so that all that PostgreSQL does is for this one.
    const costs = await measureCosts(run, many);
    const alone = await openSite(run, 'alone', count * busyShare);
    const comparison = await compareThroughput(run, many, alone);
    return { tables: [comparison.table(), costs], comparisons: [comparison] };
  },
};

async function openSite(run: Run, purpose: string, count: number): Promise<Site> {
  const databaseUrl = await run.postgres.createDatabase(`queues_${purpose}`);
  const client = await openClient(databaseUrl, run.closeAtEnd);
  run.progress(`Creating ${count} queues`);
  await client.query(
    `select trunkline.create_queue('bench-' || number) from generate_series(1, $1) as number`,
    [count],
  );
  // Takes the first statistics sample of each queue, which would otherwise disturb the idle measurements.
  await client.query('call trunkline.run_maintenance()');
  await client.query('vacuum analyze');
  const { pid, url } = await startTrunkline(databaseUrl, run.closeAtEnd);
  return {
    name: `${count} queues`,
    pid,
    databaseUrl,
    client,
    url,
    queueUrls: Array.from(
      { length: count },
      (_, index) => `${url}/000000000000/bench-${index + 1}`,
    ),
  };
}

/** The same traffic through the same number of busy queues. */
async function compareThroughput(run: Run, many: Site, alone: Site): Promise<Comparison> {
  const comparison = new Comparison(
    `Messages/s through ${alone.queueUrls.length} busy queues, among others and alone`,
    many.name,
    [alone.name],
  );
  // A server that has just been started runs code that is not compiled yet.
  for (let round = 0; round <= run.rounds; round += 1) {
    for (const site of [many, alone]) {
      run.progress(`Round ${round} of ${run.rounds}: ${site.name}`);
      const connections = Array.from(
        { length: busyConnections },
        () => new SqsConnection(site.url),
      );
      const { messagesPerSecond } = await runLoad({
        connections,
        seconds: run.seconds / 4,
        async step(connection) {
          const queueUrl = site.queueUrls[Math.floor(Math.random() * alone.queueUrls.length)] ?? '';
          await connection.sendBatch(queueUrl);
          return await connection.drain(queueUrl);
        },
      });
      for (const connection of connections) {
        connection.close();
      }
      if (round > 0) {
        comparison.record('Send, receive and delete ten', site.name, messagesPerSecond);
      }
    }
  }
  return comparison;
}

async function measureCosts(run: Run, site: Site): Promise<Table> {
  const count = site.queueUrls.length;
  const scale = run.isQuick ? 0.01 : 1;
  run.progress('Idle costs');
  const waiters = [
    nobody(site.pid),
    longPoll(site, 'bench-1'),
    consumer(site.databaseUrl, 'bench-1'),
    pollEveryQueue(site, `${count} long polls`, 11 * scale),
    pollEveryQueue(
      site,
      `${count} long polls, ${count / pollSeconds} renewed per second`,
      pollSeconds * scale,
    ),
  ];
  return await measureIdleCosts(
    `An idle database with ${count} queues`,
    site.client,
    waiters,
    run.seconds,
  );
}

/** Polls every queue continuously. The first polls start one by one over the given time. */
function pollEveryQueue({ url, pid, queueUrls }: Site, name: string, startSeconds: number): Waiter {
  return {
    name,
    pid,
    async start() {
      const connections: SqsConnection[] = [];
      let isStopped = false;
      const polling = queueUrls.map(async (queueUrl, index) => {
        await sleep((index / queueUrls.length) * startSeconds * 1_000);
        const connection = new SqsConnection(url);
        connections.push(connection);
        while (!isStopped) {
          // Like an SDK, it retries after a pause when the server is too busy.
          await connection
            .receive(queueUrl, 1, pollSeconds)
            .catch(() => sleep(isStopped ? 0 : 1_000));
        }
      });
      await sleep(startSeconds * 1_000);
      return async () => {
        isStopped = true;
        for (const connection of connections) {
          connection.close();
        }
        await Promise.all(polling);
      };
    },
  };
}
