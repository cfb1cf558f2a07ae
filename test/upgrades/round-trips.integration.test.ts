import { Client } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { migrate } from '../../src/postgres/migrate/migrate.ts';
import { useDatabase } from '../support/database.ts';
import { readFixture, restore } from './format-3/fixture.ts';

const database = useDatabase({ isMigrated: false });

it('upgrades 0.3.0 in fewer than 60 round trips under exclusive locks', async () => {
  await restore(database.url, readFixture(0).dump);
  const query = vi.spyOn(Client.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  await migrate(database.url);

  const statements = query.mock.calls.map(([text]) => String(text));
  const first = statements.findIndex((text) => text.includes('lock table'));
  const roundTrips = statements.indexOf('commit') - first + 1;
  expect(first).toBeGreaterThan(0);
  expect(roundTrips).toBeGreaterThan(3);
  expect(roundTrips).toBeLessThan(60);
});
