import { beforeEach, expect, it } from 'vitest';
import { migrate, reasonAgainstUse } from '../../../src/postgres/migrate/migrate.ts';
import { thisRelease } from '../../../src/postgres/migrate/release.ts';
import { readMigrationNames, readScript } from '../../../src/postgres/migrate/schema-files.ts';
import { firstObjectOf } from '../../../src/postgres/migrate/schema-repair.ts';
import { useDatabase } from '../../support/database.ts';
import { describeSchema } from '../../support/schema-description.ts';
import { restoreFormat1 } from '../../upgrades/format-1/fixture.ts';
import { readFixture, restore } from '../../upgrades/format-2/fixture.ts';

/** These tests produce the state that a restore leaves directly, because the embedded PostgreSQL has no pg_dump. */

const fresh = useDatabase();
const { pool, url } = useDatabase({ isMigrated: false });

beforeEach(async () => {
  await pool.query('drop schema if exists trunkline cascade');
});

async function removeRows(): Promise<void> {
  const { rows } = await pool.query(
    `select string_agg('trunkline.' || tablename, ', ') as tables from pg_tables where schemaname = 'trunkline'`,
  );
  await pool.query(`truncate ${rows[0].tables} restart identity`);
}

it.each([
  ['format 1', restoreFormat1],
  ['0.1.0', (target: string) => restore(target, readFixture(0).dumps.main)],
  ['this version', migrate],
])('repairs a schema-only dump of %s', async (_version, install) => {
  await install(url);
  await removeRows();
  expect(await reasonAgainstUse(pool)).toContain('`trunkline migrate`');
  await migrate(url);
  expect(await reasonAgainstUse(pool)).toBeUndefined();
  // Without the record of installed files, an obsolete function cannot be told from a user's own, so it stays.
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

it('restores privileges after pg_restore --no-acl', async () => {
  const executable = `select grantee, oid::regprocedure::text
    from pg_proc, unnest('{public, trunkline_messages, trunkline_report}'::name[]) as grantee
    where pronamespace = 'trunkline'::regnamespace and has_function_privilege(grantee, oid, 'execute')
    order by 1, 2`;
  await migrate(url);
  await pool.query(
    `update pg_proc set proacl = null where pronamespace = 'trunkline'::regnamespace;
    update pg_class set relacl = null where relnamespace = 'trunkline'::regnamespace;
    update pg_namespace set nspacl = null where nspname = 'trunkline'`,
  );
  await migrate(url);
  const { rows } = await pool.query(executable);
  expect(rows.filter(({ grantee }) => grantee === 'public')).toEqual([]);
  expect(rows).toEqual((await fresh.pool.query(executable)).rows);
});

it('refuses an incomplete schema and names what is missing', async () => {
  await pool.query('create schema trunkline; create sequence trunkline.messages_id_seq');
  await expect(migrate(url)).rejects.toThrow(/incomplete.*queues_id_seq/);
});

it('can recognize every migration by an object of its own', async () => {
  const directory = thisRelease.migrationsDirectory;
  const names = await readMigrationNames(directory);
  const objects = await Promise.all(
    names.map(async (name) => firstObjectOf(await readScript(directory, name))),
  );
  expect(new Set(objects.filter(Boolean)).size).toBe(names.length);
});
