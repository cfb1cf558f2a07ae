import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Client } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { packageDirectory, version } from '../../src/config/package.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { previewMigration } from '../../src/migrator/migration-plan.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { describeInstallation, listWriters, urlAs } from './scripted.ts';

const script = await buildScript();

async function readSettings(session: Client): Promise<unknown[]> {
  const { rows } = await session.query(
    `select name, setting from pg_settings where name not like 'plpgsql.%'
    union all select 'role', current_setting('role')
    union all select 'privileges', nullif(current_setting('trunkline.privileges_before', true), '')`,
  );
  return rows;
}

const addColumn = 'alter table trunkline.messages add column note text;';
let nextScript: string | undefined;

/** The script of a later release that adds a column. */
async function scriptOfNext(): Promise<string> {
  nextScript ??= await buildScript(
    await makeRelease({ version: '99.0.0' }, (files) => files.write('9001_next.sql', addColumn)),
  );
  return nextScript;
}

describe('trunkline sql', () => {
  it('prints the script of the package, without a database', async () => {
    const packaged = await readFile(join(packageDirectory, 'dist/trunkline.sql'), 'utf8');
    const { output, errors, exitCode } = await runCli(['sql']);
    expect({ errors, exitCode }).toEqual({ errors: '', exitCode: 0 });
    expect([output === packaged, output === `${script}\n`]).toEqual([true, true]);
  });

  it('has nothing that a tool takes for a placeholder, an escape or a separator', () => {
    expect(script.match(/.*(?:[%?\\]|[^\n -~]|(?<![:\w]):\w|\$\{|--> ).*/g)).toBeNull();
  });
});

describe('The script on an empty database', () => {
  const scripted = useDatabase({ isMigrated: false });
  const migrated = useDatabase({ isMigrated: false });

  it("installs what the migrator does, in the transaction of an ordinary role, and keeps that role's settings", async () => {
    const owner = await temporaryRole(scripted.pool);
    onTestFinished(async () => void (await migrated.pool.query(`drop owned by ${owner} cascade`)));
    await scripted.pool.query(
      `grant create on database ${new URL(scripted.url).pathname.slice(1)} to ${owner}`,
    );
    const late = await openSessionAs(migrated, owner);
    await late.query('begin isolation level repeatable read; select');
    // An administrator may create the schema instead.
    await migrated.pool.query(`create schema trunkline authorization ${owner}`);
    await migrate(urlAs(owner, migrated.url));
    // An installation that its snapshot does not show is a reason to retry, and not a damaged schema.
    await expect(late.query(script)).rejects.toMatchObject({ code: '40001' });
    await late.query('rollback');

    const session = await openSessionAs(scripted, owner);
    await session.query(
      `set lock_timeout = '7s'; set array_nulls = off; set quote_all_identifiers = on; set transform_null_equals = on`,
    );
    const outside = await readSettings(session);
    await session.query(
      `begin isolation level serializable; set local search_path = nowhere; set local lock_timeout = '9s'`,
    );
    const inside = await readSettings(session);
    // As a checkout on Windows would leave it.
    await session.query(script.replaceAll('\n', '\r\n'));
    expect(await readSettings(session)).toEqual(inside);
    const seen = await scripted.pool.query(`select from pg_namespace where nspname = 'trunkline'`);
    expect(seen.rows).toEqual([]);
    await session.query(`select trunkline.create_queue('jobs'); commit`);
    expect(await readSettings(session)).toEqual(outside);

    expect(await describeInstallation(scripted.pool)).toEqual(
      await describeInstallation(migrated.pool),
    );
    expect(await previewMigration(session, () => {})).toBe('');
  });
});

describe('The script on an installed schema', () => {
  const database = useDatabase();

  /** The transaction is rolled back when the test ends. */
  async function begin(sql = ''): Promise<Client> {
    const session = await openSession(database);
    await session.query(`begin; ${sql}`);
    return session;
  }

  it('writes nothing, and keeps no lock and no setting', async () => {
    const session = await begin();
    const settings = await readSettings(session);
    await session.query(script);
    // On Citus, the script reads pg_dist_node, which is a catalog although its ID is that of a user's table.
    const { rows } = await session.query(
      `select pg_current_xact_id_if_assigned() as id, count(*)::integer as locks
      from pg_locks
      where pid = pg_backend_pid() and (locktype = 'advisory' or relation >= 16384)
        and (relation = to_regclass('pg_catalog.pg_dist_node') and mode = 'AccessShareLock') is not true`,
    );
    expect(rows).toEqual([{ id: null, locks: 0 }]);
    expect(await readSettings(session)).toEqual(settings);
  });

  it.each([
    ['no history', 'truncate trunkline.schema_migrations'],
    [
      'a history that is ahead of its tables',
      `insert into trunkline.schema_migrations (name, run_on) values ('9001_next', now())`,
    ],
    ['no version', 'truncate trunkline.schema_version'],
    ['no settings', 'delete from trunkline.settings'],
    ['no record of its files', 'comment on table trunkline.installed_files is null'],
    ['storage format 1', 'create table trunkline.installed_functions ()'],
  ])('refuses one with a queue and %s, and names the migrator', async (_what, damage) => {
    const session = await begin(`select trunkline.create_queue('jobs'); ${damage}`);
    await expect(session.query(await scriptOfNext())).rejects.toMatchObject({
      code: '55000',
      message: expect.stringMatching(/[Rr]un `trunkline migrate`/),
    });
  });

  it('refuses a migration of another build', async () => {
    const session = await begin(
      `insert into trunkline.schema_migrations (name, run_on) values ('9999_other', now())`,
    );
    await expect(session.query(script)).rejects.toThrow('has the migration 9999_other');
  });

  it('leaves a later schema alone if it supports this version, and refuses it otherwise', async () => {
    const session = await begin();
    await session.query(await scriptOfNext());
    const notices: unknown[] = [];
    session.on('notice', ({ message }) => notices.push(message));
    await session.query(script);
    expect(notices).toEqual([
      `The schema was installed by Trunkline 99.0.0, which still works with ${version}.`,
    ]);
    const { rows } = await session.query('select version from trunkline.schema_version');
    expect(rows).toEqual([{ version: '99.0.0' }]);
    await session.query(`update trunkline.schema_version set oldest_server_version = '98.0.0'`);
    await expect(session.query(script)).rejects.toThrow('does not support servers before 98.0.0');
  });

  it.each([
    ['0.10.0-rc.2', '0.9.0', false],
    ['0.10.0-rc.2', '0.10.0-rc.10', true],
    ['0.10.0-rc.2', '0.10.0', true],
    ['0.10.0', '0.10.0-rc.10', false],
  ])('of %s finds that %s is later: %s', async (own, installed, isLater) => {
    const session = await begin(
      `update trunkline.schema_version set version = '${installed}', oldest_server_version = '0.5.1'`,
    );
    const notices: unknown[] = [];
    session.on('notice', ({ message }) => notices.push(message));
    await session.query(await buildScript({ ...thisRelease, version: own }));
    expect(notices).toHaveLength(isLater ? 1 : 0);
  });

  it("drops former signatures and keeps users' objects, even when two releases run in one transaction", async () => {
    const withFile = async (release: string, text: string) =>
      buildScript(
        await makeRelease({ version: release }, (files) =>
          files.write('functions/base/next.sql', `create or replace function trunkline.${text};`),
        ),
      );
    const session = await begin(`create function trunkline._mine() returns integer return 1`);
    await session.query(await withFile('98.0.0', '_next() returns text return null'));
    const odd = `50% ? :a \${b} \\ @o045 @? $file$ $trunkline$ ’ 😀\t\r '`;
    await session.query(
      await withFile('99.0.0', `_next(p integer default 0) returns text return $x$${odd}$x$`),
    );
    const { rows } = await session.query('select trunkline._next(), trunkline._mine()');
    expect(rows).toEqual([{ _next: odd, _mine: 1 }]);

    await session.query('create view public.mine as select trunkline._next()');
    await expect(
      session.query(await withFile('99.1.0', '_other() returns text return null')),
    ).rejects.toThrow(/^Drop view public\.mine before this upgrade.* trunkline\._next/);
  });

  it('upgrades in a transaction that has created a queue and sent to it', async () => {
    const session = await begin(`select trunkline.create_queue('seeded')`);
    await session.query(`select trunkline.send_message('seeded', 'body')`);
    const release = await makeRelease({ version: '99.0.0' }, (files) =>
      files.write(
        '0099_next.sql',
        'alter table trunkline.messages add column added_later integer;',
      ),
    );
    await session.query(await buildScript(release));
    await session.query('set constraints all immediate');
    const { rows } = await session.query(`select body from trunkline.receive_message('seeded')`);
    expect(rows).toEqual([{ body: 'body' }]);
  });

  it('names the file that fails, and changes nothing even without a transaction', async () => {
    const before = await listWriters(database.pool);
    const release = await makeRelease({ version: '99.0.0' }, async (files) => {
      await files.write('9001_next.sql', addColumn);
      await files.write('installing/zz_fails.sql', 'select 1 / 0;');
    });
    await expect(database.pool.query(await buildScript(release))).rejects.toMatchObject({
      code: '22012',
      message: 'division by zero (in migrations/installing/zz_fails.sql)',
    });
    expect(await listWriters(database.pool)).toEqual(before);
  });

  it('gives up on a table that stays in use', async () => {
    await begin('select from trunkline.messages');
    await expect(database.pool.query(await scriptOfNext())).rejects.toMatchObject({
      code: '55P03',
      message: expect.stringContaining('Try again, or run `trunkline migrate`'),
    });
  });

  it("waits for the migrator's lock", async () => {
    const holder = await begin('select pg_advisory_xact_lock(8390062851155749990)');
    async function release(): Promise<void> {
      const waiting = `select from pg_stat_activity where datname = current_database() and wait_event = 'advisory'`;
      await expect.poll(async () => (await database.pool.query(waiting)).rowCount).toBe(1);
      await holder.query('rollback');
    }
    await Promise.all([database.pool.query(script), release()]);
  });

  // A vacuum that waits holds its table, so any later lock on that table would be a deadlock.
  it('makes no vacuum wait for its transaction', async () => {
    // This gives the tables the explicit privileges that earlier releases have left.
    await database.pool.query('revoke all on all tables in schema trunkline from public');
    const session = await begin('grant execute on function trunkline._caller() to public');
    await session.query(script);
    const vacuum = await openSession(database);
    const { rows } = await vacuum.query(
      `select string_agg('trunkline.' || tablename, ', ') as names from pg_tables where schemaname = 'trunkline'`,
    );
    await vacuum.query(`set lock_timeout = '5s'`);
    // Autovacuum skips locked tables too.
    await expect(
      vacuum.query(`vacuum (analyze, skip_locked, truncate false) ${rows[0].names}`),
    ).resolves.toMatchObject({ command: 'VACUUM' });
  });

  it('does not migrate tables under a snapshot that could miss rows', async () => {
    const session = await begin('set transaction isolation level repeatable read');
    await expect(session.query(await scriptOfNext())).rejects.toThrow(
      'needs the isolation level read committed',
    );
  });

  it('grants privileges again after a restore without them', async () => {
    const session = await begin('grant execute on function trunkline._caller() to public');
    await session.query(script);
    const { rows } = await session.query(
      `select has_function_privilege('public', 'trunkline._caller()', 'execute') as is_open`,
    );
    expect(rows).toEqual([{ is_open: false }]);
  });

  it('revokes what PUBLIC was granted on a table or a column', async () => {
    const session = await begin(
      `grant execute on function trunkline._caller() to public;
      grant delete on trunkline.messages to public;
      grant select (receipt_key) on trunkline.queues to public`,
    );
    await session.query(script);
    const { rows } = await session.query(
      `select has_table_privilege('public', 'trunkline.messages', 'delete') as may_delete,
        has_any_column_privilege('public', 'trunkline.queues', 'select') as may_read`,
    );
    expect(rows).toEqual([{ may_delete: false, may_read: false }]);
  });
});
