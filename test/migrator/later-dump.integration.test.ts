import type { Pool } from 'pg';
import { beforeEach, expect, it } from 'vitest';
import { migrate, reasonAgainstUse } from '../../src/migrator/migrate.ts';
import { type Release, thisRelease } from '../../src/migrator/release.ts';
import { runCli } from '../support/command.ts';
import { nightly } from '../support/run-length.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { upgrades } from '../upgrades/team.ts';
import { copyDatabase } from '../upgrades/templates.ts';
import { describeInstallation, reduceToDump } from './scripted.ts';

let pool: Pool;
let url: string;

beforeEach(async () => {
  ({ pool, url } = await copyDatabase());
});

/** Upgrades to a release that adds a table and a function, and changes a function. */
async function installLater(
  oldestServerVersion = thisRelease.oldestServerVersion,
): Promise<Release> {
  const release = await makeRelease({ version: '99.0.0', oldestServerVersion }, async (files) => {
    await files.write('9001_later.sql', 'create table trunkline.later (id integer primary key);');
    await files.write(
      'functions/base/later.sql',
      'create or replace function trunkline._later() returns integer return 1;',
    );
    await files.replace('functions/queues/repair_empty_schema.sql', [
      `'${thisRelease.oldestServerVersion}'`,
      `'${oldestServerVersion}' /* Changed. */`,
    ]);
  });
  await migrate(url, undefined, { release });
  return release;
}

async function readDefinitions(): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select md5(string_agg(pg_get_functiondef(oid), '' order by oid)) as functions,
      obj_description('trunkline.installed_files'::regclass) as stamp
    from pg_proc where pronamespace = 'trunkline'::regnamespace and prokind <> 'a'`,
  );
  return rows;
}

async function readVersions(): Promise<unknown[]> {
  return (await pool.query('select version from trunkline.schema_version')).rows;
}

it.each([
  ['as it was loaded', 'select', 'script'],
  ...nightly(['after create_queue', `select trunkline.create_queue('first')`, 'migrator']),
] as const)(
  'makes the dump of a later release usable %s, and keeps its functions',
  async (_, step, upgrade) => {
    const release = await installLater();
    await pool.query(reduceToDump);
    await migrate(url, undefined, { release });
    const [installation, definitions] = [await describeInstallation(pool), await readDefinitions()];
    await pool.query(reduceToDump);
    await pool.query(step);

    const preview = () => runCli(['migrate', '--dry-run'], { DATABASE_URL: url });
    expect((await preview()).output).not.toContain('create or replace');
    await migrate(url);
    expect((await preview()).output).toContain('up to date');
    expect(await readDefinitions()).toEqual(definitions);
    expect(await readVersions()).toEqual([{ version: '99.0.0' }]);
    expect(await reasonAgainstUse(pool)).toBeUndefined();
    await pool.query(
      `set local role trunkline_admin; select trunkline.create_queue('q');
      set local role trunkline_messages; select trunkline.send_message('q', 'a')`,
    );
    const { rows } = await pool.query(
      `select body, has_function_privilege('public', 'trunkline._later()', 'execute') as is_open
      from trunkline.receive_message('q')`,
    );
    expect(rows).toEqual([{ body: 'a', is_open: false }]);

    await upgrades[upgrade](url, release);
    expect(await describeInstallation(pool)).toEqual(installation);
  },
);

it('refuses the dump of a release that does not support this one, and changes nothing', async () => {
  await installLater('98.0.0');
  await pool.query(reduceToDump);
  await expect(migrate(url)).rejects.toThrow('does not support servers before 98.0.0');
  expect(await readVersions()).toEqual([]);
});

it('leaves the dump alone in the script, and on a subscriber', async () => {
  await installLater();
  const definitions = await readDefinitions();
  await pool.query(reduceToDump);
  await upgrades.script(url);
  await pool.query(
    `create subscription later_dump connection '' publication later_dump with (connect = false, slot_name = none);
    insert into pg_subscription_rel
    select oid, 'trunkline.settings'::regclass, 'r', null from pg_subscription where subname = 'later_dump'`,
  );
  await migrate(url).finally(() => pool.query('drop subscription later_dump'));
  expect(await readDefinitions()).toEqual(definitions);
  expect(await readVersions()).toEqual([]);
});
