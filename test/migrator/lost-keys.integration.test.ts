import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/entries/migrate/index.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { findLostKeys, keyedTablesOf } from '../../src/migrator/restores/lost-keys.ts';
import { readMigrations } from '../../src/migrator/sql/numbered-migrations.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import {
  findPrograms,
  reasonAgainstReplica,
  startReplicatedPostgres,
} from '../sql/reporting/replicated-postgres.ts';
import { runCli } from '../support/command.ts';
import type { TestDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { openSession } from '../support/sessions.ts';
import { createTestPool } from '../support/test-pool.ts';
import { readShifted, restoreDump } from '../upgrades/fixtures.ts';
import { type Fixture, fixtureFile } from '../upgrades/releases/0.19.0/fixture.ts';
import { askDoctor, upgrades } from '../upgrades/team.ts';
import { copyDatabase } from '../upgrades/templates.ts';
import { describeInstallation } from './scripted.ts';

async function expectDamage({ pool, url }: TestDatabase, tables: string): Promise<void> {
  const damage = new RegExp(`rows twice: ${tables}\\..*--clean.*drop schema trunkline cascade`);
  const before = await describeInstallation(pool);
  expect(await askDoctor(url)).toEqual([expect.stringMatching(damage)]);
  for (const command of [['migrate'], ['migrate', '--dry-run']]) {
    expect(await runCli(command, { DATABASE_URL: url })).toMatchObject({
      exitCode: 1,
      errors: expect.stringMatching(damage),
    });
  }
  await expect(upgrades.script(url)).rejects.toThrow(damage);
  expect(await describeInstallation(pool)).toEqual(before);
}

it("names Trunkline's tables without a key in an up-to-date schema, but not the user's", async () => {
  const { pool, url } = await copyDatabase();
  await pool.query('create table trunkline.mine (id integer); create table messages (id integer)');
  await migrate(url);
  await upgrades.script(url);
  expect(await askDoctor(url)).toEqual([]);
  await pool.query(
    'drop table messages; alter table trunkline.messages drop constraint messages_pkey',
  );
  await expectDamage({ pool, url }, 'messages');
});

it.each(['queues', 'topics'])('names %s if their names are no longer unique', async (table) => {
  const { pool, url } = await copyDatabase();
  await pool.query(`alter table trunkline.${table} drop constraint ${table}_account_id_name_key`);
  expect(await askDoctor(url)).toEqual([expect.stringContaining(`rows twice: ${table}.`)]);
});

it('lets a starting program upgrade a schema whose queues still work, with a warning', async () => {
  const { pool, url } = await copyDatabase();
  await pool.query(
    `select trunkline.create_queue('q');
    update trunkline.installed_files set checksum = '' where name = 'views/workers';
    alter table trunkline.queues drop constraint queues_pkey cascade, drop constraint queues_account_id_name_key;
    insert into trunkline.queues overriding system value select * from trunkline.queues`,
  );
  expect(await upgrades.migrator(url)).toEqual([expect.stringContaining('rows twice: queues.')]);
  await pool.query(`select trunkline.send_message('q', 'a')`);
  const { rows } = await pool.query(`select body from trunkline.receive_message('q')`);
  expect(rows).toEqual([{ body: 'a' }]);
  await expectDamage({ pool, url }, 'queues');
});

it('knows every table of the migrations', async () => {
  const { pool } = await copyDatabase();
  const { rows } = await pool.query(
    `select tablename from pg_tables where schemaname = 'trunkline' and tablename <> all ($1)`,
    [keyedTablesOf(await readMigrations(thisRelease.migrationsDirectory))],
  );
  expect(rows).toEqual([{ tablename: 'schema_migrations' }]);
});

it('locks no table, and lets a subscriber put off its keys', async () => {
  const session = await openSession(await copyDatabase());
  await session.query('alter table trunkline.messages drop constraint messages_pkey');
  await session.query('begin');
  expect(await findLostKeys(session, ['messages'])).toContain('damaged');
  const locks = await session.query(
    `select from pg_locks where pid = pg_backend_pid() and relation::regclass::text like 'trunkline.%'`,
  );
  expect(locks.rows).toEqual([]);
  await session.query(
    `insert into pg_subscription_rel values (1, 'trunkline.messages'::regclass, 'd', null)`,
  );
  expect(await findLostKeys(session, ['messages'])).toBeUndefined();
});

it('names the damage of pg_restore --clean, and the steps of the manual undo it', async (context) => {
  // The embedded PostgreSQL has no pg_dump, so this uses the installed one with its own programs.
  const reason = reasonAgainstReplica();
  context.skip(!prerequisite('the PostgreSQL server package', reason === undefined), reason);
  const { primaryUrl: url, stop } = await startReplicatedPostgres();
  onTestFinished(stop);
  const pool = createTestPool({ connectionString: url });
  onTestFinished(() => pool.end());
  const page = readFileSync(new URL('../../docs/operations/backup.md', import.meta.url), 'utf8');
  const steps = /## Going back to an earlier backup.*?```sh\n(.*?)```/s.exec(page)?.[1] ?? 'false';
  const env = { ...process.env, DATABASE_URL: url, PATH: `${findPrograms()}:${process.env.PATH}` };
  const options = { cwd: await temporaryDirectory(), env };
  const run = (command: string) => spawnSync('sh', ['-c', command], options).status;
  const readBodies = async () =>
    (await pool.query(`select body from trunkline.queue_messages where queue_name = 'q'`)).rows;

  for (const role of ['admin', 'app', 'messages', 'report']) {
    await pool.query(`create role trunkline_${role}`);
  }
  await restoreDump(url, readShifted<Fixture>(fixtureFile, 0).dump);
  await pool.query(
    `select trunkline.create_queue('q'), trunkline.send_message('q', 'before');
    create view backed_up as select queue_name from trunkline.queue_backlog;
    create function send_order() returns trigger language plpgsql
    as $$ begin perform trunkline.send_message('q', 'order'); return null; end $$;`,
  );
  expect(run('pg_dump --format=custom --file=backup.dump "$DATABASE_URL"')).toBe(0);
  await migrate(url);
  await pool.query(`select trunkline.send_message('q', 'after')`);

  expect(run('pg_restore --clean --if-exists --dbname="$DATABASE_URL" backup.dump')).toBe(1);
  await expectDamage({ pool, url }, '.*queues, settings');

  await pool.query(
    `create view added_later as select name from trunkline.queues;
    create table refunds (id integer);
    create trigger added_later after insert on refunds execute function send_order()`,
  );
  // The backup cannot replace the function of the later trigger, so the steps fail, and must keep the queues.
  expect(run(steps)).not.toBe(0);
  await expectDamage({ pool, url }, '.*queues, settings');

  await pool.query('drop table refunds');
  expect(run(steps)).toBe(0);
  await migrate(url);
  expect(await askDoctor(url)).toEqual([]);
  expect(await readBodies()).toEqual([{ body: 'before' }]);
  const views = await pool.query(`select viewname from pg_views where schemaname = 'public'`);
  expect(views.rows).toEqual([{ viewname: 'backed_up' }]);
});
