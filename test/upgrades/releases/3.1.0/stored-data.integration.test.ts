import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../../../src/client/index.ts';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { temporaryRole } from '../../../sql/access/temporary-role.ts';
import { foldAllCountDeltas } from '../../../support/background-work.ts';
import { useDatabase } from '../../../support/database.ts';
import { openSessionAs } from '../../../support/sessions.ts';
import { readShifted, restoreDump } from '../../fixtures.ts';
import { type Fixture, fixtureFile, senderRole } from './fixture.ts';

// record.ts shows what 3.1.0 wrote into the database.

const database = useDatabase({ isMigrated: false });
const { url, pool } = database;
const trunkline = new Trunkline(pool);

beforeAll(async () => {
  await restoreDump(url, readShifted<Fixture>(fixtureFile, 10_000).dump, senderRole);
  await migrate(url);
});

async function select(query: string, ...values: unknown[]): Promise<unknown[]> {
  return (await pool.query(`select ${query}`, values)).rows;
}

it('counts each delete once, whether or not a sample had stored its timings', async () => {
  // A new cluster may not have reached the recorded transaction IDs, and would take the late delete for a sampled one.
  await expect
    .poll(
      () => select('pg_current_xact_id() > max(timed_by) as is_past from trunkline.count_deltas'),
      { interval: 1 },
    )
    .toEqual([{ is_past: true }]);
  const readObjective = () =>
    select(`on_time, late, overdue from trunkline.queue_objective('timed', within => '1 hour')`);
  const expected = [{ on_time: '3', late: '0', overdue: '0' }];
  expect(await readObjective()).toEqual(expected);
  await foldAllCountDeltas(pool);
  expect(await readObjective()).toEqual(expected);
});

it.each([
  { queueName: 'recent', table: 'queue_statistics', unit: 'minute' },
  { queueName: 'hourly', table: 'hourly_statistics', unit: 'hour' },
])('judges a past $unit by the age of its oldest message', async ({ queueName, table, unit }) => {
  // The message itself would also show its age.
  await trunkline.purgeQueue({ queueName });
  const readOverdue = (within: string) =>
    select(
      `overdue
      from (select date_trunc('${unit}', min(sampled_at), 'UTC') from trunkline.${table} where queue_name = $1)
        as period (start),
      trunkline.queue_objective($1, start, start + interval '1 ${unit}', $2)`,
      queueName,
      within,
    );
  expect(await readOverdue('5 hours')).toEqual([{ overdue: '0' }]);
  expect(await readOverdue('2 hours')).toEqual([{ overdue: null }]);
});

it('delivers what was stored at a commit in order, and still drops its duplicates', async () => {
  const sender = await openSessionAs(database, senderRole);
  // Under serializable, only the topic's record of its changed scope finds an ID of the earlier scope.
  await sender.query(`
    begin isolation level serializable;
    select trunkline.send_at_commit('orders.fifo', 'duplicate', null, null, 'g', 'sent');
    select trunkline.publish_at_commit('events.fifo', 'duplicate', null, null, 'g', 'published');
    select trunkline.publish_at_commit('rescoped.fifo', 'duplicate', null, null, 'g', 'rescoped');
    select trunkline.send_at_commit('orders.fifo', 'new', null, null, 'g', 'new');
    select trunkline.publish_at_commit('events.fifo', 'newer', null, null, 'g', 'newer');
    commit`);
  expect(
    await select(`body, message_attributes from trunkline.receive_message('orders.fifo', 10)`),
  ).toMatchObject([
    { body: 'sent', message_attributes: { kind: { StringValue: 'order' } } },
    { body: 'published', message_attributes: { kind: { StringValue: 'event' } } },
    { body: 'new' },
    { body: 'newer' },
  ]);
  // This is a standard queue, so only the topic can have dropped the duplicate.
  expect(await select(`body from trunkline.receive_message('audit', 10)`)).toEqual([
    { body: 'rescoped' },
  ]);
});

it('keeps a grant with its role, although another role has the recorded OID', async () => {
  const other = await temporaryRole(pool);
  await pool.query(`
    select trunkline.grant_queues('${other}', 'timed', '{send}');
    update trunkline.queue_grants set role_id = '${other}'::regrole where role_name = '${senderRole}'`);
  const sendAs = async (role: string) => {
    const session = await openSessionAs(database, role);
    return await session.query(
      `select trunkline.send_message('orders.fifo', 'a', null, null, 'h', 'a')`,
    );
  };
  await expect(sendAs(other)).rejects.toMatchObject({ code: '42501' });
  await expect(sendAs(senderRole)).resolves.toMatchObject({ rowCount: 1 });

  await pool.query('select trunkline._forget_dropped_roles()');
  expect(
    await select(
      'role_id::regrole::text as role from trunkline.queue_grants where role_name = $1',
      senderRole,
    ),
  ).toEqual([{ role: senderRole }]);
});
