import type { Pool } from 'pg';
import { applyQueues } from '../../../src/admin/declared-queues/apply.ts';
import { withJobs } from '../../../src/admin/declared-queues/jobs.ts';
import { planSchedules } from '../../../src/admin/schedules/plan-schedules.ts';
import { type Jobs, Trunkline } from '../../../src/client/index.ts';
import { createQueueDatabase } from '../../../src/engine/queue-database.ts';
import { Databases } from '../../../src/engine/routing/databases.ts';
import { defaults } from '../../../src/sqs/defaults.ts';

/**
 * Deploys jobs on a test's pool, where the deploy is not the subject. The public `applyQueues` opens two connections,
 * which compile their functions again and so cost more than most tests.
 */
export async function deployJobs(pool: Pool, jobs: Jobs): Promise<void> {
  const main = createQueueDatabase(
    { name: 'main', takesNewQueues: true, queuePatterns: [] },
    { requests: pool, polling: pool, maintenance: pool },
    { ...defaults, warn() {} },
  );
  const server = { accountId: '000000000000', region: 'us-east-1' };
  const context = { ...server, databases: new Databases([main]), log() {} };
  const declared = await withJobs({ queues: [], schedules: [] }, jobs, context);
  const steps = [...(await planSchedules(declared.schedules, context, false)), ...declared.steps];
  await applyQueues(pool, declared.queues, {
    ...server,
    async after(executor) {
      for (const step of steps) {
        await step.apply(new Trunkline(executor), executor);
      }
    },
  });
}
