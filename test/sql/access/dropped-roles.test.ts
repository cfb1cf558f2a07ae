import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { temporaryRole } from './temporary-role.ts';

// dropped-roles.integration.test.ts has the cases that migrate.

const { pool } = useDatabase();

async function grantedRole(): Promise<string> {
  const role = await temporaryRole(pool);
  await pool.query(
    `select trunkline.grant_queues($1, 'old'), trunkline.grant_queues($1, 'other'),
      trunkline.grant_topics($1, 'old'), trunkline.grant_topics($1, 'other')`,
    [role],
  );
  return role;
}

async function grantsOf(role: string): Promise<string[]> {
  const { rows } = await pool.query(
    `select 'queue ' || queue_name_pattern as name from trunkline.list_queue_grants() where role_name = $1
    union all select 'topic ' || topic_name_pattern from trunkline.list_topic_grants() where role_name = $1`,
    [role],
  );
  return rows.map(({ name }) => name);
}

const all = ['queue old', 'queue other', 'topic old', 'topic other'];
const replace = (role: string) =>
  pool.query(`drop owned by ${role}; drop role ${role}; create role ${role}`);
const reap = () => pool.query(`select trunkline._run_maintenance_task('reap grants', null)`);

describe('A role that is dropped and created again', () => {
  it.each([
    [`grant_queues($1, 'new')`, ['queue new']],
    [`grant_topics($1, 'new')`, ['topic new']],
    [`revoke_queues($1, 'other')`, []],
    [`revoke_topics($1, 'other')`, []],
  ])('inherits nothing through %s', async (call, expected) => {
    const [role, bystander] = [await grantedRole(), await grantedRole()];
    await replace(role);
    await pool.query(`select trunkline.${call}`, [role]);
    await reap();
    expect([await grantsOf(role), await grantsOf(bystander)]).toEqual([expected, all]);
  });

  it('loses the old grants to maintenance, also in a restored database', async () => {
    const role = await grantedRole();
    await pool.query(`update trunkline.initialized_roles set recorded_in = 'elsewhere'`);
    await reap();
    await replace(role);
    await reap();
    expect(await grantsOf(role)).toEqual([]);
  });
});

it('keeps the grants of a role that is renamed for a while', async () => {
  const role = await grantedRole();
  await pool.query(`alter role ${role} rename to ${role}_renamed`);
  await reap().finally(() => pool.query(`alter role ${role}_renamed rename to ${role}`));
  expect(await grantsOf(role)).toEqual(all);
});

it('writes nothing when no role has been dropped', async () => {
  await reap();
  const { rows } = await pool.query(
    'select trunkline._forget_dropped_roles(), pg_current_xact_id_if_assigned() as id',
  );
  expect(rows[0].id).toBeNull();
});
