import { expect, it } from 'vitest';
import { migrate } from '../../src/postgres/migrate/migrate.ts';
import { useDatabase } from '../support/database.ts';
import { untilStatementsWait } from '../support/locks.ts';
import { openParty } from '../support/sessions.ts';
import { readShifted, restoreDump } from './fixtures.ts';
import { creatorRole, type Fixture, fixtureFile } from './format-4-0.5.1/fixture.ts';
import {
  countErrors,
  createDatabase,
  type Database,
  upgrade,
  useClusters,
} from './logical-replica.ts';

const database = useDatabase({ isMigrated: false });
const clusters = useClusters();

const restore = (url: string) =>
  restoreDump(url, readShifted<Fixture>(fixtureFile, 0).dump, creatorRole);

const create = (name: string, body: string) =>
  `select trunkline.create_schedule('${name}', topic_name => 'events', message_body => '${body}', cron => '0 0 1 1 *')`;

async function readBodies({ pool }: Pick<Database, 'pool'>, name: string): Promise<string[]> {
  const { rows } = await pool.query('select body from trunkline.schedules where name = $1', [name]);
  return rows.map(({ body }) => body);
}

it('keeps names unique, also for calls that waited for the upgrade', async () => {
  await restore(database.url);
  // The upgrade stops at its last step, with all its locks.
  await database.pool.query(
    `create function public.hold() returns trigger language plpgsql set lock_timeout = 0
      as $$ begin perform pg_advisory_xact_lock_shared(1); return null; end $$;
    create trigger hold after delete on trunkline.initialized_roles execute function public.hold()`,
  );
  const [holder, replacer, creator] = [
    await openParty(database),
    await openParty(database),
    await openParty(database),
  ];
  await holder.client.query('select pg_advisory_lock(1)');
  const migrated = migrate(database.url);
  await untilStatementsWait(database.pool);
  const calls = [
    replacer.client.query(create('yearly', 'replaced')),
    creator.client.query(create('new', 'first')),
  ];
  await Promise.all([replacer.untilBlocked(), creator.untilBlocked()]);
  await holder.client.query('select pg_advisory_unlock(1)');
  await Promise.all([migrated, ...calls]);
  await database.pool.query(create('new', 'second'));
  expect(await readBodies(database, 'yearly')).toEqual(['replaced']);
  expect(await readBodies(database, 'new')).toEqual(['second']);
}, 120_000);

it('replicates schedules while only the replica is upgraded, and afterwards', async () => {
  const [primary, replica] = (await Promise.all(
    clusters.map((cluster) => createDatabase(cluster, restore)),
  )) as [Database, Database];
  await primary.pool.query('create publication schedules for table trunkline.schedules');
  await replica.pool.query(
    `create subscription copy connection '${primary.url}' publication schedules with (copy_data = false)`,
  );
  async function change(body: string, deleted: string): Promise<void> {
    await primary.pool.query(
      `select trunkline.delete_schedule('${deleted}'); ${create('yearly', body)}`,
    );
    await expect.poll(() => readBodies(replica, 'yearly'), { timeout: 60_000 }).toEqual([body]);
    expect(await readBodies(replica, deleted)).toEqual([]);
  }
  await upgrade(replica);
  await change('before', 'due');
  await primary.pool.query(create('new', 'first'));
  await upgrade(primary);
  await change('after', 'later');
  expect(await countErrors(replica)).toBe(0);

  // The name of this one has not been replicated.
  await replica.pool.query('drop subscription copy');
  await replica.pool.query(create('new', 'second'));
  expect(await readBodies(replica, 'new')).toEqual(['second']);
}, 240_000);
