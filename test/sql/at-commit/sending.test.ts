import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { createQueue, receiveOne } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import { bodiesIn, createFifoQueues, createTopic, fifo, staging } from './staged-calls.ts';

const database = useDatabase();
const { pool } = database;

afterEach(async () => {
  expect((await pool.query('table trunkline.staged_messages')).rows).toEqual([]);
});

describe.each(['read committed', 'serializable'])('Under %s, the commit', (level) => {
  const begin = `begin isolation level ${level};`;

  it('stores sends and publishes in the order of the calls, after a plain send', async () => {
    const [one, other] = await createFifoQueues(pool);
    const [both, first] = [await createTopic(pool, one, other), await createTopic(pool, one)];
    const session = await openSession(database);
    await session.query(`${begin} ${staging(one, '1')} ${staging(both, '2')} ${staging(other, '3')}
      savepoint undone; ${staging(one, 'undone')} rollback to undone;
      ${staging(first, '4')} reset all; ${staging(one, '5')} ${staging(both, '6')}
      select trunkline.send('${one}', 'plain', null, null, 'g', 'plain')`);
    expect(await bodiesIn(session, one)).toEqual(['plain']);
    await session.query('commit');
    expect(await bodiesIn(pool, one)).toEqual(['plain', '1', '2', '4', '5', '6']);
    expect(await bodiesIn(pool, other)).toEqual(['2', '3', '6']);
  });

  it('stores a message once after SET CONSTRAINTS, even if that is rolled back', async () => {
    const queue = await createQueue(pool, fifo);
    const topic = await createTopic(pool, queue);
    const session = await openSession(database);
    await session.query(`${begin} ${staging(queue, '1')} savepoint early;
      set constraints all immediate; ${staging(topic, '2')}`);
    expect(await bodiesIn(session, queue)).toEqual(['1', '2']);
    await session.query(`rollback to early; ${staging(topic, '3')} commit`);
    expect(await bodiesIn(pool, queue)).toEqual(['1', '3']);
  });

  it('does not depend on a setting that the session can change', async () => {
    const queue = await createQueue(pool, fifo);
    await pool.query(`${begin} ${staging(queue, '1')} ${staging(queue, '2')}
      set local trunkline.staged = ',"(999,1)"'; commit`);
    expect(await bodiesIn(pool, queue)).toEqual(['1', '2']);
  });
});

it('keeps the fields of a message, and starts its delay at the commit', async () => {
  const queue = await createQueue(pool);
  const session = await openSession(database);
  await session.query('begin');
  await session.query(
    `select
      trunkline.send_at_commit($1, '{"a":1}'::jsonb, null, $2::json, 'tenant', null, 'trace'),
      trunkline.send_at_commit($1, '{"a":2}'::json, delay_seconds => 59.5)`,
    [queue, { count: { DataType: 'Number', StringValue: '1' } }],
  );
  const { rows } = await session.query('select clock_timestamp()::text as before');
  await session.query('commit');
  expect(await receiveOne(pool, queue)).toMatchObject({
    body: '{"a": 1}',
    message_attributes: { count: { DataType: 'Number', StringValue: '1' } },
    message_group_id: 'tenant',
    trace_header: 'trace',
  });
  const delayed = await pool.query(
    `select visible_at - $1::timestamptz >= '60 s' as is_delayed from trunkline.messages where body = '{"a":2}'`,
    [rows[0].before],
  );
  expect(delayed.rows).toEqual([{ is_delayed: true }]);
});

it('publishes through a standard topic with its subject and filters', async () => {
  const [queue, filtered] = [await createQueue(pool), await createQueue(pool)];
  await pool.query(`select trunkline.create_topic('news'), trunkline.subscribe('news', '${queue}'),
    trunkline.subscribe('news', '${filtered}', '{"FilterPolicy": {"kind": ["other"]}}')`);
  await pool.query(`select trunkline.publish_at_commit('news', '[1]'::json, 'Hello')`);
  expect(JSON.parse((await receiveOne(pool, queue)).body)).toMatchObject({
    Subject: 'Hello',
    Message: '[1]',
  });
  expect(await bodiesIn(pool, filtered)).toEqual([]);
});

