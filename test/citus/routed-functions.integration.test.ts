import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { Consumer, DatabaseSource, Trunkline } from '../../src/client/index.ts';
import { migrate } from '../../src/entries/migrate/index.ts';
import { commandsFor } from '../support/command.ts';
import { hasCitus, useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';
import { collectWarnings } from './spread.ts';
import { prepareWrites, writes } from './writes.ts';

/** Guards on plain PostgreSQL what routing.long.test.ts shows on Citus. */

const withoutCitus = describe.skipIf(hasCitus);

withoutCitus('A cluster on plain PostgreSQL', () => {
  const database = useDatabase({ isMigrated: false });

  it('is refused before anything is installed', async () => {
    await expect(migrate(database.url, { cluster: true })).rejects.toThrow(
      'needs the extension citus',
    );
    expect(
      await commandsFor(database).runText(['migrate', '--cluster'], { exitCode: 1 }),
    ).toContain('Nothing has been changed');
    expect(
      (await database.pool.query(`select from pg_namespace where nspname ~ '^trunkline'`)).rows,
    ).toEqual([]);
  });
});

withoutCitus('The routed functions', () => {
  const database = useDatabase();
  const column = async (text: string) =>
    (await database.pool.query({ text, rowMode: 'array' })).rows.flat();
  const adapt = 'select trunkline._route_functions(0, array[1]), trunkline._extend_views()';

  it('are all that name a queue, except those that the manual lists', async () => {
    expect(
      await column(`select distinct proname from pg_proc
        where pronamespace = 'trunkline'::regnamespace
          and proname in (select function_name from trunkline._function_privileges())
          and array_to_string(proargnames[:pronargs], ' ') ~ 'queue_name\\M'
          and proname not in (select proname from trunkline._routed_functions() join pg_proc on oid = id where route !~ '_find_on_')
        order by 1`),
    ).toEqual([
      '_may_peek',
      'create_schedule',
      // It only calls send_message.
      'set_subscription_attributes',
      'subscribe',
      'unsubscribe',
      'update_schedule',
    ]);
  });

  it('carry every setting that the library shares with them', async () => {
    const library = resolve(import.meta.dirname, '../../src/client');
    const used = readdirSync(library, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .flatMap(
        (file) =>
          readFileSync(resolve(library, file), 'utf8').match(
            /(?<=(set_config\(|current_setting\(|Setting = )')trunkline\.\w+/g,
          ) ?? [],
      );
    expect(used).toContain('trunkline.yield_to_cancels');
    expect(await column('select unnest(trunkline._shared_settings())')).toEqual(
      expect.arrayContaining(used),
    );
  });

  it('have no prologue by default, get it once, and work with it in a dump that is restored without Citus', async () => {
    const versions = `select xmin::text from pg_proc where prosrc ~ '^\\S* ?\\S*\nbegin\ndeclare\n  v_route' order by oid`;
    expect(await column(versions)).toEqual([]);
    await column(adapt);
    const adapted = await column(versions);
    await column(adapt);
    expect(await column(versions)).toEqual(adapted);
    expect(adapted).toHaveLength(
      (await column('select id from trunkline._routed_functions()')).length,
    );
    await database.pool.query(prepareWrites);
    expect(await column('select sum(in_flight) from trunkline.queue_backlog')).toEqual(['5']);
  });

  describe('when every call is routed', () => {
    // This database plays both nodes. It is the worker once a call has arrived.
    beforeAll(async () => {
      await database.pool.query(`
        create schema trunkline_citus;
        create table trunkline_citus.node_0 as select 0 as node;
        create table trunkline_citus.node_1 as select 1 as node;
        create table trunkline_citus.writes (name name);
        create function trunkline_citus.note() returns trigger language plpgsql
          as 'begin insert into trunkline_citus.writes values (tg_table_name); return null; end';
        create trigger note before delete on trunkline_citus.node_0 execute function trunkline_citus.note();
        create trigger note before delete on trunkline_citus.node_1 execute function trunkline_citus.note();
        create or replace function trunkline._this_node() returns integer language plpgsql as $$
          declare stack text; begin get diagnostics stack = pg_context; return (stack ~ '_answer_call[(]')::integer; end $$;
        create or replace function trunkline._describe_node(p_node integer) returns text return 'node-' || p_node;
        create or replace function trunkline._find_route(p_queue_name text) returns integer[]
          return case when not trunkline._is_node_only() then array[1] end`);
    });

    it('can each be called', async () => {
      const calls =
        await column(`select format('select from trunkline.%I(''missing''::text%s)', proname, (
          select string_agg(', null::' || replace(replace(type::regtype::text, 'anycompatiblearray', 'text[]'), 'anycompatible', 'text'), '')
          from unnest(proargtypes[1:]) as type
        ))
        from trunkline._routed_functions() join pg_proc on oid = id where route ~ '_find_route'`);
      expect(calls.length).toBeGreaterThan(70);
      for (const call of calls) {
        expect(
          await column(call).then(
            () => 'none',
            ({ code }) => code,
          ),
          call,
        ).toMatch(/^(none|TQ...)$/);
      }
    });

    it('show each write on both nodes', async () => {
      for (const write of writes.filter((each) => /\('work/.test(each))) {
        await column(write);
        expect(
          new Set(await column('delete from trunkline_citus.writes returning name')),
          write,
        ).toEqual(new Set(['node_0', 'node_1']));
      }
    });

    it('keep values intact, whatever the settings of the session', async () => {
      const session = await openSession(database);
      await session.query(
        `set datestyle = 'SQL, DMY'; set array_nulls = off; select trunkline.create_queue('values')`,
      );
      const bodies = ['NULL', `{"a\\": '%s $1'}\n😀`];
      await session.query(`select trunkline.send_message_batch('values', $1::text[])`, [bodies]);
      const { rows } = await session.query(
        `select body, message_group_id, now() - sent_at between '0' and '1 hour' as is_recent from trunkline.receive_message('values', 10)`,
      );
      expect(rows).toEqual(
        bodies.map((body) => ({ body, message_group_id: null, is_recent: true })),
      );
    });

    it('carry the delay of send, and return its ID', async () => {
      await column(`select trunkline.create_queue('later')`);
      const [id] = await column(`select trunkline.send('later', '[1]'::jsonb, 599.5)`);
      expect(
        await column(
          `select message_id || ' ' || (visible_at - sent_at) from trunkline.messages where body = '[1]'`,
        ),
      ).toEqual([`${id} 00:10:00`]);
    });

    it('let only the owner name another caller', async () => {
      const create = `set trunkline.caller = 'trunkline_report'; select trunkline.send_message('work', 'a')`;
      await expect((await openSession(database)).query(create)).rejects.toThrow(
        'The role trunkline_report may not send',
      );
      const [owner] = await column('select current_user');
      const session = await openSessionAs(database, 'trunkline_messages');
      await session.query(
        `set trunkline.caller = '${owner}'; set trunkline.account_id = '111111111111'`,
      );
      await expect(
        session.query(`select trunkline.send_message('work', 'a')`),
      ).rejects.toMatchObject({ code: '42501' });
    });

    it('find a queue empty, and not missing, while it is handed over', async () => {
      await column(`select trunkline.create_queue('leaving')`);
      await column(`update trunkline.queues set forwards_to = 'node-2' where name = 'leaving'`);
      expect(await column(`select body from trunkline.receive_message('leaving')`)).toEqual([]);
      expect(
        await column(
          `select report::json from trunkline._receive_messages_for_consumer('leaving', '{}', 1, 1, 30, 'single', false)`,
        ),
      ).toMatchObject([{ deleted: [], hasMore: false }]);
    });

    it('make a Consumer warn once', async () => {
      const warnings = collectWarnings(/routed/);
      const trunkline = new Trunkline(database.pool);
      await trunkline.createQueue({ queueName: 'consumed' });
      const handled: string[] = [];
      const consumer = new Consumer({
        source: new DatabaseSource(trunkline, 'consumed'),
        handler: async ({ body }) => void handled.push(body),
      });
      consumer.start();
      for (const messageBody of ['a', 'b']) {
        await trunkline.sendMessage({ queueName: 'consumed', messageBody });
        await expect.poll(() => handled).toContain(messageBody);
      }
      await consumer.stop();
      expect(warnings()).toEqual([expect.stringContaining('Connect it to node-1')]);
    });
  });
});
