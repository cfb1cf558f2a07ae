import type { Client } from 'pg';
import type { Benchmark, Report, Run } from '../harness/benchmark.ts';
import { closingAfter } from '../harness/closers.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { Peers } from '../harness/peers.ts';
import { openClient } from '../harness/postgres.ts';
import { median } from '../harness/statistics.ts';
import type { Table } from '../harness/table.ts';
import { startTrunkline } from '../harness/trunkline-server.ts';
import { hasValgrind, startCluster, valgrindMissingNote } from '../instructions/callgrind.ts';
import { pgmqMissingNote } from '../sql/pgmq.ts';
import {
  bareInsert,
  type Contender,
  fifo,
  fifoAtCommit,
  fifoTopic,
  granted,
  graphileWorker,
  hasGraphileWorker,
  outbox,
  pgmq,
  realMessage,
  standard,
} from './contenders.ts';
import { Shop } from './shop.ts';

const ours = [standard, granted, realMessage, fifo, fifoAtCommit, fifoTopic, bareInsert, outbox];
const manyClients = 16;
/** PostgreSQL keeps a generic plan from the sixth call on. */
const warmUpCalls = 10;

/** What it costs to send a message in the statement that inserts a row. */
export const enqueue: Benchmark = {
  seconds: 1.5,
  quickSeconds: 0.05,
  cells: ['rates', 'instructions'],
  async run(run) {
    const contenders = [
      ...ours,
      ...(run.pgmq === undefined ? [] : [pgmq(run.pgmq)]),
      ...(hasGraphileWorker ? [graphileWorker] : []),
    ];
    const peers = new Peers(ours.map(({ name }) => name));
    const reports: Report[] = [];
    for (const cell of run.only ?? ['rates', 'instructions']) {
      const measure = cell === 'rates' ? measureRates : countInstructions;
      reports.push(
        await closingAfter(run.closeAtEnd, (closeAtEnd) =>
          measure({ ...run, closeAtEnd }, contenders, peers),
        ),
      );
    }
    return {
      tables: reports.flatMap(({ tables }) => tables),
      comparisons: reports.flatMap(({ comparisons = [] }) => comparisons),
      notes: [
        ...reports.flatMap(({ notes = [] }) => notes),
        ...peers.notes,
        ...(run.pgmq === undefined ? [pgmqMissingNote] : []),
        ...(hasGraphileWorker ? [] : ['Graphile Worker is not installed and is left out.']),
      ],
    };
  },
};

async function measureRates(run: Run, contenders: Contender[], peers: Peers): Promise<Report> {
  const url = await run.postgres.createDatabase('enqueue');
  const owner = await openClient(url, run.closeAtEnd);
  const { rowCount: canCreateRoles } = await owner.query(
    'select from pg_roles where rolname = current_user and (rolsuper or rolcreaterole)',
  );
  const shop = new Shop(
    url,
    contenders.filter(({ role }) => canCreateRoles || !role),
    peers,
  );
  await shop.install(owner, run.closeAtEnd);
  // The server runs the maintenance, as it would in production.
  await startTrunkline(url, run.closeAtEnd);
  const figures = new Comparison('', standard.name, []);
  const clientCounts = [1, run.isQuick ? 2 : manyClients];

  for (let round = 1; round <= run.rounds; round += 1) {
    await shop.takeTurns(
      (contender) =>
        closingAfter(run.closeAtEnd, async (closeAfter) => {
          run.progress(`Round ${round} of ${run.rounds}: ${contender.name}`);
          const step = (client: Client) => shop.placeOrder(contender, client).then(() => 1);
          const clients: Client[] = [];
          const firstMs: number[] = [];
          while (clients.length < Math.max(...clientCounts)) {
            const client = await shop.connect(contender, closeAfter);
            clients.push(client);
            const startedAtMs = performance.now();
            await step(client);
            firstMs.push(performance.now() - startedAtMs);
            await repeat(warmUpCalls, () => step(client));
          }
          for (const count of clientCounts) {
            const connections = clients.slice(0, count);
            const load = await runLoad({ connections, seconds: run.seconds, step });
            const task = count === 1 ? '1 client' : `${count} clients`;
            figures.record(task, contender.name, load.messagesPerSecond);
          }
          figures.record('First call, ms', contender.name, median(firstMs));
        }),
      round,
    );
  }
  await shop.verify(owner);
  figures.leaveOut(peers.failed);
  return {
    tables: [tableOf('Transactions/s that insert a row and send its ID', figures)],
    comparisons: [figures],
    notes: canCreateRoles ? [] : ['The rates with a queue grant need a role with CREATEROLE.'],
  };
}

async function countInstructions(run: Run, contenders: Contender[], peers: Peers): Promise<Report> {
  if (!(await hasValgrind())) {
    return { tables: [], notes: [valgrindMissingNote] };
  }
  const cluster = await startCluster(run.closeAtEnd);
  const url = cluster.urlOf('postgres');
  const shop = new Shop(url, run.isQuick ? [standard, bareInsert] : contenders, peers);
  await closingAfter(run.closeAtEnd, async (closeAfter) => {
    // A server sets up the schema when it starts.
    await (await startTrunkline(url, closeAfter)).stop();
    // Nothing needs to be dropped, because the whole cluster is removed.
    await shop.install(await openClient(url, closeAfter), () => {});
  });
  await cluster.startCounting();
  const figures = new Comparison('', standard.name, []);

  await shop.takeTurns((contender) =>
    closingAfter(run.closeAtEnd, async (closeAfter) => {
      run.progress(`Counting instructions: ${contender.name}`);
      const client = await shop.connect(contender, closeAfter);
      await repeat(warmUpCalls, () => shop.placeOrder(contender, client));
      const count = await cluster.counterFor(client);
      for (const [task, isPrepared] of Object.entries({ Prepared: true, Unprepared: false })) {
        await repeat(run.rounds, async () => {
          const instructions = await count(() => shop.placeOrder(contender, client, isPrepared));
          figures.record(task, contender.name, instructions / 1_000);
        });
      }
      // This comes last, so that the pages are already in the shared buffers.
      const fresh = await shop.connect(contender, closeAfter);
      const countFresh = await cluster.counterFor(fresh);
      const first = await countFresh(() => shop.placeOrder(contender, fresh));
      figures.record('First call', contender.name, first / 1_000);
    }),
  );
  await shop.verify(await openClient(url, run.closeAtEnd));
  figures.leaveOut(peers.failed);
  const caption = 'Thousands of instructions per transaction, in the embedded PostgreSQL';
  return { tables: [tableOf(caption, figures)], comparisons: [figures] };
}

async function repeat(times: number, work: () => Promise<unknown>): Promise<void> {
  for (let time = 0; time < times; time += 1) {
    await work();
  }
}

/** Gives each contender a row, because there are too many for the columns of a Comparison's own table. */
function tableOf(caption: string, figures: Comparison): Table {
  const tasks = Object.entries(figures.rounds());
  return {
    caption: `${caption}. A ratio is the first row's figure divided by that of its own row.`,
    columns: ['', ...tasks.flatMap(([task]) => [task, 'ratio'])],
    rows: Object.keys(tasks[0]?.[1] ?? {}).map((name) => [
      name,
      ...tasks.flatMap(([, rounds]) => {
        const figure = median(rounds[name] ?? []);
        return [figure, median(rounds[standard.name] ?? []) / figure];
      }),
    ]),
  };
}
