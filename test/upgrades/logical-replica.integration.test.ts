import { describe, expect, it } from 'vitest';
import { examine } from '../../src/admin/doctor/examine.ts';
import { readConfig } from '../../src/config/config.ts';
import { reasonAgainstUse } from '../../src/migrator/migrate.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import {
  countErrors,
  type Database,
  expectReplicating,
  makeNext,
  refreshAndCompare,
  setUp,
  upgrade,
  useClusters,
} from './logical-replica.ts';

const clusters = useClusters();

async function askDoctor({ url, pool }: Database, topic = 'logical replication'): Promise<string> {
  const findings = await examine({ config: readConfig({ DATABASE_URL: url }), pool });
  return findings
    .filter(({ about }) => about === topic)
    .map(({ level, text }) => `${level}: ${text}`)
    .join('\n');
}

async function receiveOrders({ pool }: Database): Promise<string[]> {
  const { rows } = await pool.query(
    `select body from trunkline.receive_message('catalog.fifo', 100) where message_group_id = 'orders'`,
  );
  return rows.map(({ body }) => body);
}

async function countAppGrants({ pool }: Database): Promise<number | null> {
  return (await pool.query(`select from trunkline.queue_grants where role_name = 'trunkline_app'`))
    .rowCount;
}

describe('An upgrade with a logical replica', { timeout: 240_000 }, () => {
  it('never interrupts replication when the replica goes first, and the replica can take over', async () => {
    const { primary, replica } = await setUp(clusters);
    await expect(replica.pool.query(await buildScript())).rejects.toThrow(
      /is a logical replica.*Run `trunkline migrate`/,
    );
    expect(await upgrade(replica)).toMatch(/logical replica.*subscription copy/);
    expect(await reasonAgainstUse(replica.pool)).toBeUndefined();
    await expectReplicating(primary, replica);
    expect(await upgrade(primary)).toMatch(/publication everything\. Upgrade each replica first/);
    await refreshAndCompare(primary, replica);
    expect(await countAppGrants(replica)).toBe(1);
    expect(await upgrade(replica)).not.toMatch(/Installed|Restored|Repaired|not replicated/);
    expect(await askDoctor(primary)).toMatch(/^notice: .*Upgrade each replica first/);
    expect(await askDoctor(replica, 'maintenance')).toMatch(/^ok: .*must not run/);

    // Test cleaners do this, which makes replica triggers fire for local changes.
    await replica.pool.query('alter table trunkline.schema_version enable trigger all');
    const updated = await replica.pool.query(
      'update trunkline.schema_version set installed_at = now()',
    );
    expect(updated.rowCount).toBe(1);
    const next = await makeNext();
    const refresh = /not replicated yet: next\..*alter subscription copy refresh publication;/;
    expect(await upgrade(replica, next)).toMatch(refresh);
    expect(await askDoctor(replica)).toMatch(refresh);
    await expectReplicating(primary, replica);
    await upgrade(primary, next);
    await refreshAndCompare(primary, replica);
    expect(await countErrors(replica)).toBe(0);

    await replica.pool.query('drop subscription copy');
    expect(await upgrade(replica, next)).toMatch(/^Advanced sequences[^\n]*$/);
    await replica.pool.query(
      `select trunkline.send_message('catalog.fifo', 'last', message_group_id => 'orders', message_deduplication_id => 'last')`,
    );
    expect(await receiveOrders(replica)).toEqual(['1', '2', '3', '4', '5', 'last']);
    expect(await askDoctor(replica)).toBe('');
  });

  it.each(['all tables', 'no bookkeeping'])(
    'counts and finds dead letters on a replica of %s that takes over before its publisher is upgraded',
    async (published) => {
      const { primary, replica } = await setUp(clusters);
      if (published === 'no bookkeeping') {
        const { rows } = await primary.pool.query(
          `select string_agg(format('%I.%I', schemaname, tablename), ', ') as tables
        from pg_publication_tables
        where tablename not in ('initialized_roles', 'installed_files', 'schema_migrations', 'schema_version')`,
        );
        await primary.pool.query(`create publication listed for table ${rows[0].tables}`);
        await expectReplicating(primary, replica);
        await replica.pool.query('alter subscription copy set publication listed');
      }
      const deadLetter = async ({ pool }: Database) => {
        const { rows } = await pool.query(
          `select message_id from trunkline.send_message('reports', 'a')`,
        );
        await pool.query(`select trunkline.receive_message('reports', 1, 0)`);
        await pool.query(`select trunkline.receive_message('reports', 1, 0)`);
        return rows[0].message_id;
      };
      await primary.pool.query(
        `select trunkline.create_queue('dead-reports');
      select trunkline.create_queue('reports', jsonb_build_object('RedrivePolicy', jsonb_build_object(
        'deadLetterTargetArn', format('arn:aws:sqs:%s:000000000000:dead-reports', region), 'maxReceiveCount', 1
      )::text))
      from trunkline.settings`,
      );
      const id = await deadLetter(primary);
      await upgrade(replica);
      await deadLetter(primary);
      await expectReplicating(primary, replica);
      await replica.pool.query('drop subscription copy');
      // A client that starts early leaves a delta, which must not count twice.
      await replica.pool.query('select trunkline._catch_up_sequences()');
      await deadLetter(replica);
      await upgrade(replica);
      expect(await countAppGrants(replica)).toBe(1);

      const backlog = await replica.pool.query(
        `select dead_letters::integer from trunkline.queue_backlog where queue_name = 'reports'`,
      );
      expect(backlog.rows).toEqual([{ dead_letters: 3 }]);
      await replica.pool.query(
        `select trunkline.set_queue_attributes('reports', '{"RedrivePolicy": ""}')`,
      );
      const status = await replica.pool.query(
        `select state from trunkline.message_status('reports', $1)`,
        [id],
      );
      expect(status.rows).toEqual([{ state: 'dead_lettered' }]);

      // Without any dead letters, the count must not be repeated either. It would take a lock.
      await replica.pool.query(
        `update trunkline.queues set dead_letter_target_arn = null, max_receive_count = null;
        truncate trunkline.messages, trunkline.earlier_dead_letter_queues;
        select trunkline._recount_dead_letters()`,
      );
      const locks = await replica.pool.query(
        `select trunkline._recount_dead_letters(),
          array(select 1 from pg_locks where pid = pg_backend_pid() and locktype = 'advisory') as held`,
      );
      expect(locks.rows[0].held).toEqual([]);
    },
  );
});
