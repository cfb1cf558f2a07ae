import type { JobOptions } from '../../src/client/index.ts';

export interface Workload {
  concurrency: number;
  handlerMs: number;
}

/** How a backlog differs from the default. */
export interface Variation {
  attempts?: number;
  /** One job in so many has failed once, and is due again. */
  retryEvery?: number;
  limits?: JobOptions['limits'];
  /** The number of groups over which the jobs are spread. */
  groups?: number;
  isTransactional?: boolean;
  /** Every handler throws, and its job is due again in an hour. */
  fails?: boolean;
  /** The number of kinds, which share the concurrency. */
  kinds?: number;
}

export interface Case extends Variation {
  /** Its name for `--only`. */
  cell: string;
  title: string;
  /** Replaces that of the workload. */
  concurrency?: number;
  /** The packages of the peers that have such an option. */
  peers: readonly string[];
}

const both = ['graphile-worker', 'pg-boss'];
const single: Case = { cell: 'attempts', title: '`attempts: 1`', attempts: 1, peers: both };

/** The first case of a workload is its default, with which the others are compared. */
export const workloads: (Workload & { cases: Case[] })[] = [
  {
    concurrency: 10,
    handlerMs: 0,
    cases: [
      { cell: 'default', title: '**Empty handlers, concurrency 10**', peers: both },
      single,
      { cell: 'retries', title: 'All jobs are retries', retryEvery: 1, peers: both },
      { cell: 'retries', title: 'One job in 20 is a retry', retryEvery: 20, peers: both },
      { cell: 'limits', title: '`maxInFlight`', limits: { maxInFlight: 1_000 }, peers: [] },
      { cell: 'limits', title: '`maxPerSecond`', limits: { maxPerSecond: 100_000 }, peers: [] },
      {
        cell: 'limits',
        title: '`maxInFlightPerGroup`',
        limits: { maxInFlightPerGroup: 50 },
        groups: 1_000,
        peers: ['pg-boss'],
      },
      {
        cell: 'concurrency',
        title: '`maxInFlight`, concurrency 500',
        limits: { maxInFlight: 1_000 },
        concurrency: 500,
        peers: [],
      },
      {
        cell: 'transactional',
        title: '`transactionalHandler`',
        isTransactional: true,
        peers: ['pg-boss'],
      },
      { cell: 'failures', title: 'All jobs fail', fails: true, peers: both },
      {
        cell: 'kinds',
        title: "30 kinds under a Worker's `concurrency`",
        kinds: 30,
        peers: ['graphile-worker'],
      },
    ],
  },
  {
    concurrency: 100,
    handlerMs: 20,
    cases: [
      { cell: 'default', title: '**Handlers of 20 ms, concurrency 100**', peers: both },
      single,
    ],
  },
];