it.each(['queue', 'topic'])('deduplicates for a %s only by an ID or by content', async (kind) => {
  const queue = await createQueue(pool, fifo);
  const name = kind === 'queue' ? queue : await createTopic(pool, queue);
  await pool.query(`${staging(name, 'same')} ${staging(name, 'same')}
    ${staging(name, 'first', 'g', 'id')} ${staging(name, 'second', 'g', 'id')} ${staging(name, 'last')}`);
  await pool.query(staging(name, 'third', 'g', 'id'));
  await pool.query(`select trunkline.set_${kind}_attributes($1, $2)`, [
    name,
    '{"ContentBasedDeduplication": true}',
  ]);
  await pool.query(`${staging(name, 'content')} ${staging(name, 'content')}`);
  expect(await bodiesIn(pool, queue)).toEqual(['same', 'same', 'first', 'last', 'content']);
});

it('refuses at the call what send and publish refuse', async () => {
  const [queue, standard] = [await createQueue(pool, fifo), await createQueue(pool)];
  const topic = await createTopic(pool, queue);
  const session = await openSession(database);
  const errorOf = async (statement: string) => {
    await session.query('begin');
    const { code, message } = await session.query(statement).catch((error) => error);
    await session.query('rollback');
    return { code, message };
  };
  for (const call of [
    `send('missing', 'x')`,
    `send('${standard}', '')`,
    `send('${standard}', '[object Object]')`,
    `send('${standard}', repeat('x', 1048577))`,
    `send('${standard}', 'x', -1)`,
    `send('${standard}', 'x', null, '{"a": 1}')`,
    `send('${standard}', 'x', message_deduplication_id => 'id')`,
    `send('${standard}', 'x', trace_header => '')`,
    `send('${queue}', 'x', message_deduplication_id => 'id')`,
    `send('${queue}', 'x', 5, null, 'g', 'id')`,
    `send('${queue}', 'x', null, null, 'g', 'an id')`,
    `publish('missing', 'x')`,
    `publish('${topic}', 'x', message_deduplication_id => 'id')`,
    `publish('${topic}', '\\x7b7d', null, null, 'g', 'id')`,
    `publish('${topic}', 'x', null, null, 'g', 'id', message_structure => 'json')`,
  ]) {
    const expected = await errorOf(`select trunkline.${call}`);
    expect(expected.code).toMatch(/^TQ/);
    expect(await errorOf(`select trunkline.${call.replace('(', '_at_commit(')}`)).toEqual(expected);
  }
});

it('survives a purge, and fails the commit if the queue or topic is gone', async () => {
  const [purged, deleted] = await createFifoQueues(pool);
  const topic = await createTopic(pool, purged);
  const session = await openSession(database);
  await session.query(`begin; ${staging(purged, 'kept')}`);
  await pool.query('select trunkline.purge_queue($1)', [purged]);
  await session.query('commit');

  for (const [name, kind, code] of [
    [deleted, 'queue', 'TQ001'],
    [topic, 'topic', 'TQ101'],
  ] as const) {
    await session.query(`begin; ${staging(purged, 'lost')} ${staging(name, 'lost')}`);
    await pool.query(`select trunkline.delete_${kind}($1)`, [name]);
    await expect(session.query('commit')).rejects.toMatchObject({
      code,
      message: expect.stringContaining(`The ${kind} ${name}`),
    });
  }
  expect(await bodiesIn(pool, purged)).toEqual(['kept']);
});

