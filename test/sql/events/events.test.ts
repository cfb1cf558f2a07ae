import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSession, openSessionAs } from '../../support/sessions.ts';
import { call, createQueue, deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;

const run = (text: string, ...values: unknown[]) => pool.query(`select trunkline.${text}`, values);

/** Returns a queue's events after its creation. */
async function eventsOf(queue: string, columns = 'action, details') {
  const { rows } = await pool.query(
    `select ${columns} from trunkline.queue_events where queue_name = $1 order by occurred_at offset 1`,
    [queue],
  );
  return rows;
}

async function sendMany(queue: string, count: number, delaySeconds = 0): Promise<string[]> {
  const { rows } = await pool.query(
    `select sent.message_id
    from generate_series(1, $2) as n, trunkline.send_message($1, 'secret ' || n, delay_seconds => $3) as sent`,
    [queue, count, delaySeconds],
  );
  return rows.map((row) => row.message_id);
}

it('records each change once, however often it is repeated, and outlives the queue', async () => {
  const policy = JSON.stringify({
    Statement: [{ Sid: 'secret', Effect: 'Allow', Principal: '*', Action: 'sqs:*', Resource: '*' }],
  });
  for (const [text, ...values] of [
    [`create_queue('orders', '{"DelaySeconds": 1}', '{"team": "secret"}')`],
    [`set_queue_attributes('orders', '{"VisibilityTimeout": 60, "DelaySeconds": 1}')`],
    [`set_queue_attributes('orders', jsonb_build_object('Policy', $1::text))`, policy],
    [`add_permission('orders', 'partner', '{111111111111}', '{SendMessage}')`],
    [`tag_queue('orders', '{"team": "secret", "token": "secret"}')`],
    [`untag_queue('orders', '{team,absent}')`],
    [`set_queue_limits('orders', max_in_flight => 5)`],
    [`set_archive_retention('orders', 3600)`],
    [`pause_queue('orders')`],
    [`resume_queue('orders')`],
  ]) {
    await run(text ?? '', ...values);
    await run(text ?? '', ...values);
  }
  await run(`remove_permission('orders', 'partner')`);
  await sendMany('orders', 3);
  await run(`purge_queue('orders')`);
  await expect(run(`purge_queue('orders')`)).rejects.toMatchObject({ code: 'TQ003' });
  await sendMany('orders', 1);
  await run(`delete_queue('orders')`);
  await pool.query('call trunkline.run_maintenance()');

  const { rows } = await pool.query({
    text: `select action, details from trunkline.queue_events where queue_name = 'orders' order by occurred_at`,
    rowMode: 'array',
  });
  expect(rows).toEqual([
    ['create_queue', { changes: { DelaySeconds: { from: null, to: '1' } } }],
    ['set_queue_attributes', { changes: { VisibilityTimeout: { from: '30', to: '60' } } }],
    ['set_queue_attributes', { changes: { Policy: {} } }],
    ['add_permission', { label: 'partner' }],
    ['tag_queue', { changes: { token: {} } }],
    ['untag_queue', { changes: { team: {} } }],
    ['set_queue_limits', { changes: { max_in_flight: { from: null, to: 5 } } }],
    ['set_archive_retention', { changes: { retention_seconds: { from: 0, to: 3600 } } }],
    ['pause_queue', {}],
    ['resume_queue', {}],
    ['remove_permission', { label: 'partner' }],
    ['purge_queue', { message_count: 3 }],
    ['delete_queue', { message_count: 1 }],
  ]);
});

it('records nothing for messages, or for a change that is rolled back', async () => {
  const queue = await createQueue(pool);
  await send(pool, queue, 'one');
  await deleteMessage(pool, queue, (await receiveOne(pool, queue)).receipt_handle);
  await run(`create_schedule('once', $1, message_body => 'a', send_at => '2100-01-01Z')`, queue);
  await run(`pause_schedule('once')`);
  await run(`delete_schedule('once')`);
  const { client, begin, rollback } = await openParty(database);
  await begin();
  await call(client, 'purge_queue', { queue_name: queue });
  expect((await client.query('table trunkline.queue_events')).rows.at(-1)).toMatchObject({
    action: 'purge_queue',
  });
  await rollback();
  expect(await eventsOf(queue)).toEqual([]);
});

it.each(['purge_queue', 'delete_queue'])(
  'lets a serializable %s and a concurrent serializable send both commit',
  async (action) => {
    const queue = await createQueue(pool);
    await send(pool, queue, 'earlier');
    const [sender, operator] = [await openParty(database), await openParty(database)];
    await sender.begin('serializable');
    await operator.begin('serializable');
    await send(sender.client, queue, 'concurrent');
    await call(operator.client, action, { queue_name: queue });
    await operator.commit();
    await sender.commit();
    expect(await eventsOf(queue)).toEqual([{ action, details: {} }]);
  },
);

it('records one event per repair, with the messages that it changed', async () => {
  const [queue, other] = [await createQueue(pool), await createQueue(pool)];
  await run('set_archive_retention($1, 3600)', queue);
  const ids = await sendMany(queue, 600, 900);
  for (let round = 0; round < 2; round += 1) {
    await run('expedite_messages($1, $2::uuid[])', queue, ids);
    await run('discard_messages($1, $2::uuid[])', queue, ids.slice(0, 300));
    await run('redrive_messages($1, $2::uuid[], $3)', queue, ids.slice(0, 560), other);
  }
  await run('replay_messages($1, $2::uuid[])', queue, ids.slice(298, 302));
  expect((await eventsOf(queue)).slice(1)).toEqual([
    { action: 'expedite_messages', details: { message_count: 600 } },
    { action: 'discard_messages', details: { message_count: 300 } },
    { action: 'redrive_messages', details: { message_count: 260, destination_queue_name: other } },
    { action: 'replay_messages', details: { message_count: 2 } },
  ]);
});

it('records a selection that the console of an earlier release deletes', async () => {
  const queue = await createQueue(pool);
  await sendMany(queue, 2);
  await pool.query(
    `select trunkline._delete_selected_messages(queue, array(select id from trunkline.messages where queue_id = queue.id), false)
    from trunkline.queues as queue
    where name = $1`,
    [queue],
  );
  expect(await eventsOf(queue)).toEqual([
    { action: 'discard_messages', details: { message_count: 2 } },
  ]);
});

it('records the start and the cancellation of a move task', async () => {
  const dead = await createQueue(pool);
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
  const source = await createQueue(pool, {
    RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
  });
  await run('cancel_message_move_task(trunkline.start_message_move_task($1, $2, 5))', dead, source);
  expect(await eventsOf(dead)).toEqual([
    {
      action: 'start_message_move_task',
      details: { destination_queue_name: source, max_number_of_messages_per_second: 5 },
    },
    { action: 'cancel_message_move_task', details: {} },
  ]);
});

it('records changes to a recurring schedule without its message', async () => {
  const [queue, other] = [await createQueue(pool), await createQueue(pool)];
  for (const [text, ...values] of [
    [`create_schedule('nightly', $1, message_body => 'secret', cron => '0 3 * * *')`, queue],
    [`update_schedule('nightly', cron => '0 4 * * *', message_body => 'secret too')`],
    [`pause_schedule('nightly')`],
    [`resume_schedule('nightly')`],
    [`update_schedule('nightly', $1)`, other],
  ]) {
    await run(text ?? '', ...values);
    await run(text ?? '', ...values);
  }
  await run(`send_schedule_now('nightly')`);
  await run(`delete_schedule('nightly')`);

  const events = await eventsOf(queue);
  const schedule_name = 'nightly';
  const moved = {
    action: 'update_schedule',
    details: { schedule_name, changes: { queue_name: { from: queue, to: other } } },
  };
  expect(events).toEqual([
    { action: 'create_schedule', details: expect.objectContaining({ schedule_name }) },
    {
      action: 'update_schedule',
      details: {
        schedule_name,
        changes: { cron: { from: '0 3 * * *', to: '0 4 * * *' }, message: {} },
      },
    },
    { action: 'pause_schedule', details: { schedule_name } },
    { action: 'resume_schedule', details: { schedule_name } },
    moved,
  ]);
  expect(JSON.stringify(events)).not.toContain('secret');
  expect(await eventsOf(other)).toEqual([
    moved,
    { action: 'send_schedule_now', details: { schedule_name } },
    { action: 'delete_schedule', details: { schedule_name } },
  ]);
});

it('records a schedule of a topic without a queue', async () => {
  await run(`create_topic('news')`);
  await run(
    `create_schedule('digest', topic_name => 'news', message_body => 'a', cron => '@daily')`,
  );
  const { rows } = await pool.query(
    `select action, details ->> 'topic_name' as topic from trunkline.queue_events where queue_name is null`,
  );
  expect(rows).toEqual([{ action: 'create_schedule', topic: 'news' }]);
});

it('names the role and the login behind a security definer function, whatever the caller claims', async () => {
  const [login, role] = [await temporaryRole(pool), await temporaryRole(pool)];
  const queue = await createQueue(pool, { MessageRetentionPeriod: 3_600 });
  await pool.query(`
    grant ${role} to ${login};
    grant trunkline_admin to ${role};
    create function public.purge(queue text) returns void security definer return trunkline.purge_queue(queue);
  `);
  const session = await openSession(database);
  await session.query(`
    set session authorization ${login};
    set trunkline.acting_for = '{root,console}';
    set application_name = 'back office';
  `);
  await call(session, 'pause_queue', { queue_name: queue });
  await session.query(`set role ${role}`);
  await session.query('select public.purge($1)', [queue]);
  const common = { source: 'sql', login_role: login, application_name: 'back office' };
  expect(await eventsOf(queue, 'actor, source, login_role, application_name')).toEqual([
    { actor: login, ...common },
    { actor: role, ...common },
  ]);
});

it("forgets a server's actor with its transaction, as a pooler requires", async () => {
  const queue = await createQueue(pool, { MessageRetentionPeriod: 3_600 });
  const session = await openSession(database);
  await session.query(`select trunkline.pause_queue($1) from trunkline._act_for('ann', 'http')`, [
    queue,
  ]);
  await call(session, 'resume_queue', { queue_name: queue });
  const { rows } = await session.query('select session_user::text as actor');
  expect(await eventsOf(queue, 'actor')).toEqual([{ actor: 'ann' }, ...rows]);
});

it('shows events to the reporting role only, and lets no role change them', async () => {
  await createQueue(pool);
  const reporter = await openSessionAs(database, 'trunkline_report');
  expect((await reporter.query('table trunkline.queue_events')).rowCount).toBeGreaterThan(0);
  const denied = { code: '42501' };
  await expect(reporter.query('delete from trunkline.queue_events')).rejects.toMatchObject(denied);
  for (const role of ['trunkline_messages', 'trunkline_admin']) {
    const session = await openSessionAs(database, role);
    for (const relation of ['queue_events', 'event_log']) {
      await expect(session.query(`table trunkline.${relation}`)).rejects.toMatchObject(denied);
    }
  }
});

it('removes events after the retention, and writes nothing until then', async () => {
  const [old, recent] = [await createQueue(pool), await createQueue(pool)];
  await pool.query(
    `update trunkline.event_log
    set occurred_at = now() - case queue_name when $1 then interval '91 days' else interval '89 days' end
    where queue_name in ($1, $2)`,
    [old, recent],
  );
  const reap = async () => {
    const { rows } = await pool.query(
      `select pg_current_xact_id_if_assigned() is not null as wrote
      from trunkline._run_maintenance_task('reap events', null)`,
    );
    const left = await pool.query(
      'select from trunkline.queue_events where queue_name in ($1, $2)',
      [old, recent],
    );
    return { ...rows[0], left: left.rowCount };
  };
  expect(await reap()).toEqual({ wrote: true, left: 1 });
  expect(await reap()).toEqual({ wrote: false, left: 1 });
  await pool.query(`update trunkline.settings set event_retention = '30 days'`);
  expect(await reap()).toEqual({ wrote: true, left: 0 });
});
