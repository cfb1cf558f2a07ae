import { open, readFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { backlog } from './backlog.ts';
import { bell } from './bell/benchmark.ts';
import { chores } from './chores/benchmark.ts';
import { cluster } from './cluster/benchmark.ts';
import { enqueue } from './enqueue/benchmark.ts';
import { fair } from './fair.ts';
import { growth } from './growth/benchmark.ts';
import type { Benchmark, Report, Run } from './harness/benchmark.ts';
import { closingAfter, createClosers } from './harness/closers.ts';
import { describeMachine } from './harness/machine.ts';
import { readOptions, reasonOf, UsageError } from './harness/options.ts';
import { describeOtherLoad, observePause } from './harness/other-load.ts';
import { openPostgres } from './harness/postgres.ts';
import { createProgress } from './harness/progress.ts';
import { formatTable } from './harness/table.ts';
import { http } from './http/benchmark.ts';
import { instructions } from './instructions/benchmark.ts';
import { latency } from './latency.ts';
import { library } from './library/benchmark.ts';
import { limits } from './limits.ts';
import { manyQueues } from './many-queues.ts';
import { jobOptions } from './options/benchmark.ts';
import { quiet } from './quiet/benchmark.ts';
import { soak } from './soak/benchmark.ts';
import { sql } from './sql/benchmark.ts';
import { fifo } from './sql/fifo.ts';
import { fifoCycle } from './sql/fifo-cycle.ts';

/** Runs one benchmark or all: database, measurements, tables; and everything closed in reverse at the end. */

const benchmarks: Record<string, Benchmark> = {
  http,
  sql,
  enqueue,
  fifo,
  'fifo-cycle': fifoCycle,
  instructions,
  library,
  options: jobOptions,
  chores,
  latency,
  quiet,
  bell,
  growth,
  backlog,
  fair,
  limits,
  'many-queues': manyQueues,
  cluster,
  soak,
};

/** `cluster` needs Citus, and `soak` takes over half an hour by default. */
const notInAll = ['cluster', 'soak'];

const names = [...Object.keys(benchmarks), 'all'];

const usage = `Usage: npm run bench -- ${names.join('|')} [--only CELL,...] [--seconds N] [--runs N] [--json FILE] [--pgmq FILE] [--pgque FILE] [--checkout DIRECTORY] [--moto] [--quick]`;

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** A signal: the run ends without a word, with the exit code that shells give it. */
class Interruption extends Error {
  readonly exitCode: number;

  constructor(signalNumber: number) {
    super();
    this.exitCode = 128 + signalNumber;
  }
}

/** Rejects when the run cannot go on for a reason that nothing waits for. A signal during the clean-up is ignored. */
const cutShort = new Promise<never>((_, reject) => {
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => reject(new Interruption(constants.signals[signal])));
  }
  // Such as a reader of standard output that is gone. PostgreSQL would outlive this process.
  process.on('uncaughtException', reject);
});

const progress = createProgress();
const { closeAtEnd, closeAll } = createClosers();

/** @throws {UsageError} in one line, when it fails */
async function attempt<Result>(what: string, work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    throw new UsageError(`Cannot ${what}: ${reasonOf(error)}`);
  }
}

/** Every caption is marked, because tables are copied without the notes below them. */
function markAsBusy(report: Report, warning: string): Report {
  return {
    ...report,
    tables: report.tables.map((table) => ({ ...table, caption: `BUSY MACHINE: ${table.caption}` })),
    notes: [...(report.notes ?? []), warning],
  };
}

/** Runs a benchmark, closes what it opened, and prints its tables. */
async function measure(
  name: string,
  benchmark: Benchmark,
  run: Omit<Run, 'seconds' | 'closeAtEnd'>,
  seconds = run.isQuick ? benchmark.quickSeconds : benchmark.seconds,
): Promise<Report> {
  progress.show(`Benchmark ${name}`);
  const before = await observePause();
  const measured = await closingAfter(closeAtEnd, (closeAfter) =>
    benchmark.run({ ...run, seconds, closeAtEnd: closeAfter }),
  );
  await run.postgres.dropDatabases();
  const warning = describeOtherLoad(before, await observePause());
  const report = warning === undefined ? measured : markAsBusy(measured, warning);
  progress.clear();
  for (const table of report.tables) {
    say(`${formatTable(table)}\n`);
  }
  for (const note of report.notes ?? []) {
    say(`${note}\n`);
  }
  return report;
}

async function main(): Promise<void> {
  const options = readOptions(process.argv.slice(2), names, usage);
  if (options === undefined) {
    say(usage);
    return;
  }
  // Found out before the run, not after it.
  const { cells = [] } = benchmarks[options.name] ?? {};
  const unknown = options.only?.find((cell) => !cells.includes(cell));
  if (unknown !== undefined) {
    throw new UsageError(
      `${options.name} has no cell "${unknown}". Its cells: ${cells.join(', ') || 'none'}.`,
    );
  }
  const { pgmqFile, pgqueFile } = options;
  const [pgmq, pgque] = await Promise.all(
    [pgmqFile, pgqueFile].map((file) => file && attempt(`read ${file}`, readFile(file, 'utf8'))),
  );
  const jsonFile =
    options.jsonFile && (await attempt(`write ${options.jsonFile}`, open(options.jsonFile, 'w')));
  progress.show('Starting PostgreSQL');
  const postgres = await openPostgres(closeAtEnd);
  const machine = await describeMachine(postgres, { pgmq: pgmqFile, PgQue: pgqueFile });
  progress.clear();
  say(
    `Benchmark ${options.name}\n${Object.entries(machine)
      .map(([what, value]) => `${what}: ${value}`)
      .join('\n')}\n`,
  );

  const isAll = options.name === 'all';
  const { isQuick, seconds, runs, only, hasMoto, checkout } = options;
  const rounds = isQuick ? (isAll ? 1 : 3) : 5;
  const run = {
    rounds,
    runs,
    isQuick,
    pgmq,
    pgque,
    hasMoto,
    checkout,
    only,
    postgres,
    progress: progress.show,
  };
  const reports: Report[] = [];
  for (const [name, benchmark] of Object.entries(benchmarks)) {
    if (name === options.name || (isAll && !notInAll.includes(name))) {
      reports.push(await measure(name, benchmark, run, seconds));
    }
  }
  if (isAll) {
    say(`Left out, because they take long: ${notInAll.join(', ')}.`);
  }
  if (isQuick) {
    say('A quick run shows that the benchmarks work. Its figures are too noisy to compare.');
  }
  if (jsonFile) {
    const content = {
      benchmark: options.name,
      options,
      machine,
      tables: reports.flatMap(({ tables }) => tables),
      notes: reports.flatMap(({ notes = [] }) => notes),
      rounds: reports.flatMap(({ comparisons = [] }) =>
        comparisons.map((comparison) => comparison.rounds()),
      ),
    };
    await jsonFile.writeFile(`${JSON.stringify(content, null, 2)}\n`);
  }
}

function fail(error: unknown): void {
  progress.clear();
  if (error instanceof Interruption) {
    process.exitCode = error.exitCode;
    return;
  }
  process.exitCode = 1;
  process.stderr.write(
    `${error instanceof UsageError ? error.message : error instanceof Error ? error.stack : error}\n`,
  );
}

try {
  await Promise.race([main(), cutShort]);
} catch (error) {
  fail(error);
}
for (const error of await closeAll()) {
  if (process.exitCode === undefined) {
    fail(error);
  }
}
// What an interrupted run still waits for would keep the process alive.
process.exit();
