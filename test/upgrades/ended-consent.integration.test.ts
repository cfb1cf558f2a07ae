import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { extractCommit, isInHistory } from './released-build.ts';
import { useTemplate } from './templates.ts';

const release110 = '9aa5c77f';
const copy110 = useTemplate(async (url) => {
  const migrationsDirectory = join(await extractCommit(release110), 'migrations');
  await migrate(url, undefined, {
    release: { ...thisRelease, version: '1.1.0', migrationsDirectory },
  });
});
const addKey = `insert into trunkline.access_keys values ('id', '', '', '', '{}', true, now())`;

describe.runIf(prerequisite('The git history', isInHistory(release110))).each([
  { when: 'before', status: 'access_denied' },
  { when: 'after', status: 'active' },
])('An anonymous subscription, with a first key $when the upgrade', ({ when, status }) => {
  it(`has the status ${status}`, async () => {
    const { pool, url } = await copy110();
    await pool.query(`
      select trunkline.create_topic('news'), trunkline.create_queue('reader');
      select trunkline.subscribe('news', 'reader');
      update trunkline.subscriptions set authority = 'open'`);
    if (when === 'before') {
      await pool.query(addKey);
    }
    await migrate(url);
    if (when === 'after') {
      await pool.query(addKey);
      // A repair of the schema is no upgrade from before 2.0.0.
      await pool.query('drop function trunkline._protect_long_retention');
      await migrate(url);
    }
    const { rows } = await pool.query('select status from trunkline.topic_subscriptions');
    expect(rows).toEqual([{ status }]);
  });
});
