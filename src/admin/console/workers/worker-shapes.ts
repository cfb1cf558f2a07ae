import Type, { type Static } from 'typebox';

const time = Type.String({ format: 'date-time' });

const identity = {
  workerId: Type.String(),
  host: Type.String(),
  pid: Type.Integer(),
  label: Type.Union([Type.String(), Type.Null()]),
};

/** Its lists and counts cover only the queues that the caller may view. */
const worker = Type.Object({
  ...identity,
  state: Type.Enum(['running', 'stopping']),
  startedAt: time,
  /** How long ago it last reported. */
  silentSeconds: Type.Number(),
  running: Type.Integer(),
  /** How long its longest-running job has run. Null if it is idle. */
  longestSeconds: Type.Union([Type.Number(), Type.Null()]),
  queueCount: Type.Integer(),
  /** Up to 50, the busiest first. */
  queues: Type.Array(
    Type.Object({
      name: Type.String(),
      running: Type.Integer(),
      concurrency: Type.Integer(),
      /** The queue's limit, which all its workers share. */
      maxInFlight: Type.Union([Type.Integer(), Type.Null()]),
      isWaitingAfterCrash: Type.Boolean(),
    }),
  ),
});

const runningJob = Type.Object({
  ...identity,
  queueName: Type.String(),
  /** Null without permission to receive. */
  messageId: Type.Union([Type.String(), Type.Null()]),
  /** Null without a key or that permission, and once the job has ended. */
  messageKey: Type.Union([Type.String(), Type.Null()]),
  startedAt: time,
  runningSeconds: Type.Number(),
});

export const workerList = Type.Object({
  /** Up to 500. */
  workers: Type.Array(worker),
  /** Up to 200. A worker reports only its 20 longest-running ones for each queue. */
  runningJobs: Type.Array(runningJob),
  /** These include what the lists leave out. */
  totals: Type.Object({ workers: Type.Integer(), running: Type.Integer() }),
});

export type ListedWorker = Static<typeof worker>;
export type RunningJob = Static<typeof runningJob>;
export type WorkerList = Static<typeof workerList>;
