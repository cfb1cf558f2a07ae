export const messagesPerSecond = 800;

/** The contenders by the names that `--only` takes. Those in a pair share a core on a machine with two. */
export const contenders = {
  standard: 'Trunkline',
  fifo: 'Trunkline FIFO',
  pgmq: 'pgmq',
  'graphile-worker': 'Graphile Worker',
  pgque: 'PgQue',
};

export type Kind = keyof typeof contenders;

export type Phase = 'before' | 'held' | 'recovery';

/** What a contender did in one interval: a line of the results file. Null means that there was nothing to measure. */
export interface Sample {
  contender: string;
  phase: Phase;
  /** The end of the interval, counted from the start of the snapshot. */
  second: number;
  sent: number;
  handled: number;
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
  /** The slowest durable insert into a plain table of the same PostgreSQL. */
  bareInsertMaxMs: number;
  /** All pages that the consumers' connections read, divided by those receives. */
  pagesPerReceive: number | null;
  /** The CPU time of the consumers' backends, divided by those receives. */
  cpuMsPerReceive: number | null;
  /** Of the contender's PostgreSQL and Node.js processes together. */
  percentOfCore: number | null;
  /** By how much the database has grown. */
  diskMb: number;
  walBytes: number;
  serverMemoryMb: number | null;
  /** The tables and indexes that exceed 1 MB. */
  relationsMb: Record<string, number>;
}
