import { median } from '../harness/statistics.ts';
import type { Table } from '../harness/table.ts';

export const messagesPerSecond = 800;

/** The contenders by the names that `--only` takes. Those in a pair share a core on a machine with two. */
export const contenders = {
  standard: 'Trunkline',
  fifo: 'Trunkline FIFO',
  pgmq: 'pgmq',
  'graphile-worker': 'Graphile Worker',
};

export type Kind = keyof typeof contenders;

export type Phase = 'before' | 'held' | 'recovery';

/** What a contender did in one interval: a line of the results file. Null means that there was nothing to measure. */
export interface Sample {
  contender: string;
  phase: Phase;
  /** The end of the interval, counted from the start of the snapshot. */
  second: number;
  sentPerSecond: number;
  handledPerSecond: number;
  /** Messages that were due to be sent and have not been handled. */
  backlog: number;
  /** From the time when a message was due to be sent until it was handled. */
  latencyP50Ms: number | null;
  latencyP99Ms: number | null;
  /** The receives that returned messages. */
  receiveP50Ms: number | null;
  receiveP99Ms: number | null;
  /** All pages that the consumers' connections read, divided by those receives. */
  pagesPerReceive: number | null;
  /** The CPU time of the consumers' backends, divided by those receives. */
  cpuMsPerReceive: number | null;
  /** Of the contender's PostgreSQL and Node.js processes together. */
  percentOfCore: number | null;
  /** By how much the database has grown. */
  diskMb: number;
  walBytesPerMessage: number | null;
  serverMemoryMb: number | null;
  /** The tables and indexes that exceed 1 MB. */
  relationsMb: Record<string, number>;
}

const measures = {
  'Handled/s': 'handledPerSecond',
  Backlog: 'backlog',
  'Latency p50, ms': 'latencyP50Ms',
  'Latency p99, ms': 'latencyP99Ms',
  'Receive p50, ms': 'receiveP50Ms',
  'Pages per receive': 'pagesPerReceive',
  'CPU per receive, ms': 'cpuMsPerReceive',
  '% of a core': 'percentOfCore',
  'Disk, MB': 'diskMb',
  'WAL per message, bytes': 'walBytesPerMessage',
} as const;

const captions: Record<Phase, string> = {
  before: 'Before the snapshot',
  held: 'At the end of the snapshot',
  recovery: 'At the end of the recovery',
};

/** A table for each phase, with the medians of its last samples: five minutes of a full snapshot, or else a minute. */
export function summarize(samples: readonly Sample[]): Table[] {
  const names = Object.values(contenders).filter((name) =>
    samples.some(({ contender }) => contender === name),
  );
  return Object.entries(captions).map(([phase, caption]) => {
    const ofPhase = samples.filter((sample) => sample.phase === phase);
    // A contender that failed earlier has no samples at these times.
    const times = [...new Set(ofPhase.map(({ second }) => second))].slice(
      phase === 'held' ? -10 : -2,
    );
    const last = ofPhase.filter(({ second }) => times.includes(second));
    return {
      caption,
      columns: ['', ...names],
      rows: Object.entries(measures).map(([title, measure]) => [
        title,
        ...names.map((name) =>
          median(
            last
              .filter(({ contender }) => contender === name)
              .flatMap((sample) => sample[measure] ?? []),
          ),
        ),
      ]),
    };
  });
}
