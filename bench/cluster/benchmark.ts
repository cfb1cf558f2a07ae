import type { Client } from 'pg';
import { migrate } from '../../src/entries/migrate/index.ts';
import type { Benchmark, Run } from '../harness/benchmark.ts';
import { type CloseAtEnd, closingAfter } from '../harness/closers.ts';
import { runLoad } from '../harness/load.ts';
import { openClient } from '../harness/postgres.ts';
import { postgresProcessorSeconds } from '../harness/processor-time.ts';
import { median } from '../harness/statistics.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';
import { SqsConnection } from '../http/sqs-connection.ts';
import { startNode } from './nodes.ts';

const queueNames = Array.from({ length: 6 }, (_, index) => `queue-${index}`);

/** The databases: without the extension, with all queues on the coordinator, and after `migrate --cluster`. */
const layouts = ['plain', 'coordinator', 'spread'] as const;
type Layout = (typeof layouts)[number];

/** Moves some messages through one queue, and returns how many. */
type Step = () => Promise<number>;
type OpenTask = (
  site: { url: string; serverUrl: string },
  queueName: string,
  closeAfter: CloseAtEnd,
) => Promise<Step>;

function overHttp(step: (sqs: SqsConnection, queueUrl: string) => Promise<number>): OpenTask {
  return async ({ serverUrl }, queueName, closeAfter) => {
    const sqs = new SqsConnection(serverUrl);
    closeAfter(async () => sqs.close());
    await sqs.createQueue(queueName);
    return () => step(sqs, `${serverUrl}/000000000000/${queueName}`);
  };
}

/** The application's transactions run on the coordinator, and its consumers use HTTP. */
function throughCoordinator(batchSize: number): OpenTask {
  return async (site, queueName, closeAfter) => {
    const client = await openClient(site.url, closeAfter);
    const drain = await overHttp((sqs, queueUrl) => sqs.drain(queueUrl))(
      site,
      queueName,
      closeAfter,
    );
    return async () => {
      for (let order = 0; order < batchSize; order += 1) {
        const values = [Math.floor(Math.random() * 1e9)];
        await client.query('begin');
        await client.query({ name: 'order', text: 'insert into orders values ($1)', values });
        await client.query({
          name: 'send',
          text: `select trunkline.send_message('${queueName}', $1::text)`,
          values,
        });
        await client.query('commit');
      }
      return await drain();
    };
  };
}

const tasks: Record<string, OpenTask> = {
  'HTTP: send, receive and delete one': overHttp((sqs, queueUrl) => sqs.cycle(queueUrl)),
  'HTTP: the same in tens': overHttp(async (sqs, queueUrl) => {
    await sqs.sendBatch(queueUrl);
    return await sqs.drain(queueUrl);
  }),
  'An order and its send, consumed singly': throughCoordinator(1),
  'An order and its send, consumed in tens': throughCoordinator(10),
};

/** The nodes share this machine's cores, so their CPU time shows how a cluster scales, and a rate would not. */
export const cluster: Benchmark = {
  seconds: 2,
  quickSeconds: 0.2,
  async run(run) {
    run.progress('Starting a coordinator and three workers');
    const ports = [];
    for (let node = 0; node < 4; node += 1) {
      ports.push(await startNode(run.closeAtEnd));
    }
    const monitors = await Promise.all(
      ports.map((port) => openClient(urlOf(port, 'postgres'), run.closeAtEnd)),
    );
    for (const layout of layouts) {
      await Promise.all(monitors.map((monitor) => monitor.query(`create database ${layout}`)));
      await setUp(layout, ports, run);
    }
    const samples: Record<Layout, number[][][]> = { plain: [], coordinator: [], spread: [] };
    for (let round = 1; round <= run.rounds; round += 1) {
      for (const layout of layouts) {
        run.progress(`Round ${round} of ${run.rounds}: ${layout}`);
        samples[layout].push(await measure(urlOf(ports[0], layout), monitors, run));
      }
    }
    const rows = Object.keys(tasks).map((task, index) => {
      const busiest = (layout: Layout, from: number, to?: number): number =>
        median(samples[layout].map((round) => Math.max(...(round[index] ?? []).slice(from, to))));
      const alone = busiest('coordinator', 0, 1);
      const spread = [busiest('spread', 0, 1), busiest('spread', 1)];
      return [
        task,
        busiest('plain', 0, 1),
        alone,
        ...spread,
        ...spread.map((each) => each / alone),
      ];
    });
    const columns = [
      '',
      'Without Citus',
      'One node',
      'Coordinator',
      'Busiest worker',
      'Coordinator ÷ one',
      'Worker ÷ one',
    ];
    return {
      tables: [{ caption: "Microseconds of a node's CPU time for each message", columns, rows }],
    };
  },
};

function urlOf(port: number | undefined, database: string): string {
  return `postgresql://postgres@127.0.0.1:${port}/${database}`;
}

async function setUp(layout: Layout, ports: readonly number[], { closeAtEnd }: Run): Promise<void> {
  const url = urlOf(ports[0], layout);
  const coordinator = await openClient(url, closeAtEnd);
  await coordinator.query('create table orders (id integer)');
  if (layout !== 'plain') {
    for (const port of ports) {
      await (await openClient(urlOf(port, layout), closeAtEnd)).query('create extension citus');
      const register = port === ports[0] ? 'citus_set_coordinator_host' : 'citus_add_node';
      await coordinator.query(`select ${register}('127.0.0.1', ${port})`);
    }
    await coordinator.query(`select create_distributed_table('orders', 'id', shard_count => 12)`);
  }
  await migrate(url, { cluster: layout === 'spread' });
}

/** Returns each node's microseconds per message, for each task. Only this database has a server meanwhile. */
function measure(
  url: string,
  monitors: readonly Client[],
  { seconds, closeAtEnd }: Run,
): Promise<number[][]> {
  const read = (): Promise<number[]> =>
    Promise.all(monitors.map(async (each) => Number(await postgresProcessorSeconds(each))));
  return closingAfter(closeAtEnd, async (closeAfter) => {
    const { url: serverUrl } = await startTrunkline(url, closeAfter);
    const results: number[][] = [];
    for (const open of Object.values(tasks)) {
      const connections: Step[] = [];
      for (const queueName of queueNames) {
        connections.push(await open({ url, serverUrl }, queueName, closeAfter));
      }
      const load = { connections, seconds, step: (step: Step) => step() };
      await runLoad({ ...load, seconds: seconds / 2 });
      const before = await read();
      const { messages } = await runLoad(load);
      results.push(
        (await read()).map((after, node) => ((after - Number(before[node])) * 1e6) / messages),
      );
    }
    return results;
  });
}
