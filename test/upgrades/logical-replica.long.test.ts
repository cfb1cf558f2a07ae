import { describe, expect, it, onTestFinished } from 'vitest';
import { reasonAgainstUse } from '../../src/migrator/migrate.ts';
import type { EmbeddedPostgres } from '../../src/server/embedded/index.ts';
import { describeSchema } from '../support/schema-description.ts';
import {
  countErrors,
  createDatabase,
  type Database,
  makeNext,
  placeOrder,
  refreshAndCompare,
  setUp,
  upgrade,
  useClusters,
} from './logical-replica.ts';
import { makeRelease } from './made-up-release.ts';

const clusters = useClusters();

/** Removes the rows that the upgrade converts, since the replica would stop at those before the history arrives. */
async function setUpWithNothingToConvert(): Promise<{ primary: Database; replica: Database }> {
  const databases = await setUp(clusters);
  await databases.primary.pool.query(
    `update trunkline.queues set dead_letter_target_arn = null, max_receive_count = null;
    update trunkline.messages set dead_letter_source_arn = null;
    update trunkline.settings set has_app_role = false;
    delete from trunkline.count_deltas;
    delete from trunkline.queue_grants;
    -- Every upgrade rewrites this table, which has gained a column. An unlogged table is not published.
    alter table trunkline.initialized_roles set unlogged`,
  );
  return databases;
}

/** Waits for the primary's migration history on the replica. It cannot apply messages yet: they have a new column. */
async function expectHistory(primary: Database, replica: Database): Promise<void> {
  const history = async ({ pool }: Database) =>
    (await pool.query('select name from trunkline.schema_migrations order by name')).rows;
  await expect.poll(() => history(replica), { timeout: 80_000 }).toEqual(await history(primary));
}

describe('An upgrade with a logical replica', { timeout: 240_000 }, () => {
  it('is repaired on the replica when the primary went first, although the history has arrived', async () => {
    const { primary, replica } = await setUpWithNothingToConvert();
    await upgrade(primary);
    await expectHistory(primary, replica);
    await placeOrder(primary);
    expect(await reasonAgainstUse(replica.pool)).toMatch(
      /upgraded first\. Run `trunkline migrate`/,
    );
    expect(await upgrade(replica)).toContain('Repaired a schema');
    expect(await reasonAgainstUse(replica.pool)).toBeUndefined();
    await refreshAndCompare(primary, replica);

    // This release's own rows cannot be applied, so the subscription stops until the replica follows.
    const next = await makeNext();
    const errors = await countErrors(replica);
    await upgrade(primary, next);
    await expect.poll(() => countErrors(replica)).toBeGreaterThan(errors);
    await upgrade(replica, next);
    await refreshAndCompare(primary, replica);
  });

  it('catches up when the primary went first and converted rows', async () => {
    const { primary, replica } = await setUp(clusters);
    const errors = await countErrors(replica);
    await upgrade(primary);
    await expect.poll(() => countErrors(replica)).toBeGreaterThan(errors);
    await upgrade(replica);
    await refreshAndCompare(primary, replica);
  });

  it('does not trust a later version that only the replicated history names, even after the subscription is gone', async () => {
    const { primary, replica } = await setUpWithNothingToConvert();
    const next = await makeRelease({ version: '99.0.0' }, (files) =>
      files.write('9001_next.sql', 'create table trunkline.next (id integer primary key);'),
    );
    await upgrade(primary, next);
    await expectHistory(primary, replica);
    await expect(upgrade(replica)).rejects.toThrow(
      /upgraded to Trunkline 99\.0\.0.*of that version here/,
    );

    await replica.pool.query('drop subscription copy');
    await upgrade(replica, next);
    expect(await describeSchema(replica.pool)).toEqual(await describeSchema(primary.pool));
  });
});

it('shows change data capture the documented number of row changes per message', async () => {
  const database = await createDatabase(clusters[0] as EmbeddedPostgres);
  const { pool } = database;
  await upgrade(database);
  await pool.query(
    `select trunkline.create_queue('captured'), trunkline.create_queue('captured.fifo', '{"FifoQueue": true}');
    create publication everything for all tables;
    create publication without_trunkline for tables in schema public`,
  );
  const settle = async () => {
    await pool.query('call trunkline.run_maintenance()');
    await pool.query('call trunkline.run_maintenance()');
  };
  await settle();
  await pool.query(`select pg_create_logical_replication_slot('capture', 'pgoutput')`);
  onTestFinished(async () => {
    await pool.query(`select pg_drop_replication_slot('capture')`);
  });
  /** Counts inserts, updates and deletes by table, in the protocol of pgoutput. */
  const capture = async (publication: string, how: 'get' | 'peek') => {
    const { rows } = await pool.query(
      `select relname, count(*)::integer
      from pg_logical_slot_${how}_binary_changes('capture', null, null, 'proto_version', '1', 'publication_names', $1)
      join pg_class on int4send(oid::integer) = substr(data, 2, 4)
      where chr(get_byte(data, 0)) in ('I', 'U', 'D')
      group by relname`,
      [publication],
    );
    return Object.fromEntries(rows.map(({ relname, count }) => [relname, count]));
  };
  const count = 20;
  const countChanges = async (queue: string, fifoArguments: string) => {
    for (let index = 0; index < count; index += 1) {
      await pool.query(`select trunkline.send_message($1, $2::text ${fifoArguments})`, [
        queue,
        `${index}`,
      ]);
      const { rows } = await pool.query(
        'select receipt_handle from trunkline.receive_message($1)',
        [queue],
      );
      await pool.query('select trunkline.delete_message($1, $2)', [queue, rows[0].receipt_handle]);
    }
    const later = `clock_timestamp() + interval '1 hour'`;
    await settle();
    await pool.query(`select trunkline._reap_deduplications(1000, 0, ${later})`);
    await pool.query(`select trunkline._reap_fifo_history(1000, null, ${later})`);
    await pool.query(
      `select trunkline._reap_fifo_history(1000, null, ${later} + interval '1 hour')`,
    );
    expect(await capture('without_trunkline', 'peek')).toEqual({});
    // What maintenance writes here depends on time, and not on the number of messages.
    const periodic = [
      'commit_horizon',
      'maintenance_state',
      'queue_progress',
      'queue_statistics',
      'timing_statistics',
    ];
    return Object.entries(await capture('everything', 'get'))
      .filter(([table]) => !periodic.includes(table))
      .reduce((sum, [, changes]) => sum + Number(changes), 0);
  };
  // This also removes what the fixture has left for maintenance.
  await countChanges('captured', '');
  expect(await countChanges('captured', '')).toBe(7 * count);
  const inOneGroup = `, message_group_id => 'one', message_deduplication_id => $2`;
  expect(await countChanges('captured.fifo', inOneGroup)).toBe(12 * count + 4);
  const inOwnGroups = `, message_group_id => $2, message_deduplication_id => 'own' || $2`;
  expect(await countChanges('captured.fifo', inOwnGroups)).toBe(16 * count);
});
