import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { openSessionAs } from '../support/sessions.ts';
import { buildCommit, isInHistory } from './released-build.ts';

const release0180 = '9ec98f4a';
const database = useDatabase({ isMigrated: false });
const { url, pool } = database;

/** Samples a burst of five messages, and then the one that is left of it. */
async function burstAt(hour: string): Promise<void> {
  await pool.query(`
    select trunkline.send('orders', 'a') from generate_series(1, 5);
    update trunkline.messages set visible_at = '2020-01-01Z';
    select trunkline._sample_statistics(p_now => '2020-01-01 ${hour}:10Z');
    select trunkline.delete_message('orders', receipt_handle) from trunkline.receive_message('orders', 4);
    select trunkline._sample_statistics(p_now => '2020-01-01 ${hour}:20Z')`);
}

it.runIf(prerequisite('The git history', isInHistory(release0180)))(
  'charts the history that 0.18.0 stored, and keeps peaks from the upgrade on',
  async () => {
    const { command } = await buildCommit(release0180);
    await promisify(execFile)(process.execPath, [command, 'migrate'], {
      env: { ...process.env, DATABASE_URL: url },
    });
    const merge = `select trunkline._reap_statistics(1000, '2020-01-10Z')`;
    await pool.query(`select trunkline.create_queue('orders')`);
    await burstAt('01');
    await pool.query(merge);
    await burstAt('02');

    await migrate(url);
    await pool.query(merge);
    const reporter = await openSessionAs(database, 'trunkline_report');
    const { rows } = await reporter.query(
      `select visible, peak_visible, sent
      from trunkline.backlog_history('orders', '2020-01-01 01:00Z', '2020-01-01 03:00Z', '1 hour')`,
    );
    expect(rows).toEqual([
      { visible: '1', peak_visible: '1', sent: '5' },
      { visible: '2', peak_visible: '6', sent: '5' },
    ]);
  },
);
