import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;

beforeAll(async () => {
  const { rows } = await pool.query('show server_version_num');
  const localeColumn =
    Number(rows[0].server_version_num) < 170_000 ? 'colliculocale' : 'colllocale';
  await pool.query(`
    create collation nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    -- ICU has no such strength, so any comparison fails. A missing libc locale would not do: musl accepts any name.
    create collation unusable (provider = icu, locale = 'und');
    update pg_collation set ${localeColumn} = 'und@colStrength=missing' where collname = 'unusable';
    select trunkline.create_queue('a'), trunkline.create_topic('a');
    select trunkline.create_schedule('a', 'a', message_body => 'a', cron => '0 0 * * *')`);
});

it('uses the collation of no argument, in any function that a role can call', async () => {
  const { rows: calls } = await pool.query(
    `select format(
      case prokind when 'p' then 'call trunkline.%I(%s)' else 'select from trunkline.%I(%s)' end,
      proname,
      string_agg(case
        when typname = 'anycompatible' then $$'{}'::text collate COLLATION$$
        when typname = 'anycompatiblearray' then $$'{a}'::text[] collate COLLATION$$
        when typcollation <> 0 then format('%L::%s collate COLLATION', case typcategory when 'A' then '{a}' else 'a' end, type)
        when typcategory = 'N' then '1::' || type
        when typcategory = 'A' and typname ~ 'int[48]|seconds' then $$'{1}'::$$ || type
        when typname ~ '^json' then $$'{}'::$$ || type
        else 'null::' || type
      end, ', ' order by number)
    ) as text
    from pg_proc, unnest(proargtypes::oid[]::regtype[]) with ordinality as argument (type, number)
    join pg_type on pg_type.oid = argument.type
    where pronamespace = 'trunkline'::regnamespace
      and (proname !~ '^_' or proname in (select function_name from trunkline._function_privileges()))
    group by pg_proc.oid, proname, prokind
    having bool_or(typcollation <> 0 or typname ~ '^any')`,
  );
  expect(calls.length).toBeGreaterThan(140);

  const session = await openSession(database);
  async function outcomeOf(text: string, collation: string): Promise<unknown> {
    await session.query('begin');
    const outcome = await session.query(text.replaceAll('COLLATION', collation)).then(
      ({ rows }) => rows.length,
      (error: Error) => error.message,
    );
    await session.query('rollback');
    return outcome;
  }
  expect(await outcomeOf(`select 'a' collate COLLATION < 'b'`, 'unusable')).toMatch('missing');
  for (const { text } of calls) {
    const expected = await outcomeOf(text, '"default"');
    expect.soft(String(expected), text).not.toMatch(/^(function|procedure) /);
    expect.soft(await outcomeOf(text, 'unusable'), text).toEqual(expected);
  }
});

it.each(['nocase', '"und-x-icu"'])(
  'sends from a column with the collation %s',
  async (collation) => {
    const session = await openSession(database);
    await session.query(`
    begin;
    create table users (email text collate ${collation});
    select trunkline.create_queue(name) from unnest('{Mail, mail, keyed}'::text[]) as name;
    select trunkline.create_queue('users.fifo', '{"FifoQueue": true, "ContentBasedDeduplication": true}');
    insert into users values ('ada'), ('Ada')
    returning
      trunkline.send('mail', email),
      trunkline.send('users.fifo', email, message_group_id => email),
      (select message_id from trunkline.send_keyed_message('keyed', email, email)),
      (select message_id from trunkline.publish('a', 'x', subject => email)),
      trunkline.create_schedule(email, 'mail', message_body => email, cron => '0 0 * * *')`);
    const { rows } = await session.query(
      `select queue_name, array_agg(body order by body collate "C") as bodies
    from trunkline.queue_messages group by queue_name order by queue_name`,
    );
    expect(rows).toEqual(
      ['keyed', 'mail', 'users.fifo'].map((name) => ({ queue_name: name, bodies: ['Ada', 'ada'] })),
    );
    const joined = await session.query(
      'select from users join trunkline.queue_messages on message_group_id = email collate "C"',
    );
    expect(joined.rowCount).toBe(2);
  },
);
