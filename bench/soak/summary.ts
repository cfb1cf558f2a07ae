import { median } from '../harness/statistics.ts';
import type { Table } from '../harness/table.ts';
import { contenders, type Phase, type Sample } from './samples.ts';

/** The rows of a table by title. Each computes its cell from one contender's samples. */
type Rows = Record<string, (samples: readonly Sample[]) => number | undefined>;

type Measure = Exclude<keyof Sample, 'contender' | 'phase' | 'relationsMb'>;

const slowP99Ms = 2_000;
const stalledInsertMs = 1_000;

function valuesOf(samples: readonly Sample[], measure: Measure): number[] {
  return samples.flatMap((sample) => sample[measure] ?? []);
}

function sum(samples: readonly Sample[], measure: Measure): number {
  return samples.reduce((total, sample) => total + (sample[measure] ?? Number.NaN), 0);
}

function medianOf(measure: Measure): Rows[string] {
  return (samples) => median(valuesOf(samples, measure));
}

function maximumOf(measure: Measure): Rows[string] {
  return (samples) => Math.max(...valuesOf(samples, measure));
}

const walPerHandled: Rows[string] = (samples) => sum(samples, 'walBytes') / sum(samples, 'handled');

const phaseRows: Rows = {
  'Until second': maximumOf('second'),
  'Handled/s': medianOf('handledPerSecond'),
  Backlog: medianOf('backlog'),
  'Latency p50, ms': medianOf('latencyP50Ms'),
  'Latency p99, ms': medianOf('latencyP99Ms'),
  'Receive p50, ms': medianOf('receiveP50Ms'),
  'Pages per receive': medianOf('pagesPerReceive'),
  'CPU per receive, ms': medianOf('cpuMsPerReceive'),
  '% of a core': medianOf('percentOfCore'),
  'Disk, MB': medianOf('diskMb'),
  'WAL per handled message, bytes': walPerHandled,
};

const totalRows: Rows = {
  Sent: (samples) => sum(samples, 'sent'),
  Handled: (samples) => sum(samples, 'handled'),
  'WAL per handled message, bytes': walPerHandled,
  'Disk growth, MB': (samples) => samples.at(-1)?.diskMb,
  'Disk per handled message, bytes': (samples) =>
    (1e6 * (samples.at(-1)?.diskMb ?? Number.NaN)) / sum(samples, 'handled'),
};

/** Messages that a stall delays can be handled in the next interval, so the previous interval's inserts count too. */
function slowestInsertMs(samples: readonly Sample[], sample: Sample): number {
  const index = samples.indexOf(sample);
  return Math.max(...valuesOf(samples.slice(Math.max(index - 1, 0), index + 1), 'bareInsertMaxMs'));
}

function worstOf(samples: readonly Sample[]): Sample | undefined {
  return samples.toSorted((one, other) => (other.latencyP99Ms ?? 0) - (one.latencyP99Ms ?? 0))[0];
}

function slowOf(samples: readonly Sample[]): Sample[] {
  return samples.filter(({ latencyP99Ms }) => (latencyP99Ms ?? 0) > slowP99Ms);
}

const stallRows: Rows = {
  'Worst latency p99, ms': (samples) => worstOf(samples)?.latencyP99Ms ?? undefined,
  '  in the interval until second': (samples) => worstOf(samples)?.second,
  '  slowest bare insert in it, ms': (samples) => worstOf(samples)?.bareInsertMaxMs,
  '  in it or the previous one, ms': (samples) => {
    const worst = worstOf(samples);
    return worst && slowestInsertMs(samples, worst);
  },
  Intervals: (samples) => samples.length,
  [`  with a p99 above ${slowP99Ms / 1000} s`]: (samples) => slowOf(samples).length,
  [`  and no bare insert above ${stalledInsertMs / 1000} s`]: (samples) =>
    slowOf(samples).filter((sample) => slowestInsertMs(samples, sample) <= stalledInsertMs).length,
  'Slowest bare insert, ms': maximumOf('bareInsertMaxMs'),
  'Largest backlog': maximumOf('backlog'),
  'Backlog after the recovery': (samples) =>
    samples.findLast(({ phase }) => phase === 'recovery')?.backlog,
};

/** Each contender is summarized by its own samples, so runs with snapshots of different lengths can be joined. */
export function summarize(samples: readonly Sample[]): Table[] {
  const names = Object.values(contenders).filter((name) =>
    samples.some(({ contender }) => contender === name),
  );
  function table(caption: string, rows: Rows, choose: (own: Sample[]) => Sample[]): Table {
    const columns = names.map((name) =>
      choose(samples.filter(({ contender }) => contender === name)),
    );
    return {
      caption,
      columns: ['', ...names],
      rows: Object.entries(rows).map(([title, cellOf]) => [title, ...columns.map(cellOf)]),
    };
  }
  const last = (count: number, phase: Phase) => (own: Sample[]) =>
    own.filter((sample) => sample.phase === phase).slice(-count);
  return [
    // These are five minutes of a full snapshot, and one minute of the other phases.
    table('Before the snapshot', phaseRows, last(2, 'before')),
    table('At the end of the snapshot', phaseRows, last(10, 'held')),
    table('At the end of the recovery', phaseRows, last(2, 'recovery')),
    table('From the start to the end of the snapshot', totalRows, (own) =>
      own.filter(({ phase }) => phase !== 'recovery'),
    ),
    table('Stalls in the whole run', stallRows, (own) => own),
  ];
}
