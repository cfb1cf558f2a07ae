import type { Table } from '../harness/table.ts';
import { type Contender, graphileWorker, tunedPgBoss } from './contenders.ts';
import type { Figures } from './phases.ts';

interface Row {
  label: string;
  of(figures: Figures): number | undefined;
  /** The peer to which the second table compares. */
  baseline?: Contender;
}

const baseline = graphileWorker;

const rows: Row[] = [
  { label: 'Idle: PostgreSQL, CPU ms/s', of: (all) => all.idle?.postgresMsPerSecond, baseline },
  { label: 'Idle: workers, CPU ms/s', of: (all) => all.idle?.workersMsPerSecond, baseline },
  { label: 'Idle: connections', of: (all) => all.idle?.connections },
  ...(['5/s', '50/s'] as const).flatMap((phase): Row[] => [
    {
      label: `${phase}: PostgreSQL, CPU ms/job`,
      of: (all) => all[phase]?.postgresMsPerJob,
      baseline,
    },
    {
      label: `${phase}: commit to handler, median ms`,
      of: (all) => all[phase]?.latencyMs,
      baseline,
    },
    { label: `${phase}: connections`, of: (all) => all[phase]?.connections, baseline },
  ]),
  { label: 'Backlog: jobs/s', of: (all) => all.backlog?.jobsPerSecond, baseline: tunedPgBoss },
  { label: 'Backlog: PostgreSQL, CPU ms/job', of: (all) => all.backlog?.postgresMsPerJob },
];

/** The figures of all contenders, and the ratios of ours to the baselines that ran. */
export function tablesOf(
  results: ReadonlyMap<Contender, Figures>,
  ours: readonly Contender[],
): Table[] {
  const figure = (row: Row, contender?: Contender) =>
    row.of((contender && results.get(contender)) ?? {});
  const contenders = [...results.keys()];
  const figures: Table = {
    caption: 'Many kinds of job with little work',
    columns: ['', ...contenders.map(({ name }) => name)],
    rows: rows
      .filter((row) => figure(row, contenders[0]) !== undefined)
      .map((row) => [row.label, ...contenders.map((contender) => figure(row, contender))]),
  };
  const ratios: Table = {
    caption: `Ratios to ${baseline.name}; for the backlog, to ${tunedPgBoss.name}`,
    columns: ['', ...ours.map(({ name }) => name)],
    rows: rows.flatMap((row) => {
      const theirs = figure(row, row.baseline);
      return theirs === undefined
        ? []
        : [
            [
              row.label,
              ...ours.map((contender) => (figure(row, contender) ?? Number.NaN) / theirs),
            ],
          ];
    }),
  };
  return ours.length > 0 && ratios.rows.length > 0 ? [figures, ratios] : [figures];
}
