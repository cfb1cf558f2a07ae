import { readdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { Client } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { MigrationError, migrate } from '../../src/migrator/migrate.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { runLength } from '../support/run-length.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';

const empty = useDatabase({ isMigrated: false });
const forbidden = useDatabase({ isMigrated: false });
const current = useDatabase();

const migrations = resolve(import.meta.dirname, '../../migrations');

async function namesIn(directory: string): Promise<string[]> {
  const files = await readdir(directory, { recursive: true });
  return files
    .filter((file) => file.endsWith('.sql'))
    .map((file) => file.replace('.sql', ''))
    .sort();
}

/** Every row and object that migrating writes, with the transaction that wrote it. */
async function fingerprint({ pool }: TestDatabase): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select 'migration' as kind, name, xmin::text, run_on::text as detail
    from trunkline.schema_migrations
    union all
    select 'file', name, xmin::text, checksum || installed_at
    from trunkline.installed_files
    union all
    select 'version', version, xmin::text, oldest_server_version
    from trunkline.schema_version
    union all
    select 'procedure', oid::regprocedure::text, xmin::text, md5(prosrc)
    from pg_proc
    where pronamespace = 'trunkline'::regnamespace
    union all
    select 'relation', oid::regclass::text, '', relkind::text
    from pg_class
    where relnamespace = 'trunkline'::regnamespace
    order by 1, 2`,
  );
  return rows;
}

describe('Migrating', () => {
  it('creates one schema when many servers start at once on an empty database', async () => {
    const length = runLength({ quick: 5, full: 20 });
    await Promise.all(Array.from({ length }, () => migrate(empty.url)));
    const { rows: applied } = await empty.pool.query<{ name: string }>(
      'select name from trunkline.schema_migrations order by name',
    );
    const names = await namesIn(migrations);
    expect(applied.map(({ name }) => name)).toEqual(names.filter((name) => !name.includes('/')));
    const { rows: installed } = await empty.pool.query<{ name: string }>(
      'select name from trunkline.installed_files',
    );
    expect(installed.map(({ name }) => name).sort()).toEqual(
      names.filter((name) => name.includes('/') && !name.startsWith('format-1/')),
    );
  });

  it('changes nothing when a migration fails half way', async () => {
    await forbidden.pool.query(
      `create function public.refuse() returns event_trigger language plpgsql
      as $$begin raise exception 'no functions today'; end$$`,
    );
    await forbidden.pool.query(
      `create event trigger refuse_functions on ddl_command_start
      when tag in ('CREATE FUNCTION') execute function public.refuse()`,
    );
    try {
      await expect(migrate(forbidden.url)).rejects.toThrow('no functions today');
      const { rows } = await forbidden.pool.query(
        `select from pg_namespace where nspname = 'trunkline'`,
      );
      expect(rows).toEqual([]);
    } finally {
      await forbidden.pool.query('drop event trigger refuse_functions');
      await forbidden.pool.query('drop function public.refuse()');
    }
  });

  it.each(['9002_fails.sql', 'installing/zz_fails.sql'])(
    'rolls back earlier migrations when %s fails',
    async (file) => {
      const release = await makeRelease({ version: '99.0.0' }, async (files) => {
        await files.write('9001_works.sql', 'create table trunkline.added ();');
        await files.write(file, 'select 1 / 0;');
      });
      const before = await fingerprint(current);
      await expect(migrate(current.url, undefined, { release })).rejects.toThrow(
        `division by zero (in migrations/${file})`,
      );
      expect(await fingerprint(current)).toEqual(before);
    },
  );

  it('changes nothing when it runs again', async () => {
    const before = await fingerprint(current);
    const messages: string[] = [];
    await migrate(current.url, (message) => messages.push(message));
    expect(await fingerprint(current)).toEqual(before);
    expect(messages).toEqual([]);
  });

  it('installs a function again when its file changed, and no other', async () => {
    const before = await fingerprint(current);
    // As another version's file left it.
    await current.pool.query(
      `create or replace function trunkline._require_queue(p_queue_id bigint)
      returns trunkline.queues
      language sql
      as 'select null::trunkline.queues'`,
    );
    await current.pool.query(
      `update trunkline.installed_files set checksum = 'another' where name = 'functions/lookup/find_queue'`,
    );
    await migrate(current.url);

    const name = (row: unknown) => JSON.stringify(row).replace(/"xmin":"\d+",/, '');
    const after = await fingerprint(current);
    const unchanged = new Set(before.map(name));
    const changed = after.map(name).filter((row) => !unchanged.has(row));
    expect(changed.map((row) => JSON.parse(row))).toMatchObject([
      { kind: 'file', name: 'functions/lookup/find_queue' },
    ]);
    const { rows } = await current.pool.query(
      `select from pg_proc
      where oid = 'trunkline._require_queue(bigint)'::regprocedure
        and prosrc like '%does not exist%'`,
    );
    expect(rows).toHaveLength(1);
  });

  it.each([
    [
      'a migration that it does not know',
      `insert into trunkline.schema_migrations (name, run_on) values ('9999_future', now())`,
      `delete from trunkline.schema_migrations where name = '9999_future'`,
      /schema is newer than this Trunkline .* has the migration 9999_future\. Start that build or a later version/,
    ],
    [
      'which servers of this version do not work',
      `update trunkline.schema_version set version = '99.10.0', oldest_server_version = '99.9.0'`,
      `update trunkline.schema_version set version = '0.1.0', oldest_server_version = '0.1.0'`,
      /newer than this Trunkline .* by 99\.10\.0 and does not support servers before 99\.9\.0\./,
    ],
  ])('refuses a schema with %s and leaves it alone', async (_what, alter, restore, message) => {
    await current.pool.query(alter);
    try {
      const before = await fingerprint(current);
      await expect(migrate(current.url)).rejects.toThrow(MigrationError);
      await expect(migrate(current.url)).rejects.toThrow(message);
      expect(await fingerprint(current)).toEqual(before);
    } finally {
      await current.pool.query(restore);
    }
  });

  it('waits while another server migrates, and leaves no connection behind', async () => {
    await Promise.all([migrate(current.url), migrate(current.url)]);
    await expect
      .poll(async () => {
        const { rows } = await current.pool.query(
          `select from pg_stat_activity
          where datname = current_database() and application_name like 'trunkline migration%'`,
        );
        return rows.length;
      })
      .toBe(0);
  });
});

it('refuses a database whose encoding cannot hold every message', async () => {
  const name = `${new URL(current.url).pathname.slice(1)}_latin`;
  await current.pool.query(
    `create database ${name} template template0 encoding 'LATIN1' locale 'C'`,
  );
  onTestFinished(async () => {
    await current.pool.query(`drop database ${name} with (force)`);
  });
  const url = new URL(current.url);
  url.pathname = `/${name}`;
  await expect(migrate(url.href)).rejects.toThrow('encoding LATIN1');
});

it('installs in a SQL_ASCII database, and advises against it', async () => {
  const name = `${new URL(current.url).pathname.slice(1)}_ascii`;
  await current.pool.query(
    `create database ${name} template template0 encoding 'SQL_ASCII' locale 'C'`,
  );
  onTestFinished(async () => {
    await current.pool.query(`drop database ${name} with (force)`);
  });
  const url = new URL(current.url);
  url.pathname = `/${name}`;
  const messages: string[] = [];
  await migrate(url.href, (message) => messages.push(message));
  expect(messages.join('\n')).toMatch(/Use a UTF8 database if you can.*\nInstalled \d+ functions/);

  // Such a database could not read the body if U+FFFF were escaped.
  const client = new Client(url.href);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(`select trunkline.create_queue('a'), trunkline.send('a', '"\uFFFF"'::json)`);
  const { rows } = await client.query('select body_json from trunkline.queue_messages');
  expect(rows).toEqual([{ body_json: '\uFFFF' }]);
});

it('migrates under any settings of the database', async () => {
  const name = `${new URL(current.url).pathname.slice(1)}_odd`;
  await current.pool.query(`create database ${name} template template0 encoding 'UTF8' locale 'C'`);
  onTestFinished(async () => {
    await current.pool.query(`drop database ${name} with (force)`);
  });
  for (const [setting, value] of [
    ['DateStyle', 'German'],
    ['array_nulls', 'off'],
    ['default_transaction_isolation', 'serializable'],
    ['idle_in_transaction_session_timeout', '100ms'],
    ['lock_timeout', '1ms'],
    ['quote_all_identifiers', 'on'],
    ['search_path', 'nowhere'],
    ['standard_conforming_strings', 'off'],
    ['statement_timeout', '100ms'],
    ['transaction_timeout', '100ms'],
    ['transform_null_equals', 'on'],
    ['xmloption', 'document'],
  ]) {
    // PostgreSQL 17 and later have transaction_timeout, and 19 cannot turn standard_conforming_strings off.
    await current.pool.query(
      `do $$ begin
        alter database ${name} set ${setting} = '${value}';
      exception when undefined_object or feature_not_supported then null;
      end $$`,
    );
  }
  const url = new URL(current.url);
  url.pathname = `/${name}`;
  const holder = new Client({ connectionString: url.href });
  await holder.connect();
  onTestFinished(() => holder.end());
  // The other server's turn takes longer than the limits.
  await holder.query(
    `select set_config(name, '0', false) from pg_settings where name in (
      'idle_in_transaction_session_timeout', 'statement_timeout', 'transaction_timeout'
    )`,
  );
  await holder.query('begin');
  await holder.query('select pg_advisory_xact_lock(8390062851155749990)');
  await Promise.all([
    expect(migrate(url.href)).resolves.toBeUndefined(),
    holder.query('select pg_sleep(0.3); commit'),
  ]);
});
