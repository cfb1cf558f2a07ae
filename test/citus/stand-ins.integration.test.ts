import { describe, expect, it } from 'vitest';
import { checkCitus } from '../../src/admin/doctor/citus.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { commandsFor } from '../support/command.ts';
import { hasCitus, type TestDatabase, useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';
import { prepareWrites, writes } from './writes.ts';

/** Guards on plain PostgreSQL what cluster.long.test.ts shows on Citus. */

const gainCitus = `
  set local allow_system_table_mods = on;
  create table pg_catalog.pg_dist_node as select 1 as groupid;
  create table pg_catalog.pg_dist_local_group as select 0 as groupid;
  create table pg_catalog.pg_dist_partition (logicalrelid regclass);
  create table pg_catalog.pg_dist_object (classid oid, objid oid);
  create function pg_catalog.citus_add_local_table_to_metadata(regclass) returns void language sql
    as 'insert into pg_dist_partition select $1 where current_setting(''citus.enable_ddl_propagation'')::boolean'`;

const register = 'insert into pg_dist_node values (0)';

const readVolatility = `select provolatile from pg_proc where oid = 'trunkline._clock'::regproc`;

const script = await buildScript();

async function listTables({ pool }: TestDatabase, condition: string): Promise<string[]> {
  const { rows } = await pool.query(
    `select relname from pg_class
    where relnamespace = 'trunkline'::regnamespace and relkind in ('r', 'p') and ${condition} (
      select from pg_trigger
      where tgrelid = pg_class.oid and tgfoid = 'trunkline._show_write_to_citus'::regproc and tgenabled = 'O'
    )`,
  );
  return rows.map(({ relname }) => relname);
}

async function runMigrator({ url }: TestDatabase): Promise<string> {
  const lines: string[] = [];
  await migrate(url, (line) => lines.push(line));
  return lines.join('\n');
}

async function runScript(database: TestDatabase): Promise<string> {
  const lines: unknown[] = [];
  const session = await openSession(database);
  await session.on('notice', ({ message }) => lines.push(message)).query(script);
  return lines.join('\n');
}

describe.skipIf(hasCitus).each([
  ['The migrator', runMigrator],
  ['The script', runScript],
])('%s', (_, install) => {
  const database = useDatabase();
  const { pool } = database;

  it('adds nothing without Citus', async () => {
    expect(await install(database)).toBe('');
    expect(await listTables(database, 'exists')).toEqual([]);
    expect(await checkCitus(database)).toEqual([]);
  });

  it('warns, as doctor does, until the coordinator is registered', async () => {
    await pool.query(gainCitus);
    expect(await install(database)).toContain('Call citus_set_coordinator_host');
    expect(await listTables(database, 'exists')).toEqual([]);
    const report = await commandsFor(database).runText(['doctor'], { exitCode: 1 });
    expect(report).toMatch(/problem +Citus.*citus_set_coordinator_host/s);
  });

  it('makes the views volatile once the database has gained Citus', async () => {
    expect((await pool.query(readVolatility)).rows).toEqual([{ provolatile: 'v' }]);
  });

  it('covers every table, also a new one and one whose trigger was disabled', async () => {
    for (const change of [
      register,
      'create table trunkline.added (id integer)',
      'alter table trunkline.messages disable trigger all',
    ]) {
      await pool.query(change);
      expect(await checkCitus(database), change).toMatchObject([{ level: 'problem' }]);
      expect(await install(database)).toBe('');
      expect(await listTables(database, 'not exists')).toEqual([]);
      expect(await checkCitus(database)).toMatchObject([{ level: 'ok' }]);
    }
  });

  it('keeps the views volatile when an upgrade replaces their clock', async () => {
    const { rowCount } = await pool.query(
      `update trunkline.installed_files set checksum = 'older' where name = 'functions/base/clock'`,
    );
    expect(rowCount).toBe(1);
    await install(database);
    expect((await pool.query(readVolatility)).rows).toEqual([{ provolatile: 'v' }]);
  });

  it('has an ordinary role show its writes once per transaction', async () => {
    await pool.query(`${prepareWrites};
      create function public.announce() returns trigger language plpgsql as $$ begin raise notice 'shown'; return null; end $$;
      create trigger announce before delete on trunkline_citus.on_coordinator execute function public.announce()`);
    const session = await openSessionAs(database, 'trunkline_messages');
    let count = 0;
    session.on('notice', ({ message }) => {
      count += Number(message === 'shown');
    });
    for (const write of [...writes, `${writes[0]}; ${writes[0]}`]) {
      count = 0;
      await session.query(write);
      expect(count, write).toBe(1);
    }
  });

  it('has a sender lock its transaction ID once, and at most 32 of them', async () => {
    const session = await openSession(database);
    const countLocks = async (statement: string) => {
      await session.query(`begin; ${statement.repeat(40)}`);
      const { rowCount } = await session.query(
        `select from pg_locks where pid = pg_backend_pid() and classid = hashtext('trunkline senders')::oid`,
      );
      await session.query('rollback');
      return rowCount;
    };
    expect(await countLocks(`${writes[0]};`)).toBe(1);
    expect(await countLocks(`savepoint one; ${writes[0]}; release one;`)).toBe(32);
  });

  it("has a receive wait for the lock of its message's sender", async () => {
    const sender = await openSession(database);
    await sender.query(`select trunkline.create_queue('held')`);
    await sender.query(`begin; savepoint one; select trunkline.send_message('held', 'a');
      select pg_advisory_lock(classid::integer, objid::integer) from pg_locks
      where pid = pg_backend_pid() and classid = hashtext('trunkline senders')::oid; commit`);
    const receiver = await openSession(database);
    const receive = `set lock_timeout = '10ms'; select from trunkline.receive_message('held')`;
    await expect(receiver.query(receive)).rejects.toMatchObject({ code: '55P03' });
    await sender.query('select pg_advisory_unlock_all()');
    expect((await receiver.query(`select from trunkline.receive_message('held')`)).rowCount).toBe(
      1,
    );
  });

  it('reports functions that Citus has copied to the workers', async () => {
    await pool.query(
      `insert into pg_dist_object values ('pg_proc'::regclass, 'trunkline._account_id'::regproc)`,
    );
    expect(await checkCitus(database)).toMatchObject([{ level: 'ok' }, { level: 'problem' }]);
  });

  it('refuses a coordinator whose queues are on the workers', async () => {
    await pool.query(`drop schema trunkline cascade;
      create schema trunkline;
      create schema trunkline_workers;
      create function trunkline.send_message() returns integer return 0`);
    await expect(install(database)).rejects.toThrow(
      /set-up\.sh .* its queues are on the workers.*`trunkline migrate` on each worker/,
    );
  });
});

describe('The schema', () => {
  const { pool } = useDatabase();

  it('has no function that creates a table, which would lack the trigger, or truncates one', async () => {
    const { rows } = await pool.query(
      // Citus itself manages the tables of a cluster.
      String.raw`select proname from pg_proc
      where pronamespace = 'trunkline'::regnamespace and proname not in ('_create_directory', '_create_node_table')
        and regexp_replace(prosrc, '--[^\n]*', '', 'g') ~* '\m(create\s+(\w+\s+)?table|truncate)\M'`,
    );
    expect(rows).toEqual([]);
  });
});
