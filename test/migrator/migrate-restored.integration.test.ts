import type { Pool } from 'pg';
import { expect, it } from 'vitest';
import { migrate, reasonAgainstUse } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { firstObjectOf } from '../../src/migrator/restores/schema-repair.ts';
import { readMigrations } from '../../src/migrator/sql/numbered-migrations.ts';
import { useDatabase } from '../support/database.ts';
import { describeSchema } from '../support/schema-description.ts';
import { restore051 } from '../upgrades/backlog.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { readFixture, restore } from '../upgrades/releases/0.1.0/fixture.ts';
import { restoreFormat1 } from '../upgrades/releases/before-0.1.0/fixture.ts';
import { copyDatabase } from '../upgrades/templates.ts';

/** These tests produce the state that a restore leaves directly, because the embedded PostgreSQL has no pg_dump. */

const fresh = useDatabase();

async function removeRows(pool: Pool, spared: string[] = []): Promise<void> {
  const { rows } = await pool.query(
    `select string_agg('trunkline.' || tablename, ', ') as tables from pg_tables
    where schemaname = 'trunkline' and tablename <> all ($1)`,
    [spared],
  );
  await pool.query(`truncate ${rows[0].tables} restart identity`);
}

it.each<[string, ((url: string, pool: Pool) => Promise<void>) | undefined]>([
  ['format 1', (target: string) => restoreFormat1(target)],
  ['0.1.0', (target: string) => restore(target, readFixture(0).dumps.main)],
  ['0.5.1', restore051],
  ['this version', undefined],
])('repairs a schema-only dump of %s', async (_version, install) => {
  const { pool, url } = await copyDatabase(install && 'template0');
  await install?.(url, pool);
  await removeRows(pool);
  expect(await reasonAgainstUse(pool)).toContain('`trunkline migrate`');
  await migrate(url);
  expect(await reasonAgainstUse(pool)).toBeUndefined();
  const functions = `select oid::regprocedure::text from pg_proc where pronamespace = 'trunkline'::regnamespace order by 1`;
  expect((await pool.query(functions)).rows).toEqual((await fresh.pool.query(functions)).rows);
  const repaired = new Set(await describeSchema(pool));
  expect((await describeSchema(fresh.pool)).filter((line) => !repaired.has(line))).toEqual([]);
  const settings = 'table trunkline.settings';
  expect((await pool.query(settings)).rows).toEqual((await fresh.pool.query(settings)).rows);
  await pool.query(`select trunkline.create_queue('q'); select trunkline.send_message('q', 'a')`);
  const { rows } = await pool.query(
    `select body from trunkline.receive_message('q'), trunkline.commit_horizon`,
  );
  expect(rows).toEqual([{ body: 'a' }]);
});

it('restores the initial rows when a test cleaner has spared the bookkeeping', async () => {
  const { pool, url } = await copyDatabase();
  const bookkeeping = ['schema_migrations', 'schema_version', 'installed_files'];
  for (const spared of [bookkeeping.slice(0, 1), bookkeeping.slice(1), bookkeeping]) {
    await removeRows(pool, spared);
    await migrate(url);
    expect(await reasonAgainstUse(pool)).toBeUndefined();
    await pool.query(
      `begin;
      set local role trunkline_admin;
      select trunkline.create_queue('q');
      set local role trunkline_messages;
      select trunkline.send_message('q', 'a');
      commit`,
    );
    const { rows } = await pool.query(
      `select body from trunkline.receive_message('q'), trunkline.commit_horizon`,
    );
    expect(rows).toEqual([{ body: 'a' }]);
  }
});

it('reinstalls functions that the history lists but this database never received', async () => {
  const older = await makeRelease({ version: '0.3.9' }, async (files) => {
    await files.remove('views/queue_history.sql');
    await files.write(
      'functions/base/former.sql',
      'create or replace function trunkline._former() returns integer return 1;',
    );
  });
  const { pool, url } = await copyDatabase('template0');
  await migrate(url, undefined, { release: older });
  await pool.query('create function trunkline.mine() returns integer return 1');
  for (const table of ['trunkline.installed_files', 'trunkline.schema_version']) {
    const { rows } = await fresh.pool.query(
      `select json_agg(copied)::text from ${table} as copied`,
    );
    await pool.query(`delete from ${table}`);
    await pool.query(
      `insert into ${table} select * from json_populate_recordset(null::${table}, $1)`,
      [rows[0].json_agg],
    );
  }
  expect(await reasonAgainstUse(pool)).toContain('`trunkline migrate`');
  await migrate(url);
  await pool.query('drop function trunkline.mine()');
  expect(await describeSchema(pool)).toEqual(await describeSchema(fresh.pool));
});

it('gives every table a primary key, without which a publication forbids updates and deletes', async () => {
  const { rows } = await fresh.pool.query(
    `select relname from pg_class
    where relnamespace = 'trunkline'::regnamespace and relkind = 'r'
      and not exists (select from pg_index where indrelid = pg_class.oid and indisprimary)`,
  );
  expect(rows).toEqual([]);
});

it('restores privileges after pg_restore --no-acl', async () => {
  const executable = `select grantee, oid::regprocedure::text
    from pg_proc, unnest('{public, trunkline_messages, trunkline_report}'::name[]) as grantee
    where pronamespace = 'trunkline'::regnamespace and has_function_privilege(grantee, oid, 'execute')
    order by 1, 2`;
  const { pool, url } = await copyDatabase();
  await pool.query(
    `update pg_proc set proacl = null where pronamespace = 'trunkline'::regnamespace;
    update pg_class set relacl = null where relnamespace = 'trunkline'::regnamespace;
    update pg_namespace set nspacl = null where nspname = 'trunkline'`,
  );
  await migrate(url);
  const { rows } = await pool.query(executable);
  expect(rows.filter(({ grantee }) => grantee === 'public')).toEqual([
    { grantee: 'public', oid: 'trunkline._clock()' },
  ]);
  expect(rows).toEqual((await fresh.pool.query(executable)).rows);
});

it('refuses an incomplete schema and names what is missing', async () => {
  const { pool, url } = await copyDatabase('template0');
  await pool.query('create schema trunkline; create sequence trunkline.messages_id_seq');
  await expect(migrate(url)).rejects.toThrow(/incomplete.*queues_id_seq/);
});

it.each(['table trunkline.queue_progress', 'type trunkline.outcomes'])(
  'names a partial restore that has left out the %s',
  async (object) => {
    const { pool, url } = await copyDatabase();
    await pool.query(`drop ${object} cascade`);
    await expect(migrate(url)).rejects.toThrow(
      `it has no ${object.split('.')[1]}. This happens after a partial restore`,
    );
  },
);

it('lets a program start without a table that its queues may not need, with a warning', async () => {
  const { pool, url } = await copyDatabase();
  await pool.query('drop table trunkline.deduplications cascade');
  const notices: string[] = [];
  await migrate(url, (notice) => notices.push(notice));
  expect(notices).toContainEqual(expect.stringMatching(/^Warning: .* it has no deduplications/));
  await expect(migrate(url, () => {}, { requiresKeys: true })).rejects.toThrow('partial restore');
});

it('can recognize every migration by an object of its own', async () => {
  const migrations = await readMigrations(thisRelease.migrationsDirectory);
  expect(new Set(migrations.map(firstObjectOf).filter(Boolean)).size).toBe(migrations.length);
});
