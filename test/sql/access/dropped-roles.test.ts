import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { temporaryRole } from './temporary-role.ts';

// dropped-roles.integration.test.ts has the cases that migrate.

const database = useDatabase();
const { pool } = database;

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

  it.each([
    ['the same OID', 'role_id'],
    ['another OID', '1'],
  ])('loses the old grants to maintenance, also after a restore with %s', async (_, id) => {
    const role = await grantedRole();
    await pool.query(
      `update trunkline.initialized_roles set recorded_in = 'elsewhere', role_id = ${id} where role_name = $1`,
      [role],
    );
    await reap();
    await replace(role);
    await reap();
    expect(await grantsOf(role)).toEqual([]);
  });
});

describe('Before maintenance has run', () => {
  const calls = [
    `trunkline.send('old', 'a')`,
    `trunkline.queue_messages where queue_name = 'old'`,
    `trunkline.receive_message('old')`,
    `trunkline.publish('old', 'a')`,
    `trunkline.create_schedule('s', cron => '0 0 * * *', topic_name => 'old', message_body => 'a')`,
  ];

  /** Returns a role with grants on `old`, and another that can only lend it the functions. */
  async function setUp(): Promise<[string, string]> {
    const [role, group] = [await grantedRole(), await temporaryRole(pool)];
    await pool.query(`
      select trunkline.create_queue('old'), trunkline.create_topic('old'), trunkline.send('old', 'secret');
      select trunkline.grant_queues('${group}', 'news'), trunkline.grant_topics('${group}', 'news')`);
    return [role, group];
  }

  async function allowedCalls(role: string): Promise<string[]> {
    const session = await openSession(database);
    const allowed = [];
    for (const call of calls) {
      await session.query(`begin; set local role ${role}`);
      try {
        if ((await session.query(`select from ${call}`)).rowCount) {
          allowed.push(call);
        }
      } catch (error) {
        expect(error).toMatchObject({ code: '42501' });
      }
      await session.query('rollback');
    }
    return allowed;
  }

  it('a new role cannot use the grants of a dropped one with its name', async () => {
    const [role, group] = await setUp();
    expect(await allowedCalls(role)).toEqual(calls);
    await replace(role);
    await pool.query(`grant ${group} to ${role}`);
    expect(await allowedCalls(role)).toEqual([]);
  });

  it("a new role's security definer function cannot read the messages of a dropped one", async () => {
    const [role, group] = await setUp();
    const read = async () => {
      await pool.query(`
        create or replace function public.bodies() returns setof text language sql security definer
          as 'select body from trunkline.queue_messages limit 1';
        alter function public.bodies owner to ${role}`);
      return (await pool.query('select public.bodies()')).rows;
    };
    expect(await read()).toEqual([{ bodies: 'secret' }]);
    await replace(role);
    await pool.query(`grant ${group} to ${role}`);
    expect(await read()).toEqual([]);

    await pool.query(
      `update trunkline.initialized_roles set recorded_in = 'elsewhere' where role_name = '${role}'`,
    );
    expect(await read(), 'A restored role can have another OID.').toEqual([{ bodies: 'secret' }]);
  });

  it('a restored grant follows the name, even if its OID now belongs to another role', async () => {
    const [role, group] = await setUp();
    await pool.query(`
      update trunkline.initialized_roles set role_id = 1, recorded_in = 'elsewhere' where role_name = '${role}';
      update trunkline.queue_grants set role_id = '${group}'::regrole where role_name = '${role}'`);
    expect([await allowedCalls(role), await allowedCalls(group)]).toEqual([calls, []]);

    await reap();
    const { rows } = await pool.query(
      'select distinct role_id::regrole::text from trunkline.queue_grants where role_name = $1',
      [role],
    );
    expect(rows).toEqual([{ role_id: role }]);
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
