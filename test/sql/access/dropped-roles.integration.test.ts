import { expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../../src/migrator/migrate.ts';
import { createDatabase, type Database, useClusters } from '../../upgrades/logical-replica.ts';

const clusters = useClusters();
const install = async (url: string) => void (await migrate(url, () => {}));
const createPair = async () =>
  (await Promise.all(clusters.map((cluster) => createDatabase(cluster, install)))) as [
    Database,
    Database,
  ];

const grant = ({ pool }: Database, role: string) =>
  pool.query(`create role ${role};
    select trunkline.grant_queues('${role}', 'a'), trunkline.grant_topics('${role}', 'a', '{publish_indirect}')`);
const replace = ({ pool }: Database, role: string) =>
  pool.query(`drop owned by ${role}; drop role ${role}; create role ${role}`);

async function countGrants({ pool }: Database, role: string): Promise<number | null> {
  const { rowCount } = await pool.query(
    `select from trunkline.queue_grants where role_name = $1
    union all select from trunkline.topic_grants where role_name = $1`,
    [role],
  );
  return rowCount;
}

async function maySend({ pool }: Database, role: string): Promise<boolean> {
  const { rows } = await pool.query(
    `select bool_or(has_function_privilege($1, oid, 'execute')) as may from pg_proc where proname = 'send_message'`,
    [role],
  );
  return rows[0].may;
}

it('gives a role nothing of a dropped namesake in a migration', async () => {
  const [database] = await createPair();
  await grant(database, 'replaced');
  await replace(database, 'replaced');
  await install(database.url);
  expect([await countGrants(database, 'replaced'), await maySend(database, 'replaced')]).toEqual([
    0,
    false,
  ]);
});

it('keeps the grants of a dump in another cluster, even if the role comes late', async () => {
  const [source, target] = await createPair();
  await grant(source, 'restored');
  // The embedded PostgreSQL has no pg_dump.
  for (const table of ['initialized_roles', 'queue_grants', 'topic_grants']) {
    const { rows } = await source.pool.query(`select json_agg(t)::text from trunkline.${table} t`);
    await target.pool.query(`truncate trunkline.${table}`);
    await target.pool.query(
      `insert into trunkline.${table} select * from json_populate_recordset(null::trunkline.${table}, $1)`,
      [rows[0].json_agg],
    );
  }
  await target.pool.query('call trunkline.run_maintenance()');
  await install(target.url);
  await target.pool.query('create role restored');
  await install(target.url);
  expect([await countGrants(target, 'restored'), await maySend(target, 'restored')]).toEqual([
    2,
    true,
  ]);
});

it("leaves a subscriber's grants to its publisher", async () => {
  const [primary, replica] = await createPair();
  await grant(primary, 'replicated');
  await primary.pool.query(
    'create publication grants for table trunkline.queue_grants, trunkline.topic_grants',
  );
  await replica.pool.query('create role replicated');
  await replica.pool.query(
    `create subscription grants connection '${primary.url}' publication grants`,
  );
  onTestFinished(async () => void (await replica.pool.query('drop subscription if exists grants')));
  await expect.poll(() => countGrants(replica, 'replicated'), { timeout: 80_000 }).toBe(2);
  await install(replica.url);
  await replace(replica, 'replicated');
  await replica.pool.query('select trunkline._forget_dropped_roles()');
  await replica.pool.query('drop subscription grants');
  await install(replica.url);
  expect([await countGrants(replica, 'replicated'), await maySend(replica, 'replicated')]).toEqual([
    2,
    true,
  ]);
});
