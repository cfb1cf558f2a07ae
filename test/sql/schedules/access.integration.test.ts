import { beforeEach, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSessionAs } from '../../support/sessions.ts';
import { call, createQueue } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import { bodies, createTopic, select, subscribeNewQueue } from '../topics/topic-calls.ts';
import { createSchedule, later, newYear, overview, sendDue } from './schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

const forbidden = { code: '42501' };
let queue_name: string;

beforeEach(async () => {
  await pool.query('delete from trunkline.schedules');
  queue_name = await createQueue(pool);
});

async function roleWith(pattern: string, ...privileges: string[]) {
  const role = await temporaryRole(pool);
  await select(pool, 'grant_queues', role, pattern, privileges);
  return { role, session: await openSessionAs(database, role) };
}

it("checks the creator's privileges when the schedule is due", async () => {
  const { role, session } = await roleWith(queue_name, 'send');
  await expect(createSchedule(session, { queue_name: 'other' })).rejects.toMatchObject(forbidden);
  const name = await createSchedule(session, { queue_name });
  await select(pool, 'revoke_queues', role);
  await sendDue(pool);
  expect(await overview(pool, name)).toMatchObject({
    created_by: role,
    last_error: expect.stringContaining(`${role} may not send`),
  });
  await expect(select(pool, 'send_schedule_now', name)).rejects.toMatchObject(forbidden);
  await select(pool, 'resume_schedule', name);
  await sendDue(pool);
  expect(await bodies(pool, queue_name)).toEqual([]);

  await select(pool, 'grant_queues', role, queue_name, ['send']);
  await sendDue(pool, later(newYear, 1));
  expect(await bodies(pool, queue_name)).toEqual([name]);
});

it('does the same for a topic', async () => {
  const topic_name = await createTopic(pool);
  const queue = await subscribeNewQueue(pool, topic_name);
  const role = await temporaryRole(pool);
  await select(pool, 'grant_topics', role, topic_name, ['publish']);
  const session = await openSessionAs(database, role);
  await expect(createSchedule(session, { queue_name })).rejects.toMatchObject(forbidden);
  const first = await createSchedule(session, { topic_name });
  await sendDue(pool);
  await createSchedule(session, { topic_name });
  await select(pool, 'revoke_topics', role);
  await sendDue(pool);
  expect(await bodies(pool, queue)).toEqual([first]);
});

it('fails once the creator is dropped, until another role replaces the schedule', async () => {
  const schedule_name = await createSchedule(pool, { queue_name });
  await pool.query(`update trunkline.schedules set created_by = 'dropped role'`);
  await sendDue(pool);
  expect(await bodies(pool, queue_name)).toEqual([]);
  expect((await overview(pool, schedule_name))?.last_error).toContain(
    'dropped role, which owns the schedule, no longer exists',
  );
  const application = await openSessionAs(database, 'trunkline_messages');
  await createSchedule(application, { schedule_name, queue_name });
  await sendDue(pool);
  expect(await bodies(pool, queue_name)).toEqual([schedule_name]);
});

it("hides and protects a schedule from roles that can't remove its messages", async () => {
  const schedule_name = await createSchedule(pool, { queue_name });
  const { session } = await roleWith('*', 'send', 'peek');
  await expect(createSchedule(session, { schedule_name, queue_name })).rejects.toMatchObject(
    forbidden,
  );
  for (const name of [
    'delete_schedule',
    'pause_schedule',
    'resume_schedule',
    'send_schedule_now',
  ]) {
    await expect(select(session, name, schedule_name), name).rejects.toMatchObject(forbidden);
  }
  expect(await call(session, 'list_schedules', {})).toEqual([]);
});

it('lets a manager stop a schedule, but neither read nor send its message', async () => {
  const schedule_name = await createSchedule(pool, { queue_name });
  const { role, session } = await roleWith(queue_name, 'manage');
  await select(pool, 'grant_queues', role, 'other', ['send']);
  await select(session, 'pause_schedule', schedule_name);
  await expect(createSchedule(session, { schedule_name, queue_name })).rejects.toMatchObject(
    forbidden,
  );
  for (const name of ['resume_schedule', 'send_schedule_now']) {
    await expect(select(session, name, schedule_name), name).rejects.toMatchObject(forbidden);
  }
  expect(await call(session, 'list_schedules', {})).toMatchObject([
    { status: 'paused', message_body: null },
  ]);
  expect(await select(session, 'delete_schedule', schedule_name)).toBe(true);
});

it("gives a replaced schedule the replacing role's privileges", async () => {
  const schedule_name = await createSchedule(pool, { queue_name });
  const { role, session } = await roleWith(queue_name, 'send', 'receive');
  await createSchedule(session, { schedule_name, queue_name });
  expect(await overview(pool, schedule_name)).toMatchObject({ created_by: role });
});

