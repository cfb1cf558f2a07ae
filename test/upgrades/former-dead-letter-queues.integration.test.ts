import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { foldAllCountDeltas } from '../support/background-work.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { rowsWith } from '../support/stored-text.ts';
import { buildCommit, isInHistory } from './released-build.ts';

const release110 = '9aa5c77f';
const { url, pool } = useDatabase({ isMigrated: false });

/** Gives the queue mail a new dead-letter queue, and leaves a dead letter there. */
async function failInto(name: string): Promise<void> {
  await pool.query(`
    select trunkline.create_queue('${name}'), trunkline.set_archive_retention('${name}', 3600);
    select trunkline.set_queue_attributes('mail', '{"RedrivePolicy": {"deadLetterTargetArn": "${name}", "maxReceiveCount": 1}}');
    select trunkline.send('mail', 'ada@example.com', message_group_id => 'ada');
    select trunkline.dead_letter_message('mail', receipt_handle, 'no') from trunkline.receive_message('mail')`);
}

it.runIf(prerequisite('The git history', isInHistory(release110)))(
  'erases from the dead-letter queues that were replaced under 1.1.0',
  async () => {
    const { command } = await buildCommit(release110);
    await promisify(execFile)(process.execPath, [command, 'migrate'], {
      env: { ...process.env, DATABASE_URL: url },
    });
    await pool.query(`select trunkline.create_queue('mail')`);
    await failInto('folded');
    await foldAllCountDeltas(pool);
    await failInto('unfolded');
    await failInto('archived');
    await pool.query(`
      delete from trunkline.event_log;
      select trunkline.delete_message('archived', receipt_handle) from trunkline.receive_message('archived');
      delete from trunkline.count_deltas where queue_id = (select id from trunkline.queues where name = 'archived')`);
    await failInto('present');

    await migrate(url);
    expect(await new Trunkline(pool).declareJob('mail').erase({ group: 'ada' })).toBe(4);
    expect(await rowsWith(pool, 'ada@example.com')).toEqual([]);
  },
  300_000,
);
