import type {
  DatabaseSource,
  DatabaseSourceOptions,
} from '../consumer/database/database-source.ts';
import { withLockTimeout } from '../consumer/database/lock-waits.ts';
import type { Connections } from '../consumer/database/pools/connections.ts';
import type { CallOptions, ReceiveRequest } from '../consumer/source.ts';
import { backgroundOf } from '../database/background-work.ts';
import { type DatabaseLike, databaseOf, toConnection } from '../database/database.ts';
import type { AnyJob } from '../jobs/types.ts';
import type { Message } from '../requests/message.ts';
import { readCommitted } from '../requests/read-committed.ts';
import { statements } from '../requests/statements.ts';
import { call, onlyResult } from '../shared/call.ts';
import type { Executor } from '../shared/executor.ts';
import type { Trunkline } from '../trunkline/trunkline.ts';
import { ProgressWriter } from './progress-writer.ts';

/** An operator can turn the archive off at any time. */
const archiveCheckIntervalMs = 1_000;

const resultFunctions = [
  'trunkline._pass_job_results(text, text)',
  'trunkline._add_job_result(text, text, text)',
];
const progressFunctions = ['trunkline._store_job_progress(text, json)'];

/** Returns null for a missing function. A call that failed instead would leave an error in the database's log. */
const mayExecute = `
select json_agg(has_function_privilege(to_regprocedure(signature), 'execute'))::text as result
from json_array_elements_text($1::text::json) as signature`;

interface Reporting {
  source: DatabaseSource<DatabaseLike>;
  progress: ProgressWriter | undefined;
}

/**
 * Returns the source of a job that has a result or progress. Its receives fail while those could not be stored, so the
 * consumer takes no job, says why, is not healthy, and keeps trying.
 */
export function createReportingSource(
  Source: typeof DatabaseSource,
  job: AnyJob,
  { poolSize }: DatabaseSourceOptions,
): Reporting {
  const { trunkline, options } = job['~job'];
  const database = databaseOf(trunkline);
  let checkedAtMs: number | undefined;

  async function check(executor: Executor): Promise<void> {
    if (checkedAtMs === undefined) {
      await requireFunctions(executor, job);
    } else if (!options.result || performance.now() - checkedAtMs < archiveCheckIntervalMs) {
      return;
    }
    if (options.result) {
      await call(executor, statements.passJobResults, [job.name, {}]);
    }
    checkedAtMs = performance.now();
  }

  class ReportingSource extends Source<DatabaseLike> {
    override async receive(request: ReceiveRequest, given?: CallOptions): Promise<Message[]> {
      try {
        await check(executorFor(given?.signal ?? request.signal));
        given?.signal.throwIfAborted();
        return await super.receive(request, given);
      } catch (error) {
        checkedAtMs = undefined;
        throw error;
      }
    }

    override async settle(): Promise<void> {
      await progress?.settle();
      await super.settle();
    }
  }

  const source = new ReportingSource(trunkline as Trunkline, job.name, { poolSize });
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

async function requireFunctions(executor: Executor, { name, '~job': job }: AnyJob): Promise<void> {
  const { result, progress } = job.options;
  const needed = [...(result ? resultFunctions : []), ...(progress ? progressFunctions : [])];
  const granted = onlyResult(await call<(boolean | null)[]>(executor, mayExecute, [needed]));
  const problem = `The job ${name} cannot run, because its ${result ? 'result' : 'progress'} would be lost`;
  if (granted.includes(null)) {
    throw new Error(
      `${problem}: the schema is older than the library. To upgrade it, call migrate(url, { jobs }) or run \`trunkline migrate\`.`,
    );
  }
  if (granted.includes(false)) {
    throw new Error(
      `${problem}: the worker's role may not store it. An administrator can allow that with: grant execute on function ${needed.join(', ')} to <role>`,
    );
  }
}