it('takes the account and the privilege from the call', async () => {
  const role = await temporaryRole(pool);
  const session = await openSession(database);
  const inAccount = `set trunkline.account_id = '111111111111';`;
  await session.query(`select trunkline.create_queue('shared'); ${inAccount}
    select trunkline.create_queue('shared'), trunkline.grant_queues('${role}', 'shared', '{send}', '111111111111')`);
  await session.query(
    `begin; set role ${role}; ${staging('shared', 'x')} reset trunkline.account_id`,
  );
  await pool.query(
    `select trunkline.revoke_queues('${role}', 'shared', account_id => '111111111111')`,
  );
  await session.query('commit');
  const { rows } = await pool.query(
    `select account_id from trunkline.queue_messages where queue_name = 'shared'`,
  );
  expect(rows).toEqual([{ account_id: '111111111111' }]);
  await expect(session.query(staging('shared', 'x'))).rejects.toMatchObject({ code: '42501' });
});

it('lets a role with indirect grants send only through a trigger', async () => {
  const queue = await createQueue(pool, fifo);
  const topic = await createTopic(pool, queue);
  const role = await temporaryRole(pool);
  await pool.query(`create table public.entries (id integer);
    create function public.announce() returns trigger language plpgsql security definer as $$ begin
      ${`${staging(queue, 'sent')} ${staging(topic, 'published')}`.replaceAll('select', 'perform')} return null;
    end $$;
    create trigger announce after insert on public.entries for each row execute function public.announce();
    grant insert on public.entries to ${role}`);
  const session = await openSessionAs(database, role);
  const insert = () => session.query('insert into public.entries values (1)');
  await expect(insert()).rejects.toMatchObject({ code: '42501' });
  await pool.query(`select trunkline.grant_queues('${role}', '${queue}', '{send_indirect}'),
    trunkline.grant_topics('${role}', '${topic}', '{publish_indirect}')`);
  await insert();
  expect(await bodiesIn(pool, queue)).toEqual(['sent', 'published']);
  await pool.query(`grant usage on schema trunkline to ${role}`);
  for (const name of ['send_at_commit', 'publish_at_commit']) {
    const { rows } = await pool.query(
      `select oid::regprocedure::text from pg_proc where proname = $1`,
      [name],
    );
    await pool.query(`grant execute on function ${rows.map(({ oid }) => oid)} to ${role}`);
  }
  await expect(session.query(staging(queue, 'x'))).rejects.toMatchObject({ code: '42501' });
  await expect(session.query(staging(topic, 'x'))).rejects.toMatchObject({ code: '42501' });
});

it('fires in replica mode, and raises an error if the trigger would not', async () => {
  const queue = await createQueue(pool, fifo);
  const alter = (action: string) => pool.query(`alter table trunkline.staged_messages ${action}`);
  onTestFinished(async () => void (await alter('enable always trigger store_at_commit')));
  const [replica, early] = [await openSession(database), await openSession(database)];
  await replica.query(`set session_replication_role = replica; ${staging(queue, '1')}`);
  await early.query('begin isolation level repeatable read; select 1');

  const refusal = { code: '55000', hint: expect.stringContaining('enable always trigger') };
  await alter('disable trigger all');
  await expect(early.query(staging(queue, 'x'))).rejects.toMatchObject(refusal);
  await early.query('rollback');
  await alter('enable trigger all');
  await expect(replica.query(staging(queue, 'x'))).rejects.toMatchObject(refusal);
  await early.query(staging(queue, '2'));
  expect(await bodiesIn(pool, queue)).toEqual(['1', '2']);
});

it('lets no staged message escape a later erasure', async () => {
  const [queue, job] = [await createQueue(pool, fifo), await createQueue(pool)];
  const topic = await createTopic(pool, queue);
  const session = await openSession(database);
  await session.query(`begin; ${staging(queue, 'Ada sent')} ${staging(topic, 'Ada published')} ${staging(queue, 'Alan')}
    select trunkline.erase_matching('{"text": "Ada"}', '${queue}');
    ${staging(job, 'Ada', 'ada')} select trunkline._erase_jobs('${job}', null, null, 'ada');
    ${staging(queue, 'Ada is erased')}`);
  expect(await bodiesIn(session, queue)).toEqual(['Alan']);
  await session.query('commit');
  expect(await bodiesIn(pool, queue)).toEqual(['Alan', 'Ada is erased']);
  expect(await bodiesIn(pool, job)).toEqual([]);
});
