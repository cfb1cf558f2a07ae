import { existsSync } from 'node:fs';
import { appendFile, mkdir, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Benchmark, Run } from '../harness/benchmark.ts';
import { peersDirectory, storesDirectory } from '../harness/paths.ts';
import { Peers } from '../harness/peers.ts';
import { describePgque } from '../harness/pgque.ts';
import { pgmqMissingNote } from '../sql/pgmq.ts';
import { drawChart } from './chart.ts';
import { type Contender, startContender } from './contender.ts';
import { contenders, type Kind, type Phase, type Sample } from './samples.ts';
import { summarize } from './summary.ts';

/** With a snapshot of 30 minutes, an interval is 30 seconds. */
const intervals = { before: 2, held: 60, recovery: 6 };
const quickIntervals = { before: 1, held: 4, recovery: 1 };
const responseLimitMs = 60_000;

/** Steady traffic before, during and after an old snapshot, which keeps vacuum from removing anything. */
export const soak: Benchmark = {
  seconds: 1_800,
  quickSeconds: 8,
  cells: Object.keys(contenders),
  async run(run) {
    const counts = run.isQuick ? quickIntervals : intervals;
    const intervalSeconds = run.seconds / counts.held;
    // Even Trunkline's failure leaves the others running.
    const failures = new Peers([]);
    const running: Contender[] = [];
    for (const kind of kindsOf(run)) {
      run.progress(`Starting ${contenders[kind]}`);
      await failures.attempt(contenders[kind], async () => {
        running.push(await startContender(kind, run));
      });
    }
    const sharing = await shareCores(running);
    const forEach = (work: (contender: Contender) => Promise<unknown>) =>
      Promise.all(
        running.map(async (contender) => {
          await failures.attempt(contender.name, () => withDeadline(work(contender)));
          if (failures.failed.includes(contender.name)) {
            await contender.stop();
          }
        }),
      );

    await mkdir(storesDirectory, { recursive: true });
    const path = resolve(storesDirectory, `soak-${new Date().toISOString().replaceAll(':', '')}`);
    run.progress(`Warming up. Samples go to ${path}.jsonl`);
    await forEach((contender) => contender.sample());
    await sleep(Math.max(intervalSeconds / 6, 1) * 1000);
    await forEach((contender) => contender.sample());
    const samples: Sample[] = [];
    const heldAtMs = performance.now() + counts.before * intervalSeconds * 1000;
    for (let number = 1 - counts.before; number <= counts.held + counts.recovery; number += 1) {
      const phase: Phase = number < 1 ? 'before' : number <= counts.held ? 'held' : 'recovery';
      if (number === 1) {
        await forEach((contender) => contender.holdSnapshot());
      } else if (number === counts.held + 1) {
        await forEach((contender) => contender.releaseSnapshot());
      }
      const second = number * intervalSeconds;
      await sleep(Math.max(heldAtMs + second * 1000 - performance.now(), 0));
      const backlogs: string[] = [];
      await forEach(async ({ name, sample }) => {
        const line = toLine({ contender: name, phase, second, ...(await sample()) });
        await appendFile(`${path}.jsonl`, line);
        samples.push(JSON.parse(line));
        backlogs.push(`${name} ${samples.at(-1)?.backlog}`);
      });
      const states = [...backlogs.sort(), ...failures.failed.map((name) => `${name} FAILED`)];
      run.progress(`Second ${Math.round(second)}, ${phase}. Backlogs: ${states.join(', ')}`);
    }
    await Promise.all(running.map((contender) => contender.stop()));
    await writeFile(`${path}.svg`, drawChart(samples));
    return {
      tables: summarize(samples),
      notes: [
        sharing,
        ...failures.notes,
        ...(run.pgmq === undefined ? [pgmqMissingNote] : []),
        describePgque(run),
        `The samples are in ${path}.jsonl, and the chart is ${path}.svg.`,
      ],
    };
  },
};

function kindsOf({ only, pgmq, pgque }: Run): Kind[] {
  const isAvailable: Record<Kind, boolean> = {
    standard: true,
    fifo: true,
    pgmq: pgmq !== undefined,
    pgque: pgque !== undefined,
    'graphile-worker': existsSync(resolve(peersDirectory, 'node_modules/graphile-worker')),
  };
  const kinds = Object.keys(contenders) as Kind[];
  return kinds.filter((kind) => isAvailable[kind] && (only?.includes(kind) ?? true));
}

/** Gives each contender an equal share of the cores, because one that falls behind would take all it can get. */
async function shareCores(running: readonly Contender[]): Promise<string> {
  const share = availableParallelism() / running.length;
  const shares: string[] = [];
  for (const [index, contender] of running.entries()) {
    const first = Math.floor(index * share);
    const cores = `${first}-${Math.max(first, Math.floor((index + 1) * share) - 1)}`;
    shares.push(
      `${contender.name} ${(await contender.pin(cores)) ? cores : 'all (taskset failed)'}`,
    );
  }
  return `Cores: ${shares.join(', ')}.`;
}

function withDeadline(work: Promise<unknown>): Promise<unknown> {
  const timeout = sleep(responseLimitMs, undefined, { ref: false }).then(() => {
    throw new Error(`It did not respond within ${responseLimitMs / 1000} seconds.`);
  });
  return Promise.race([work, timeout]);
}

function toLine(sample: Sample): string {
  const round = (_: string, value: unknown) =>
    typeof value === 'number' ? Math.round(value * 100) / 100 : value;
  return `${JSON.stringify(sample, round)}\n`;
}
