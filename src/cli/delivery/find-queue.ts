import type { Pool } from 'pg';
import type { RecordingReport } from '../../client/consumer/crashes/recording.ts';
import { DatabaseSource, Trunkline } from '../../client/index.ts';
import { abortable } from '../../core/timers.ts';
import { type DatabaseWait, withDatabase } from '../../postgres/connections/connect.ts';
import { CommandError } from '../command-error.ts';

const deadlineMs = 10_000;

export interface SourceDatabase {
  name: string;
  pool: Pool;
  wait: DatabaseWait;
}

export interface SourceQueue {
  name: string;
  arn: string;
  trunkline: Trunkline<Pool>;
}

/** Finds the database where the role can receive from a queue. It reads no table, so a queue grant is enough. */
export async function findQueue(
  databases: readonly SourceDatabase[],
  name: string,
): Promise<SourceQueue> {
  let failure: unknown;
  for (const { pool, wait } of databases) {
    try {
      const { node, ...queue } = await withDatabase(wait, () => inspect(new Trunkline(pool), name));
      const home = databases.find((database) => database.name === node);
      return home === undefined ? queue : { ...queue, trunkline: new Trunkline(home.pool) };
    } catch (error) {
      failure ??= Object(error).code === 'QueueDoesNotExist' ? undefined : error;
    }
  }
  throw failure ?? new CommandError(`The queue ${name} does not exist.`);
}

/** `node` is set if a cluster has routed the calls to another node. */
async function inspect(
  trunkline: Trunkline<Pool>,
  name: string,
): Promise<SourceQueue & { node: string | undefined }> {
  let node: string | undefined;
  const onReport = (report?: RecordingReport): void => {
    node = report?.routedTo?.name;
  };
  const signal = AbortSignal.timeout(deadlineMs);
  // A look takes no message, but fails as a receive would: without the privilege, or if the queue is only forwarded.
  const exchange = { mode: 'look', finished: [], freeSlots: 0, onReport } as const;
  const request = { maxNumberOfMessages: 1, visibilityTimeout: 0, waitTimeSeconds: 0, exchange };
  const look = new DatabaseSource(trunkline, name).receive({ ...request, signal }, { signal });
  const attributes = look.then(() => trunkline.getQueueAttributes({ queueName: name }));
  const { QueueArn: arn = '' } = await abortable(attributes, signal).catch((error: unknown) => {
    throw signal.aborted ? new CommandError('The database did not respond in time.') : error;
  });
  return { name, arn, trunkline, node };
}
