import { backgroundOf } from '../../core/background-work.ts';
import { call } from '../../core/call.ts';
import type { Executor } from '../../core/executor.ts';
import type {
  DatabaseSource,
  DatabaseSourceOptions,
} from '../consumer/database/database-source.ts';
import { withLockTimeout } from '../consumer/database/lock-waits.ts';
import type { Connections } from '../consumer/database/pools/connections.ts';
import type { CallOptions, ReceiveRequest } from '../consumer/source.ts';
import { type DatabaseLike, databaseOf, toConnection } from '../database/database.ts';
import type { AnyJob } from '../jobs/types.ts';
import type { Message } from '../requests/message.ts';
import { readCommitted } from '../requests/read-committed.ts';
import { statements } from '../requests/statements.ts';
import type { Trunkline } from '../trunkline/trunkline.ts';
import { ProgressWriter } from './progress-writer.ts';

/** An operator can turn the archive off at any time. */
const archiveCheckIntervalMs = 1_000;

interface Reporting {
  source: DatabaseSource<DatabaseLike>;
  progress: ProgressWriter | undefined;
}

/**
 * Returns the source of a job that has a result or progress. Its receives fail while a result could not be stored, so
 * the consumer takes no job, says why, is not healthy, and keeps trying.
 */
export function createResultSource(
  Source: typeof DatabaseSource,
  job: AnyJob,
  { poolSize }: DatabaseSourceOptions,
): Reporting {
  const { trunkline, options } = job['~job'];
  const database = databaseOf(trunkline);
  let checkedAtMs = Number.NEGATIVE_INFINITY;

  async function check(executor: Executor): Promise<void> {
    if (options.result && performance.now() - checkedAtMs >= archiveCheckIntervalMs) {
      await call(executor, statements.passJobResults, [job.name, {}]);
      checkedAtMs = performance.now();
    }
  }

  class ResultSource extends Source<DatabaseLike> {
    override async receive(request: ReceiveRequest, given?: CallOptions): Promise<Message[]> {
      try {
        await check(executorFor(given?.signal ?? request.signal));
        given?.signal.throwIfAborted();
        return await super.receive(request, given);
      } catch (error) {
        checkedAtMs = Number.NEGATIVE_INFINITY;
        throw error;
      }
    }

    override async settle(): Promise<void> {
      await progress?.settle();
      await super.settle();
    }
  }

  const source = new ResultSource(trunkline as Trunkline, job.name, { poolSize });
  const connections = source.transactions as Connections;

  /** Like a heartbeat, its statements use the overflow connection of a full `pg` Pool. */
  function executorFor(signal: AbortSignal): Executor {
    return (
      connections.executor?.(signal, {}) ?? backgroundOf(database).tracked(toConnection(database))
    );
  }

  const progress =
    options.progress &&
    new ProgressWriter(job.name, options.progress, async (reports, signal) => {
      // The handler has the only connection until it commits.
      if (connections.isSingle && options.transactionalHandler) {
        return false;
      }
      const executor = withLockTimeout(readCommitted(executorFor(signal), database));
      await call(executor, statements.storeJobProgress, [job.name, reports]);
      return true;
    });
  return { source, progress };
}
