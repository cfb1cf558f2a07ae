import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../../../src/client/index.ts';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { useDatabase } from '../../../support/database.ts';
import { readShifted, restoreDump } from '../../fixtures.ts';
import { creatorRole, type Fixture, fixtureFile, readState } from './fixture.ts';

// record.ts shows what 0.4.0 wrote into the database.

const { url, pool } = useDatabase({ isMigrated: false });
const trunkline = new Trunkline(pool);
let fixture: Fixture;
let upgradedState: unknown;

beforeAll(async () => {
  fixture = readShifted(fixtureFile, 0);
  await restoreDump(url, fixture.dump, creatorRole);
  await migrate(url);
  upgradedState = await readState(pool);
});

async function receive(queueName: string): Promise<string[]> {
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  return messages.map(({ body }) => body);
}

it('reports the same limits, keys, retries and schedules', async () => {
  // The owner's schedules belong to whoever owns the restored schema.
  const { rows } = await pool.query('select to_json(current_user)::text as owner');
  const expected = JSON.stringify(fixture.state).replaceAll('"postgres"', rows[0].owner);
  expect(upgradedState).toMatchObject(JSON.parse(expected));
  expect(Object.values(fixture.state).map((rows) => rows.length)).toEqual([4, 5, 4]);
});

it('keeps the keys of waiting messages', async () => {
  const keyed = { queueName: 'keyed', messageBody: 'second' };
  expect(await trunkline.sendKeyedMessage({ ...keyed, messageKey: 'kept' })).toMatchObject({
    outcome: 'kept',
  });
  expect(await trunkline.cancelKeyedMessage({ queueName: 'keyed', messageKey: 'debounced' })).toBe(
    true,
  );
});

it('counts the slot of a message in flight until it is deleted', async () => {
  expect(await receive('limited')).toEqual([]);
  await trunkline.deleteMessage({ queueName: 'limited', receiptHandle: fixture.receiptHandle });
  expect(await receive('limited')).toHaveLength(1);
});

it('expedites a retrying message', async () => {
  await pool.query(
    `select trunkline.expedite_messages('retrying', array(
      select message_id from trunkline.queue_messages where retry_at is not null
    ))`,
  );
  expect(await receive('retrying')).toEqual(['failed']);
});

it("sends a due schedule with its creator's privileges", async () => {
  await trunkline.runMaintenance();
  expect(await receive('scheduled')).toEqual(['due']);
});
