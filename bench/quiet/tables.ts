import type { Table } from '../harness/table.ts';
import { type Contender, graphileWorker, tunedGraphileWorker } from './contenders.ts';
import type { Figures } from './phases.ts';

/** What one run measured. */
export type Results = Map<Contender, Figures>;

interface Row {
  label: string;
  of(figures: Figures): number | undefined;
  /** The peer to which the second table compares. */
  baseline: Contender;
  worstOf(...values: number[]): number;
}

function cost(label: string, of: Row['of'], baseline = graphileWorker): Row {
  return { label, of, baseline, worstOf: Math.max };
}

const trickles = [
  ['start', '50/s after the start'],
  ['5/s', '5/s'],
  ['50/s', '50/s'],
] as const;

const backlogs = [
  ['backlog-one', 'Backlog of one kind'],
  ['backlog', 'Backlog of all kinds'],
] as const;

const rows: Row[] = [
  cost('Idle: PostgreSQL, CPU ms/s', (all) => all.idle?.postgresMsPerSecond),
  cost('Idle: workers, CPU ms/s', (all) => all.idle?.workersMsPerSecond),
  cost('Idle: connections', (all) => all.idle?.connections.median),
  ...trickles.flatMap(([phase, name]) => [
    cost(`${name}: PostgreSQL, CPU ms/job`, (all) => all[phase]?.postgresMsPerJob),
    cost(`${name}: commit to handler, median ms`, (all) => all[phase]?.latencyMs),
    cost(`${name}: connections`, (all) => all[phase]?.connections.median),
    cost(`${name}: peak of connections`, (all) => all[phase]?.connections.peak),
  ]),
  ...backlogs.flatMap(([phase, name]): Row[] => [
    {
      label: `${name}: jobs/s`,
      of: (all) => all[phase]?.jobsPerSecond,
      baseline: tunedGraphileWorker,
      worstOf: Math.min,
    },
    cost(
      `${name}: PostgreSQL, CPU ms/job`,
      (all) => all[phase]?.postgresMsPerJob,
      tunedGraphileWorker,
    ),
  ]),
];

/** The worst figures of all contenders, and the worst ratios of ours to the baselines of the same run. */
export function tablesOf(
  runs: readonly Results[],
  contenders: readonly Contender[],
  ours: readonly Contender[],
): Table[] {
  const figuresOf = (row: Row, contender: Contender) =>
    runs.map((results) => row.of(results.get(contender) ?? {}) ?? Number.NaN);
  const ratiosOf = (row: Row, contender: Contender) => {
    const theirs = figuresOf(row, row.baseline);
    return figuresOf(row, contender).map((figure, run) => figure / (theirs[run] ?? Number.NaN));
  };
  const [anyFigures = {}] = runs[0]?.values() ?? [];
  const measured = rows.filter((row) => row.of(anyFigures) !== undefined);
  const worst = runs.length > 1 ? `, worst of ${runs.length} runs` : '';
  const figures: Table = {
    caption: `Many kinds of job with little work${worst}`,
    columns: ['', ...contenders.map(({ name }) => name)],
    rows: measured.map((row) => [
      row.label,
      ...contenders.map((contender) => row.worstOf(...figuresOf(row, contender))),
    ]),
  };
  const ratios: Table = {
    caption: `Ratios to Graphile Worker, which is tuned for the backlogs${worst}`,
    columns: ['', ...ours.map(({ name }) => name)],
    rows: measured
      .filter((row) => contenders.includes(row.baseline))
      .map((row) => [
        row.label,
        ...ours.map((contender) => row.worstOf(...ratiosOf(row, contender))),
      ]),
  };
  return ours.length > 0 && ratios.rows.length > 0 ? [figures, ratios] : [figures];
}
