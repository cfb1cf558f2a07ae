import { beforeAll, expect, it } from 'vitest';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { useDatabase } from '../../../support/database.ts';
import { readShifted, restoreDump } from '../../fixtures.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

// record.ts shows what 1.0.0 wrote into the database.

const { url, pool } = useDatabase({ isMigrated: false });

beforeAll(async () => {
  await restoreDump(url, readShifted<Fixture>(fixtureFile, 10_000).dump);
  await migrate(url);
});

it('reports the sampled age of the oldest message in flight', async () => {
  // A lower limit lets a small queue be sampled, and the messages themselves would now give another age.
  await pool.query(`
    create or replace function trunkline._max_counted_hidden() returns bigint immutable return 2;
    update trunkline.messages set received_at = now() where receive_count = 1`);
  const { rows } = await pool.query(
    `select visible, in_flight, extract(hour from oldest_in_flight_age) as hours from trunkline.queue_backlog`,
  );
  expect(rows).toEqual([{ visible: '1', in_flight: '3', hours: '1' }]);
});

it('delivers the message that was left', async () => {
  const { rows } = await pool.query(`select body from trunkline.receive_message('orders', 10)`);
  expect(rows).toEqual([{ body: 'a' }]);
});
