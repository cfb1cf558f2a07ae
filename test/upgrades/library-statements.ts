import { Pool } from 'pg';
import { expect, vi } from 'vitest';
import { findJobsStatement } from '../../src/client/jobs/find-jobs.ts';
import type { Job } from '../../src/client/jobs/types.ts';
import { keyStatements } from '../../src/client/requests/keys/statements.ts';
import { statements as scheduleStatements } from '../../src/client/requests/schedules/statements.ts';
import { statements } from '../../src/client/requests/statements.ts';
import { statements as topicStatements } from '../../src/client/requests/topics/statements.ts';
import { IdleChecks } from '../../src/client/watcher/idle-checks.ts';
import { MigrationCheck } from '../../src/client/worker/migration-check.ts';
import { DedicatedFeed } from '../../src/core/watcher/commit-feed.ts';

export const libraryStatements: string[] = [
  ...[statements, keyStatements, scheduleStatements, topicStatements].flatMap(Object.values),
  findJobsStatement,
];

/** Runs the statements that the library does not export. Those of a whole Worker would vary from run to run. */
export async function exerciseLibrary(
  { url, pool }: { url: string; pool: Pool },
  job: Job<unknown>,
): Promise<void> {
  await job.sendEach([{ key: 'a' }, { key: 'b' }]);
  new MigrationCheck([job], () => true).start();
  // A check looks ahead only while the watcher reports every commit.
  for (const completeSinceMs of [0, Infinity]) {
    const onChecked = vi.fn();
    const checks = new IdleChecks(pool, 10, {
      completeSinceMs,
      lastCheckOf: () => undefined,
      onChecked,
    });
    const remove = checks.add(job.name, () => {});
    await vi.waitFor(() => expect(onChecked).toHaveBeenCalled(), 20_000).finally(remove);
  }
  // A feed polls, blocks or listens.
  const feed = new DedicatedFeed(() => new Pool({ connectionString: url }));
  try {
    const { cursor } = await feed.read(null, [], false);
    await feed.read(cursor, [], true);
    await feed.read(cursor, [], false, () => {});
  } finally {
    feed.disconnect();
  }
}
