import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { foldAllCountDeltas } from '../support/background-work.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { rowsWith } from '../support/stored-text.ts';
import { buildCommit, isInHistory } from './released-build.ts';
import { copyDatabase } from './templates.ts';

const release110 = '9aa5c77f';
const release300 = '3da26b063641a08a632384304b12fc4507a0468c';
const { url, pool } = useDatabase({ isMigrated: false });

async function install(commit: string, databaseUrl: string): Promise<void> {
  const { command } = await buildCommit(commit);
  await promisify(execFile)(process.execPath, [command, 'migrate'], {
    env: { ...process.env, DATABASE_URL: databaseUrl },
  });
}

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
    await install(release110, url);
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

it.runIf(prerequisite('The git history', isInHistory(release300)))(
  'erases the dead letters of queues that were deleted under 3.0.0',
  async () => {
    const { url, pool } = await copyDatabase('template0');
    await install(release300, url);
    const create = (name: string, target: string) => `
      select trunkline.create_queue('${name}', '{"RedrivePolicy": {"deadLetterTargetArn": "${target}", "maxReceiveCount": 1}}');`;
    const fail = (name: string) => `
      select trunkline.dead_letter_message('${name}', receipt_handle, 'no') from trunkline.receive_message('${name}');`;
    await pool.query(`
      select trunkline.create_queue(name) from unnest('{counted,archived,archived-too,archived-long-ago,last,empty}'::text[]) as name;
      ${create('shop-counted', 'counted')}
      ${create('shop-deleted-later', 'archived-too')}
      ${create('shop-ancient', 'archived-long-ago')}
      delete from trunkline.event_log;
      ${create('first', 'last')}
      ${create('shop-archived', 'archived')}
      ${create('shop-passed-on', 'first')}
      ${create('shop-healthy', 'empty')}
      select trunkline.send(name, 'ada@example.com') from trunkline.queues where name ~ '^shop-[acdp]';
      ${['shop-counted', 'shop-archived', 'shop-ancient', 'shop-deleted-later', 'shop-passed-on', 'first'].map(fail).join('')}
      select trunkline.set_archive_retention(name, 3600) from trunkline.queues where name ~ '^archived';
      select trunkline.delete_message(name, receipt_handle)
      from unnest('{archived,archived-too,archived-long-ago}'::text[]) as name, trunkline.receive_message(name);
      select trunkline.delete_queue(name) from trunkline.queues where name ~ '^(shop-[^d]|first)'`);
    await foldAllCountDeltas(pool);

    await migrate(url);
    await pool.query(`select trunkline.delete_queue('shop-deleted-later')`);
    await expect(
      pool.query(`select trunkline.erase_matching('{"text": "ada"}', 'shop-healthy')`),
    ).rejects.toMatchObject({ code: 'TQ001' });
    const erase = async () =>
      (
        await pool.query(
          `select queue_name from trunkline.erase_matching('{"text": "ada@example.com"}', 'shop-*')`,
        )
      ).rows.map((row) => row.queue_name);
    expect(await erase()).toEqual(['archived', 'archived-too', 'counted', 'last']);

    const manual = await readFile(
      new URL('../../docs/operations/upgrading.md', import.meta.url),
      'utf8',
    );
    await pool.query(
      /### Queues deleted before 3\.1\.0.*?```sql\n(.*?)```/s.exec(manual)?.[1] ?? '',
    );
    expect(await erase()).toEqual(['archived-long-ago']);
    expect(await rowsWith(pool, 'ada@example.com')).toEqual([]);
  },
  300_000,
);
