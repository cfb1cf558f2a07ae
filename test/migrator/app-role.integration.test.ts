import { join } from 'node:path';
import { Client } from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { startEmbeddedPostgres } from '../../src/server/embedded/index.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { query } from '../server/embedded/test-postgres.ts';
import { extractCommit, isInHistory } from '../upgrades/released-build.ts';
import { askDoctor, upgrades } from '../upgrades/team.ts';
import { reduceToDump } from './scripted.ts';

/** The last release in which trunkline_app was a built-in role. */
const commit = '9aa5c77f';

const cleanUps: (() => Promise<void>)[] = [];
const afterwards = (cleanUp: () => Promise<void>) => cleanUps.unshift(cleanUp);
let cluster: string;
let sources: string | undefined;

// Roles belong to a whole cluster, so these tests have their own. The owner may not create or change any.
beforeAll(async () => {
  const postgres = await startEmbeddedPostgres({
    dataDirectory: await temporaryDirectory(afterwards),
    log: () => {},
    settings: { fsync: 'off' },
  });
  afterwards(() => postgres.stop());
  cluster = postgres.connectionString;
  await query(
    cluster,
    `create role owner login password 'secret'; create role member login password 'secret';
    create role trunkline_messages; create role trunkline_admin; create role trunkline_report`,
  );
});

afterAll(async () => {
  for (const cleanUp of cleanUps) {
    await cleanUp();
  }
});

async function installPrevious(url: string): Promise<void> {
  sources ??= await extractCommit(commit, afterwards);
  await upgrades.migrator(url, {
    version: '1.1.0',
    oldestServerVersion: '0.5.1',
    migrationsDirectory: join(sources, 'migrations'),
  });
}

async function createDatabase(name: string, template = 'template1') {
  await query(
    cluster,
    `create database ${name} owner owner template ${template} strategy file_copy`,
  );
  const superuser = Object.assign(new URL(cluster), { pathname: `/${name}` }).href;
  const urlOf = (username: string) =>
    Object.assign(new URL(superuser), { username, password: 'secret' }).href;
  return { superuser, owner: urlOf('owner'), member: urlOf('member') };
}

async function dropDatabase(name: string): Promise<void> {
  await query(cluster, `drop database if exists ${name} with (force)`);
}

async function dropWithAppRole(name: string): Promise<void> {
  await dropDatabase(name);
  await query(cluster, 'drop role if exists trunkline_app');
}

const createAppRole = 'create role trunkline_app; grant trunkline_app to member';
const listGrants = `select queue_name_pattern, privileges from trunkline.list_queue_grants()
  union all select topic_name_pattern, privileges from trunkline.list_topic_grants()`;
const converted = [
  ['*', ['send', 'receive', 'peek', 'manage']],
  ['*', ['manage', 'publish']],
];

/** Returns the error code of each call, or `ok`. */
async function tryCalls(url: string): Promise<Record<string, string>> {
  const calls = {
    send: `select trunkline.send_message('orders', 'a')`,
    receive: `select trunkline.receive_message('orders')`,
    peek: 'select 1 / count(*) from trunkline.queue_messages',
    tag: `select trunkline.tag_queue('orders', '{"a": "b"}')`,
    publish: `select trunkline.publish('news', 'a')`,
    createTopic: `select trunkline.create_topic('news')`,
    purge: `select trunkline.purge_queue('orders')`,
    report: 'table trunkline.queue_backlog',
    otherAccount: `set trunkline.account_id = '111111111111'; select trunkline.create_queue('a')`,
  };
  const outcomes: Record<string, string> = {};
  for (const [name, call] of Object.entries(calls)) {
    outcomes[name] = await query(url, call).then(
      () => 'ok',
      (error: { code: string }) => error.code,
    );
  }
  return outcomes;
}

describe.each(Object.entries(upgrades))('With the %s', { timeout: 120_000 }, (_, upgrade) => {
  afterEach(() => dropWithAppRole('app'));

  it('a new installation neither creates trunkline_app nor gives it anything', async () => {
    const { superuser, owner, member } = await createDatabase('app');
    await upgrade(superuser);
    await query(superuser, `${createAppRole}; drop schema trunkline cascade`);
    expect(await upgrade(owner)).toEqual([]);
    await expect(query(member, 'select trunkline.list_queues()')).rejects.toThrow('denied');

    // A repair replays the migration that once made it a built-in role.
    await query(owner, `select trunkline.grant_queues('trunkline_app', 'mine', '{send}')`);
    await query(superuser, reduceToDump);
    await upgrade(owner);
    expect(await query(owner, listGrants)).toEqual([]);
    expect(await query(owner, 'select has_app_role from trunkline.settings')).toEqual([[false]]);
  });

  it.runIf(isInHistory(commit))('a login of that name gains nothing', async () => {
    const { superuser, owner } = await createDatabase('app');
    await installPrevious(owner);
    // Releases before 1.0.0 left the flag set if they could not create the role.
    await query(owner, 'update trunkline.settings set has_app_role = true');
    await query(superuser, 'create role trunkline_app login');
    await upgrade(owner);
    expect(await query(owner, listGrants)).toEqual([]);
  });
});

describe.runIf(isInHistory(commit))('Where trunkline_app was a built-in role', () => {
  beforeAll(async () => {
    await query(cluster, createAppRole);
    await installPrevious((await createDatabase('previous')).owner);
    return () => dropWithAppRole('previous');
  });

  function copyPrevious() {
    onTestFinished(() => dropDatabase('app'));
    return createDatabase('app', 'previous');
  }

  describe.each(Object.entries(upgrades))('with the %s', { timeout: 120_000 }, (_, upgrade) => {
    it('its members keep their access, as ordinary grants', async () => {
      const { owner, member } = await copyPrevious();
      await query(
        owner,
        `select trunkline.create_queue('orders', '{"MessageRetentionPeriod": 600}'), trunkline.create_topic('news');
        select trunkline.grant_queues('trunkline_app', '*', '{send}');
        revoke execute on function trunkline.purge_queue from trunkline_app`,
      );
      const before = await tryCalls(member);
      expect(Object.values(before)).toEqual([...Array(6).fill('ok'), ...Array(3).fill('42501')]);
      const running = new Client(member);
      await running.connect();
      onTestFinished(() => running.end());
      await running.query('begin isolation level repeatable read; select 1');

      expect(await upgrade(owner)).toEqual([]);
      // This snapshot does not show the new grants.
      await running.query(`select trunkline.send_message('orders', 'a'); commit`);
      expect(await tryCalls(member)).toEqual(before);
      expect(await query(owner, listGrants)).toEqual(converted);
      expect(await askDoctor(owner)).toEqual([]);

      await query(
        owner,
        `select trunkline.revoke_queues('trunkline_app'), trunkline.revoke_topics('trunkline_app')`,
      );
      await upgrade(owner);
      expect(new Set(Object.values(await tryCalls(member)))).toEqual(new Set(['42501']));
    });

    it('an old schema-only dump is converted too', async () => {
      const { superuser, owner } = await copyPrevious();
      await query(superuser, reduceToDump);
      await upgrade(owner);
      expect(await query(owner, listGrants)).toEqual(converted);
    });
  });
});
