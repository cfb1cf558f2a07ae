import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { Benchmark, Run } from '../harness/benchmark.ts';
import { closingAfter } from '../harness/closers.ts';
import { UsageError } from '../harness/options.ts';
import { repository } from '../harness/paths.ts';
import { openClient } from '../harness/postgres.ts';
import { median } from '../harness/statistics.ts';
import { pgmqMissingNote } from '../sql/pgmq.ts';
import { type Cluster, hasValgrind, startCluster, valgrindMissingNote } from './callgrind.ts';
import { cells, cyclesOf, install, installPeer, pgmqCells } from './cycles.ts';

/** PostgreSQL keeps a generic plan from the sixth call on. */
const warmUpRounds = 7;

/** The instructions that a backend runs for single calls, from parsing to the commit. Load does not change them. */
export const instructions: Benchmark = {
  seconds: 0,
  quickSeconds: 0,
  cells: [...cells, ...pgmqCells],
  async run(run) {
    if (!(await hasValgrind())) {
      return { tables: [], notes: [valgrindMissingNote] };
    }
    const others = run.checkout === undefined ? [] : [run.checkout];
    if (others.some((other) => !existsSync(resolve(other, 'dist/client/index.js')))) {
      throw new UsageError(`${run.checkout} has no built Trunkline. Run npm run build there.`);
    }
    const checkouts = [repository, ...others];
    const cluster = await startCluster(run.closeAtEnd);
    await closingAfter(run.closeAtEnd, async (closeAfter) => {
      const administration = await openClient(cluster.urlOf('postgres'), closeAfter);
      for (const [index, checkout] of checkouts.entries()) {
        await administration.query(`create database checkout${index}`);
        const url = cluster.urlOf(`checkout${index}`);
        const client = await openClient(url, closeAfter);
        await install(checkout, url, client);
        if (run.pgmq !== undefined) {
          await installPeer(client, run.pgmq);
        }
        await client.query('analyze');
      }
    });
    await cluster.startCounting();
    const [own = new Map<string, number>(), other] = await Promise.all(
      checkouts.map((checkout, index) => countCalls(run, cluster, `checkout${index}`, checkout)),
    );
    const table = {
      caption: 'Thousands of instructions per call, in the embedded PostgreSQL',
      columns: ['Call', 'Trunkline', ...others.flatMap((path) => [basename(path), 'Ratio'])],
      rows: [...own].map(([call, count]) => {
        const theirs = other?.get(call);
        return [call, count, ...(theirs === undefined ? [] : [theirs, count / theirs])];
      }),
    };
    return { tables: [table], notes: run.pgmq === undefined ? [pgmqMissingNote] : [] };
  },
};

async function countCalls(
  run: Run,
  cluster: Cluster,
  database: string,
  checkout: string,
): Promise<Map<string, number>> {
  const client = await openClient(cluster.urlOf(database), run.closeAtEnd);
  const cycles = await cyclesOf(checkout, client);
  const count = await cluster.counterFor(client);
  const counts = new Map<string, number[]>();
  const available = run.pgmq === undefined ? cells : [...cells, ...pgmqCells];
  const chosen = run.only ?? (run.isQuick ? ['job'] : available);
  for (const cell of chosen.filter((name) => available.includes(name))) {
    run.progress(`Counting the instructions of ${cell}`);
    for (let round = -warmUpRounds; round < run.rounds; round += 1) {
      for (const [name, call] of Object.entries(cycles[cell] ?? {})) {
        const label = `${cell}: ${name}`;
        if (round < 0) {
          await call();
        } else {
          counts.set(label, [...(counts.get(label) ?? []), (await count(call)) / 1_000]);
        }
      }
    }
  }
  return new Map([...counts].map(([label, values]) => [label, median(values)]));
}