it('accepts send_indirect only through a security definer function', async () => {
  const { role, session } = await roleWith(queue_name, 'send_indirect');
  await pool.query(
    `create function public.remind() returns timestamptz language sql security definer
    return trunkline.create_schedule('reminder', '${queue_name}', message_body => 'due', send_at => now())`,
  );
  await session.query('select public.remind()');
  await call(pool, 'update_schedule', { schedule_name: 'reminder', send_at: newYear });
  await sendDue(pool);
  expect(await bodies(pool, queue_name)).toEqual(['due']);

  await select(pool, 'grant_topics', role, 'other', ['publish']);
  await expect(createSchedule(session, { queue_name })).rejects.toMatchObject(forbidden);
});

describe('An owner', () => {
  async function memberOf(owner: string, options = '') {
    const role = await temporaryRole(pool);
    await pool.query(`alter role ${role} ${options || 'inherit'}; grant ${owner} to ${role}`);
    return { role, session: await openSessionAs(database, role) };
  }

  it('outlives the login that created the schedule, and lets the next one change it', async () => {
    const { role: owner } = await roleWith(queue_name, 'send');
    const login = `${owner}_login`;
    await pool.query(`create role ${login} in role ${owner}`);
    const session = await openSessionAs(database, login);
    const schedule_name = await createSchedule(session, { queue_name, owner });
    await pool.query(`drop role ${login}`);
    const next = await memberOf(owner);
    await call(next.session, 'update_schedule', { schedule_name, message_body: 'new' });
    expect(await overview(pool, schedule_name)).toMatchObject({ created_by: owner });
    await sendDue(pool);
    expect(await bodies(pool, queue_name)).toEqual(['new']);
  });

  it('must be a role whose privileges the caller has', async () => {
    const { role: other } = await roleWith(queue_name, 'send');
    const { role, session } = await memberOf(other, 'noinherit');
    await select(pool, 'grant_queues', role, queue_name, ['send']);
    const schedule_name = await createSchedule(session, { queue_name });
    const schemaOwner = (await pool.query('select current_user')).rows[0].current_user;
    for (const owner of [other, schemaOwner, 'trunkline_messages']) {
      await expect(createSchedule(session, { queue_name, owner })).rejects.toMatchObject(forbidden);
      await expect(
        call(session, 'update_schedule', { schedule_name, owner }),
      ).rejects.toMatchObject(forbidden);
    }
    await expect(createSchedule(session, { queue_name, owner: 'No One' })).rejects.toThrow(
      'No One does not exist',
    );
  });

  it.each(['peek', 'send_indirect'])('must be able to send, not only %s', async (privilege) => {
    const { role: owner } = await roleWith(queue_name, privilege);
    const { role, session } = await memberOf(owner);
    await select(pool, 'grant_queues', role, queue_name, ['send']);
    await expect(createSchedule(session, { queue_name, owner })).rejects.toThrow(
      `${owner} may not send`,
    );
  });

  it('lends send_indirect to no update of a member', async () => {
    const { role: owner, session: indirect } = await roleWith(queue_name, 'send_indirect');
    await pool.query(
      `create function public.nudge() returns timestamptz language sql security definer
      return trunkline.create_schedule('nudge', '${queue_name}', message_body => 'fixed', send_at => now())`,
    );
    await indirect.query('select public.nudge()');
    const { role, session } = await memberOf(owner);
    await select(pool, 'grant_queues', role, queue_name, ['send']);
    await expect(
      call(session, 'update_schedule', { schedule_name: 'nudge', message_body: 'chosen' }),
    ).rejects.toThrow(`${owner} may not send`);
  });

  it("is not lent to another role's update, which must take the schedule over", async () => {
    const schedule_name = await createSchedule(pool, { queue_name });
    const { role, session } = await roleWith(queue_name, 'send', 'receive');
    const change = { schedule_name, message_body: 'new' };
    await expect(call(session, 'update_schedule', change)).rejects.toMatchObject(forbidden);
    await call(session, 'update_schedule', { ...change, owner: role });
    expect(await overview(pool, schedule_name)).toMatchObject({ created_by: role });
  });

  it('cannot be changed by a role that may not read the message', async () => {
    const schedule_name = await createSchedule(pool, { queue_name });
    const { role, session } = await roleWith(queue_name, 'send', 'manage');
    await expect(call(session, 'update_schedule', { schedule_name, owner: role })).rejects.toThrow(
      'may not read the message',
    );
  });

  it('can be replaced after it was dropped, which sends the failed run', async () => {
    const schedule_name = await createSchedule(pool, { queue_name });
    await pool.query(`update trunkline.schedules set created_by = 'dropped role'`);
    await sendDue(pool);
    await call(pool, 'update_schedule', { schedule_name, owner: 'trunkline_messages' });
    await sendDue(pool);
    expect(await bodies(pool, queue_name)).toEqual([schedule_name]);
  });
});

it('keeps the schedules of accounts apart', async () => {
  const name = await createSchedule(pool, { queue_name });
  const application = await openSessionAs(database, 'trunkline_messages');
  await application.query(`set trunkline.account_id = '111111111111'`);
  expect(await select(application, 'delete_schedule', name)).toBe(false);
  await expect(createSchedule(application, { queue_name })).rejects.toMatchObject(forbidden);
});
