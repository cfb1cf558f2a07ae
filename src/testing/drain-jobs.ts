import { databaseOf, toConnection } from '../client/database.ts';
import type { Consumer, DatabaseSource, Executor, Jobs } from '../client/index.ts';
import { consumerOptionsOf } from '../client/jobs/consumer-options.ts';
import { isJob, listJobs, withHooks } from '../client/jobs/list-jobs.ts';
import type { DeliveryLimit } from './delivery-limit.ts';
import { drain } from './drain.ts';
import type { JobOutcome } from './types.ts';

export function hasJobs(given: unknown): given is Jobs {
  return Object.values(Object(given)).some(isJob);
}

/** Drains each job in turn, until a whole round finds nothing. */
export async function drainJobs(
  library: { Consumer: typeof Consumer; DatabaseSource: typeof DatabaseSource },
  testDatabase: Executor,
  given: Jobs,
  limit: DeliveryLimit,
): Promise<JobOutcome[]> {
  const jobs = withHooks(listJobs(given));
  // A job brings its own pool, which may lead to the developer's database.
  const expected = await identify(testDatabase);
  for (const { name, '~job': job } of jobs) {
    if ((await identify(toConnection(databaseOf(job.trunkline)))) !== expected) {
      throw new Error(
        `The job ${name} is not on the test database. Point your pool at its url before you import the jobs.`,
      );
    }
  }
  const outcomes: JobOutcome[] = [];
  for (let before = -1; outcomes.length > before; ) {
    before = outcomes.length;
    for (const job of jobs) {
      const options = consumerOptionsOf(job, library.DatabaseSource);
      for (const outcome of await drain(library, options, limit)) {
        outcomes.push({ ...outcome, queueName: job.name });
      }
    }
  }
  return outcomes;
}

async function identify(database: Executor): Promise<unknown> {
  const text = 'select current_database() || extract(epoch from pg_postmaster_start_time())';
  const { rows } = await database.query(text, []);
  // The application's driver may rename columns.
  return Object.values(rows[0] ?? {})[0];
}
