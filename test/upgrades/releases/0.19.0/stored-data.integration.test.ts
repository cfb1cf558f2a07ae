import { beforeAll, expect, it } from 'vitest';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { useDatabase } from '../../../support/database.ts';
import { readShifted, restoreDump } from '../../fixtures.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

// record.ts shows what 0.19.0 wrote into the database.

const { url, pool } = useDatabase({ isMigrated: false });

beforeAll(async () => {
  await restoreDump(url, readShifted<Fixture>(fixtureFile, 60_000).dump);
  await migrate(url);
});

it('charts the peak of an hour that ended with a smaller backlog', async () => {
  const { rows } = await pool.query(
    `select visible, peak_visible, sent
    from trunkline.backlog_history('orders', now() - interval '4 days', step => '1 hour')
    where sent > 0`,
  );
  expect(rows).toEqual([{ visible: '1', peak_visible: '5', sent: '5' }]);
});

it('delivers the message that was left', async () => {
  const { rows } = await pool.query(`select body from trunkline.receive_message('orders', 10)`);
  expect(rows).toEqual([{ body: 'a' }]);
});
