import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { openSessionAs } from '../support/sessions.ts';
import { extractCommit, isInHistory } from './released-build.ts';

const release300 = '3da26b06';

describe.runIf(prerequisite('The git history', isInHistory(release300)))('after 3.0.0', () => {
  const database = useDatabase({ isMigrated: false });
  const { pool, url } = database;

  it('keeps the groups and the snapshot metric readable for roles that were granted functions one by one', async () => {
    const migrationsDirectory = join(await extractCommit(release300), 'migrations');
    await migrate(url, undefined, {
      release: { ...thisRelease, version: '3.0.0', migrationsDirectory },
    });
    const role = (): Promise<string> => temporaryRole(pool);
    const [direct, group, member] = [await role(), await role(), await role()];
    await pool.query(`
      select trunkline.create_queue('ledger.fifo', '{"FifoQueue": true, "ContentBasedDeduplication": true}');
      select trunkline.send('ledger.fifo', 'a', message_group_id => 'acme');
      select trunkline.fail_message('ledger.fifo', receipt_handle, 'boom', 600)
      from trunkline.receive_message('ledger.fifo');
      grant usage on schema trunkline to ${direct}, ${member};
      grant select on trunkline.message_group_backlog to ${direct}, ${member};
      grant execute on function
        trunkline._report_group_head, trunkline._report_group_depth, trunkline._report_snapshot_metric
      to ${direct}, ${group};
      grant ${group} to ${member}`);
    await migrate(url);

    for (const reader of [direct, member, 'trunkline_report']) {
      const session = await openSessionAs(database, reader);
      const { rows } = await session.query(
        'select *, trunkline._report_snapshot_metric() from trunkline.message_group_backlog',
      );
      expect(rows).toMatchObject([
        { first_receive_count: 1, first_error: null, stuck_since: expect.any(Date) },
      ]);
    }
  });
});
