import { describe, expect, it } from 'vitest';
import { checkSchema } from '../../src/admin/doctor/schema.ts';
import { readConfig } from '../../src/config/config.ts';
import { findOwnerRisk } from '../../src/migrator/citus/cluster-advice.ts';
import { commandsFor } from '../support/command.ts';
import { hasCitus, useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';

describe.skipIf(hasCitus)('Without Citus itself', () => {
  const database = useDatabase();
  const { pool } = database;

  it("migrate and doctor name the queues that a coordinator's dump lacks", async () => {
    await pool.query(`create schema trunkline_citus;
      create table trunkline_citus.homes (account_id, queue_name, node) as
      select trunkline._account_id(), unnest(array['deleted', 'lost', 'recreated']), generate_series(0, 2);
      select trunkline.create_queue('recreated')`);
    const { runText } = commandsFor(database);
    expect(await runText(['migrate'])).toMatch(/Warning: .* workers: \d+\/lost\./);
    expect(await runText(['doctor'], { exitCode: 1 })).toMatch(/problem .* workers: \d+\/lost\./);
    await pool.query('drop table trunkline_citus.homes');
    expect(await runText(['migrate'])).not.toContain('Warning');
  });

  it('doctor notices a schema that has missed an upgrade of its functions', async () => {
    await pool.query(`update trunkline.schema_version set version = '0.17.0'`);
    expect(await checkSchema({ pool, config: readConfig({}) })).toMatchObject([
      { level: 'problem', text: expect.stringContaining('`trunkline migrate`') },
    ]);
  });

  it('an owner is a risk on Citus if it is a superuser or has other tables', async () => {
    const session = await openSession(database);
    const role = `owner_${process.pid}`;
    const after = async (statement: string) => {
      await session.query(statement);
      return await findOwnerRisk(session);
    };
    expect(await after('begin; set local allow_system_table_mods = on')).toBeUndefined();
    expect(await after('create table pg_catalog.pg_dist_node ()')).toContain('is a superuser');
    expect(
      await after(`create role ${role}; alter table trunkline.queues owner to ${role}`),
    ).toBeUndefined();
    expect(
      await after(`create table public.orders (); alter table public.orders owner to ${role}`),
    ).toMatch(/tables such as .*orders/);
    await session.query('rollback');
  });

  it('a superuser as the owner on Citus can repeat a grant, but add none', async () => {
    const session = await openSession(database);
    const [role, owner] = [`grantee_${process.pid}`, `confined_${process.pid}`];
    const grants = [`grant_queues('${role}', 'a', '{send}')`, `grant_topics('${role}', 'a')`];
    const additions = [
      `grant_queues('${role}', 'b', '{send}')`,
      `grant_queues('${role}', 'a', '{send}', '111111111111')`,
      ...['receive', 'peek', 'manage', 'send_indirect'].map(
        (privilege) => `grant_queues('${role}', 'a', '{send,${privilege}}')`,
      ),
      `grant_topics('${role}', 'b')`,
      `grant_topics('${role}', 'a', '{publish,subscribe}')`,
    ];
    const call = (text: string) => session.query(`select trunkline.${text}`);
    await session.query(`begin; create role ${role}`);
    for (const grant of grants) {
      await call(grant);
    }
    await session.query(`set local allow_system_table_mods = on;
      create table pg_catalog.pg_dist_node ();
      savepoint citus`);

    for (const addition of additions) {
      await expect(call(addition), addition).rejects.toMatchObject({
        code: '55000',
        message: expect.stringMatching(/superuser.*Change the owner.*built-in roles are no safer/),
      });
      await session.query('rollback to citus');
    }
    // The owner itself gains nothing by a grant.
    for (const harmless of [...grants, 'grant_queues(current_user::text)']) {
      await call(harmless);
    }

    await session.query(`create role ${owner};
      grant all on schema trunkline to ${owner};
      grant all on all tables in schema trunkline to ${owner};
      grant all on all routines in schema trunkline to ${owner};
      alter function trunkline.grant_queues owner to ${owner};
      alter function trunkline.grant_topics owner to ${owner}`);
    for (const addition of additions) {
      await call(addition);
    }
    await session.query('rollback');
  });
});
