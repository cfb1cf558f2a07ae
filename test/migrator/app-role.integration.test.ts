import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { query, startTestPostgres } from '../server/embedded/test-postgres.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { askDoctor, upgrades } from '../upgrades/team.ts';
import { reduceToDump } from './scripted.ts';

/** Roles belong to a whole cluster, and that of the other tests has trunkline_app already. */
async function startCluster() {
  const { connectionString } = await startTestPostgres(await temporaryDirectory());
  await query(connectionString, `create role owner login password 'secret'`);
  await query(connectionString, 'create database app owner owner');
  const superuser = Object.assign(new URL(connectionString), { pathname: '/app' }).href;
  const urlOf = (username: string) =>
    Object.assign(new URL(superuser), { username, password: 'secret' }).href;
  const owner = urlOf('owner');
  return {
    superuser,
    owner,
    app: urlOf('trunkline_app'),
    hasAppRole: async () =>
      (await query(owner, 'select has_app_role from trunkline.settings'))[0]?.[0],
  };
}

const createLogin = `create role trunkline_app login password 'secret'`;
const createQueues = `select trunkline.create_queue(name) from unnest('{mine,secret}'::text[]) as name`;
const grantMine = `select trunkline.grant_queues('trunkline_app', 'mine', '{send}')`;

async function expectConfined(url: string) {
  expect(await query(url, `select 1 from trunkline.send_message('mine', 'a')`)).toEqual([[1]]);
  for (const call of [`send_message('secret', 'a')`, `delete_queue('secret')`]) {
    await expect(query(url, `select trunkline.${call}`)).rejects.toMatchObject({ code: '42501' });
  }
}

describe.each(Object.entries(upgrades))('With the %s', (_, upgrade) => {
  const aboutApp = (texts: string[]) => texts.filter((text) => text.includes('trunkline_app'));

  it('a login that later gets the name trunkline_app has only its queue grants', async () => {
    const { superuser, owner, app, hasAppRole } = await startCluster();
    await upgrade(owner);
    expect(await hasAppRole()).toBe(false);
    await query(superuser, reduceToDump);
    await query(owner, createQueues);
    expect(await hasAppRole()).toBe(false);

    // Releases before 1.0.0 left the flag set.
    await query(owner, 'update trunkline.settings set has_app_role = true');
    await query(superuser, `${createLogin}; grant usage on schema trunkline to trunkline_app`);
    expect(aboutApp(await upgrade(owner))).toEqual([]);
    await query(owner, grantMine);
    await upgrade(owner);
    await expectConfined(app);

    // The owner could not create these.
    await upgrade(
      superuser,
      await makeRelease({ version: '99.0.0' }, (files) =>
        files.write('9001_next.sql', 'create table trunkline.later (id integer primary key);'),
      ),
    );
    expect(
      await query(
        owner,
        `select has_table_privilege('trunkline_report', 'trunkline.queue_backlog', 'select')`,
      ),
    ).toEqual([[true]]);
  });

  it('the built-in trunkline_app stays, and is reported once it can log in', async () => {
    const { superuser, owner, app, hasAppRole } = await startCluster();
    expect(await upgrade(superuser)).toEqual([]);
    await query(superuser, 'drop schema trunkline cascade');
    expect(await upgrade(owner)).toEqual([]);
    expect(await hasAppRole()).toBe(true);
    await query(owner, createQueues);

    await query(superuser, createLogin.replace('create', 'alter'));
    await query(
      owner,
      `delete from trunkline.initialized_roles where role_name = 'trunkline_admin'`,
    );
    const remedy = 'update trunkline.settings set has_app_role = false';
    expect(await upgrade(owner)).toEqual([expect.stringContaining(remedy)]);
    expect(await askDoctor(owner)).toEqual([expect.stringMatching(`^problem: .*${remedy}`)]);
    expect(await query(app, `select 1 from trunkline.send_message('secret', 'a')`)).toEqual([[1]]);

    await query(owner, `${grantMine}; ${remedy}`);
    expect(await upgrade(owner)).toEqual([]);
    expect(await askDoctor(owner)).toEqual([]);
    await expectConfined(app);

    // The upgrade notes say how to make it the built-in role again.
    await query(
      superuser,
      'drop owned by trunkline_app; drop role trunkline_app; create role trunkline_app',
    );
    await query(owner, 'update trunkline.settings set has_app_role = true');
    await upgrade(owner);
    await query(superuser, `set role trunkline_app; select trunkline.delete_queue('secret')`);
    expect(await query(owner, 'select name from trunkline.queues')).toEqual([['mine']]);
  });
});
