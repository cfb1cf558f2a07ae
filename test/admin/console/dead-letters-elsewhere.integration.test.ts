import { expect, it } from 'vitest';
import { DeadLetterShares } from '../../../src/admin/console/statistics/dead-letter-shares.ts';
import { QueueStatsReader } from '../../../src/admin/console/statistics/queue-stats.ts';
import { useTwoDatabases } from '../../support/two-databases.ts';
import { createQueue } from './pages.ts';
import { createSource, fail } from './shared-dead-letters.ts';

const { main, openDatabases, move, endMoves } = useTwoDatabases();
const accountId = '000000000000';

it('counts by source in a dead-letter queue that lives in another database', async () => {
  await createQueue(main.pool, 'failed', { MessageRetentionPeriod: 3_600 });
  await createSource(main.pool, 'billing', 'failed');
  await createSource(main.pool, 'quiet', 'failed');
  await move('failed', 'second');
  await endMoves();
  await fail(main.pool, 'billing', 2);

  const opened = openDatabases();
  const queues = await new QueueStatsReader(opened.main.statements, 'main').list(accountId, '');
  const queue = { messageCount: 2, retentionSeconds: 3_600, isShared: true };
  await expect
    .poll(async () =>
      Object.fromEntries(await new DeadLetterShares(opened.databases).of(accountId, queues)),
    )
    .toEqual({
      billing: { waiting: 2, queue },
      quiet: { waiting: 0, queue },
    });
});
