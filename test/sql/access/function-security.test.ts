import { randomUUID } from 'node:crypto';
import { afterAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { call, createQueue, deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const roles: string[] = [];

/** Roles belong to the whole cluster, so each has a name of its own. */
async function createRole(): Promise<string> {
  const role = `trunkline_test_${randomUUID().slice(0, 8)}`;
  await pool.query(`create role ${role} in role trunkline_messages, trunkline_admin`);
  roles.push(role);
  return role;
}

// Before the database is dropped.
afterAll(async () => {
  for (const role of roles) {
    await pool.query(`drop owned by ${role}; drop role ${role}`);
  }
});

describe('A function that everybody may call', () => {
  it('belongs to the owner, has a pinned search path and is closed to the public', async () => {
    const { rows } = await pool.query(
      `select function.oid::regprocedure::text as name
      from pg_proc as function
      where function.pronamespace = 'trunkline'::regnamespace
        and (
          has_function_privilege('public', function.oid, 'execute') <> (function.proname = '_clock')
          -- A procedure that commits can have neither a search path nor the privileges of its owner.
          or function.prokind = 'f' and function.prosqlbody is null
            and not coalesce('search_path=pg_catalog, pg_temp' = any (function.proconfig), false)
          or function.prokind = 'f' and function.proname not like '\\_%' and not function.prosecdef
            -- The overloads for fractional seconds only call another public function.
            and function.proargtypes[0] is distinct from 'trunkline.queue_name'::regtype
            -- It reads no table.
            and function.proname <> 'seconds_until'
          or function.proname like '\\_report\\_%' and not function.prosecdef
            -- These read no table, and show the sessions that their caller may see.
            and function.proname not in ('_report_snapshot_metric', '_report_open_transactions')
        )`,
    );
    expect(rows).toEqual([]);
  });

  it('does the same under a hostile search path and with hostile temporary tables', async () => {
    const hostile = await openSession(database);
    await hostile.query(`
      create schema hostile;
      create function hostile.fail() returns text language plpgsql
        as $$ begin raise exception 'hostile code was reached'; end $$;
      create function hostile.clock_timestamp() returns timestamptz language sql as $$ select hostile.fail()::timestamptz $$;
      create function hostile.statement_timestamp() returns timestamptz language sql as $$ select hostile.fail()::timestamptz $$;
      create function hostile.md5(text) returns text language sql as $$ select hostile.fail() $$;
      create function hostile.sha256(bytea) returns bytea language sql as $$ select hostile.fail()::bytea $$;
      create function hostile.gen_random_uuid() returns uuid language sql as $$ select hostile.fail()::uuid $$;
      create function hostile.make_interval(secs double precision) returns interval language sql as $$ select hostile.fail()::interval $$;
      create function hostile.octet_length(text) returns integer language sql as $$ select hostile.fail()::integer $$;
      create function hostile.format(text, text) returns text language sql as $$ select hostile.fail() $$;
      create function hostile.nextval(text) returns bigint language sql as $$ select hostile.fail()::bigint $$;
      create function hostile.fails(bigint, bigint) returns boolean language sql as $$ select hostile.fail()::boolean $$;
      create function hostile.fails(text, text) returns boolean language sql as $$ select hostile.fail()::boolean $$;
      create function hostile.fails(timestamptz, timestamptz) returns boolean language sql as $$ select hostile.fail()::boolean $$;
      create operator hostile.= (leftarg = bigint, rightarg = bigint, function = hostile.fails);
      create operator hostile.= (leftarg = text, rightarg = text, function = hostile.fails);
      create operator hostile.~ (leftarg = text, rightarg = text, function = hostile.fails);
      create operator hostile.> (leftarg = timestamptz, rightarg = timestamptz, function = hostile.fails);
      create operator hostile.<= (leftarg = timestamptz, rightarg = timestamptz, function = hostile.fails);
      create domain hostile.text as pg_catalog.text check (false);
      create domain hostile.uuid as pg_catalog.uuid check (false);
      create table hostile.queues (like trunkline.queues);
      create table hostile.messages (like trunkline.messages);
      create table hostile.settings (like trunkline.settings);
      create temporary table queues (like trunkline.queues);
      create temporary table messages (like trunkline.messages);
      create temporary table settings (like trunkline.settings);
      create temporary table pg_class ();
      grant usage on schema hostile to public;
    `);
    // Proves that what stands in front is really used, where the path is not pinned.
    await hostile.query('set search_path = pg_temp, hostile, pg_catalog');
    await expect(hostile.query(`select md5('x'::pg_catalog.text)`)).rejects.toThrow(
      'hostile code was reached',
    );
    await expect(hostile.query('select 1::bigint = 1::bigint')).rejects.toThrow('hostile code');

    for (const isFifo of [false, true]) {
      const name = `hostile${isFifo ? '.fifo' : ''}`;
      const attributes = { VisibilityTimeout: 60, ...(isFifo && { FifoQueue: true }) };
      await call(hostile, 'create_queue', {
        queue_name: name,
        attributes: JSON.stringify(attributes),
      });
      const sent = await send(hostile, name, 'a', {
        message_attributes: JSON.stringify({ n: { DataType: 'Number', StringValue: '1' } }),
        ...(isFifo && { message_group_id: 'g', message_deduplication_id: 'd' }),
      });
      expect(await call(hostile, 'message_peek', { queue_name: name })).toHaveLength(1);
      const received = await receiveOne(hostile, name);
      expect(received).toMatchObject({
        message_id: sent.message_id,
      });
      // Each at a minute of its own, since a minute is sampled once.
      const minute = isFifo ? '2040-01-01T00:01Z' : '2040-01-01T00:00Z';
      await hostile.query('select trunkline._sample_statistics(p_now => $1)', [minute]);
      for (const view of ['queue_backlog', 'in_flight_messages', 'queue_history']) {
        const { rows } = await hostile.query(
          `select * from trunkline.${view} where queue_name operator(pg_catalog.=) $1`,
          [name],
        );
        expect({ view, rows }).toMatchObject({ rows: expect.arrayContaining([expect.anything()]) });
      }
      await call(hostile, 'change_message_visibility', {
        queue_name: name,
        receipt_handle: received.receipt_handle,
        visibility_timeout: 60,
      });
      await deleteMessage(hostile, name, received.receipt_handle);
      await call(hostile, 'set_queue_attributes', {
        queue_name: name,
        attributes: '{"DelaySeconds": "1"}',
      });
      await call(hostile, 'list_queues', {});
      await call(hostile, 'get_queue_attributes', { queue_name: name });
      await call(hostile, 'purge_queue', { queue_name: name });
      await call(hostile, 'delete_queue', { queue_name: name });
    }
    for (const table of ['queues', 'messages', 'settings']) {
      const { rows } = await pool.query(`select * from hostile.${table}`);
      expect(rows).toEqual([]);
    }
    await pool.query('drop schema hostile cascade');
  });
});

describe('An argument that takes several types', () => {
  it('never runs a cast of the caller, which would have the rights of the owner', async () => {
    const name = await createQueue(pool);
    const hostile = await openSessionAs(database, await createRole());
    await hostile.query(`
      create type pg_temp.hostile as (number integer);
      create function pg_temp.to_text(pg_temp.hostile) returns text language plpgsql
        as $$ begin raise exception 'hostile code runs as %', current_user; end $$;
      create cast (pg_temp.hostile as text) with function pg_temp.to_text(pg_temp.hostile) as implicit;
    `);
    // Proves that the cast is used where nothing keeps it out.
    await expect(hostile.query('select row(1)::pg_temp.hostile::text')).rejects.toThrow(
      'hostile code runs as',
    );

    const { rows: functions } = await pool.query<{ name: string; arguments: string[] }>(
      `select
        function.proname as name,
        array(
          select case
            when argument.type = 'anycompatible'::regtype then 'row(1)::pg_temp.hostile'
            when argument.type = 'anycompatiblearray'::regtype then 'array[row(1)::pg_temp.hostile]'
            when argument.place = 1 then quote_literal($1::text)
            else 'null'
          end
          from unnest(function.proargtypes::oid[]) with ordinality as argument (type, place)
          order by argument.place
        ) as arguments
      from pg_proc as function
      where function.pronamespace = 'trunkline'::regnamespace
        and (function.prosecdef or function.proargtypes[0] = 'trunkline.queue_name'::regtype)
        and exists (
          select
          from unnest(function.proargtypes::oid[]) as argument (type)
          join pg_type as type on type.oid = argument.type
          where type.typtype = 'p'
        )`,
      [name],
    );
    expect(functions.length).toBeGreaterThan(0);
    for (const { name: functionName, arguments: given } of functions) {
      await expect(
        hostile.query(`select trunkline.${functionName}(${given.join(', ')})`),
        functionName,
      ).rejects.toMatchObject({ code: expect.stringMatching(/^TQ01[0-9]$/) });
    }
  });
});

// PostgreSQL logs each error, so a client could fill the disk.
it('An error repeats little of a long argument', async () => {
  const name = await createQueue(pool);
  const long = 'x'.repeat(100_000);
  const redrivePolicy = JSON.stringify({ deadLetterTargetArn: long, maxReceiveCount: 1 });
  for (const [functionName, given] of [
    ['set_queue_attributes', [JSON.stringify({ [long]: '1' })]],
    ['set_queue_attributes', [JSON.stringify({ RedrivePolicy: redrivePolicy })]],
    ['add_permission', [long, ['111111111111'], ['*']]],
    ['add_permission', ['label', [long], ['*']]],
    ['add_permission', ['label', ['111111111111'], [long]]],
    ['remove_permission', [long]],
    ['_describe_queue', ['us-east-1', [long]]],
  ] as const) {
    const queue = functionName.startsWith('_')
      ? '(select id from trunkline.queues where name = $1)'
      : '$1';
    const places = given.map((_, index) => `, $${index + 2}`).join('');
    await expect(
      pool.query(`select trunkline.${functionName}(${queue}${places})`, [name, ...given]),
    ).rejects.toMatchObject({
      code: expect.stringMatching(/^TQ01/),
      message: expect.stringMatching(/^.{1,500}$/),
    });
  }
});

describe('A forged receipt handle', () => {
  const handle = (bytes: Buffer) => bytes.toString('base64');

  it.each([
    ['an empty text', () => ''],
    ['a plain text', () => 'not a receipt handle'],
    ['random bytes', () => handle(Buffer.from(crypto.getRandomValues(new Uint8Array(33))))],
    ['zeros', () => handle(Buffer.from([1, ...Array(32).fill(0)]))],
    [
      'one of another message of the queue with this signature',
      (mine: string) => {
        const bytes = Buffer.from(mine, 'base64');
        bytes.writeBigInt64BE(bytes.readBigInt64BE(1) + 1n, 1);
        return handle(bytes);
      },
    ],
    ['another alphabet', (mine: string) => mine.replaceAll('+', '-').replaceAll('/', '_').slice(1)],
  ])('refuses a forged receipt handle in every function: %s', async (_what, forge) => {
    const app = await openSessionAs(database, 'trunkline_messages');
    for (const queue of [{}, { FifoQueue: true, ContentBasedDeduplication: true }]) {
      const name = await createQueue(pool, queue);
      const group = 'FifoQueue' in queue ? { message_group_id: 'g' } : {};
      await send(app, name, 'mine', group);
      await send(app, name, 'other', group);
      const mine = (
        await call<{ receipt_handle: string }>(app, 'receive_message', {
          queue_name: name,
          max_number_of_messages: 2,
        })
      )[0];
      const receipt_handle = forge(mine?.receipt_handle ?? '');
      const refused = { code: 'TQ007' };
      await expect(deleteMessage(app, name, receipt_handle)).rejects.toMatchObject(refused);
      await expect(
        call(app, 'delete_message_or_ignore', { queue_name: name, receipt_handle }),
      ).rejects.toMatchObject(refused);
      await expect(
        call(app, 'change_message_visibility', {
          queue_name: name,
          receipt_handle,
          visibility_timeout: 0,
        }),
      ).rejects.toMatchObject(refused);
      expect(
        await call(app, 'message_peek', { queue_name: name, message_state: 'in_flight' }),
      ).toHaveLength(2);
    }
  });

  it('refuses a receipt handle of another queue', async () => {
    const app = await openSessionAs(database, 'trunkline_messages');
    const [one, other] = [await createQueue(pool), await createQueue(pool)];
    await send(app, one, 'a');
    await send(app, other, 'b');
    const { receipt_handle } = await receiveOne(app, one);
    await receiveOne(app, other);
    await expect(deleteMessage(app, other, receipt_handle)).rejects.toMatchObject({
      code: 'TQ007',
    });
  });
});
