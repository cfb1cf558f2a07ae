import { beforeEach, expect, it } from 'vitest';
import {
  encryptionKey,
  otherAccount,
  policyOf,
  rootKey,
  TestKeys,
} from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { type Answer, openConsole } from './console-port.ts';
import { bodiesIn, createSchedules } from './schedules.ts';

const database = useDatabase();
const { pool } = database;
beforeEach(() => createSchedules(pool));

const reminder = 'a/<b>reminder</b>';
const actions = ['pause', 'resume', 'send', 'delete'];
const namesIn = ({ body }: Answer) => body.schedules.map(({ name }: { name: string }) => name);

it('lists failing schedules first, then recurring ones', async () => {
  const call = await openConsole(database);
  expect((await call('schedules')).body).toMatchObject({
    schedules: [
      { name: 'orphan', status: 'failing', lastError: expect.stringContaining('gone') },
      { name: 'monthly', topicName: 'events', nextRunAt: expect.stringMatching(/^\d{4}-/) },
      { name: 'nightly', cron: '30 2 * * *', timeZone: 'Europe/Berlin', lastRunAt: null },
      { name: reminder, queueName: 'mail', cron: null, status: 'active' },
    ],
    hasMore: false,
  });
  expect((await call('schedules?limit=1')).body).toMatchObject({
    schedules: [{ name: 'orphan' }],
    hasMore: true,
  });
  expect(namesIn(await call('schedules?kind=recurring'))).toEqual(['monthly', 'nightly']);
  expect(namesIn(await call('schedules?kind=failing'))).toEqual(['orphan']);
  expect(namesIn(await call('schedules?prefix=n'))).toEqual(['nightly']);
  expect(namesIn(await call('schedules?prefix=%25'))).toEqual([]);
  for (const query of ['prefix=%00', 'kind=other', 'limit=0']) {
    expect((await call(`schedules?${query}`)).status).toBe(400);
  }
});

it('pauses, resumes, sends and deletes', async () => {
  const call = await openConsole(database);
  const act = (action: string, name: string) => call(`schedules/${action}`, { body: { name } });
  const nightly = async () => (await call('schedules?prefix=nightly')).body.schedules[0];
  await act('pause', 'nightly');
  expect(await nightly()).toMatchObject({ status: 'paused' });
  await act('resume', 'nightly');
  await act('send', 'nightly');
  expect(await nightly()).toMatchObject({ status: 'active', lastRunAt: expect.any(String) });
  expect(await bodiesIn(pool, 'reports')).toEqual(['run']);
  await act('send', reminder);
  expect(await bodiesIn(pool, 'mail')).toEqual(['pay']);
  await act('delete', 'nightly');
  expect(namesIn(await call('schedules'))).toEqual(['orphan', 'monthly']);
});

it('creates a schedule, but never replaces one', async () => {
  const call = await openConsole(database);
  const body = { name: 'new', queueName: 'mail', cron: '*/7 * * * *', messageBody: 'first' };
  const create = (changes: object) => call('schedules/create', { body: { ...body, ...changes } });
  const results = await Promise.all([create({}), create({})]);
  expect(results.map(({ status }) => status).sort()).toEqual([200, 400]);
  expect(results.find(({ status }) => status === 200)?.body.warnings).toContainEqual(
    expect.stringContaining('Maintenance is overdue'),
  );
  expect((await create({ messageBody: 'second' })).body.message).toContain('already exists');
  expect((await call('schedules/fields?name=new')).body.messageBody).toBe('first');

  for (const changes of [
    { cron: '61 * * * *' },
    { timeZone: 'Mars/Olympus' },
    { topicName: 'events' },
    { queueName: undefined },
    { queueName: 'missing' },
    { queueName: undefined, topicName: 'missing' },
    { messageBody: undefined },
    { messageBody: '\0' },
    { messageAttributes: { a: { DataType: 'Binary', BinaryValue: '%' } } },
    { cron: undefined, sendAt: '0000-01-01T00:00:00Z' },
    { cron: undefined, sendAt: '2030-01-01T00:00:00+23:00' },
  ]) {
    const { status } = await create({ name: 'bad', ...changes });
    expect([400, 404], JSON.stringify(changes)).toContain(status);
  }
  expect(namesIn(await call('schedules?prefix=bad'))).toEqual([]);
});

it('refuses a body that is not JSON for a job', async () => {
  const job = await jobHarness(database).deploy();
  await job.schedule('acme', { value: 'report', cron: '@daily' });
  const name = `job:${job.name}:acme`;
  const call = await openConsole(database);
  const store = (action: string, body: object) => call(`schedules/${action}`, { body });
  for (const { status, body } of [
    await store('update', { name, messageBody: '{customer: 42}' }),
    await store('update', { name: 'nightly', queueName: job.name }),
    await store('create', { name: 'new', queueName: job.name, cron: '@daily', messageBody: 'a' }),
  ]) {
    expect([status, body.message]).toEqual([
      400,
      expect.stringContaining(`The body must be JSON, because ${job.name} is a job.`),
    ]);
  }
  for (const changes of [
    { messageBody: '{"customer": 42}' },
    { queueName: 'mail', messageBody: 'text' },
    { queueName: job.name, messageBody: 'null' },
    { topicName: 'events', messageBody: 'text' },
  ]) {
    expect((await store('update', { name, ...changes })).status).toBe(200);
  }
});

it('says why an action failed', async () => {
  const call = await openConsole(database);
  const send = async (body: object) => (await call('schedules/send', { body })).body;
  expect(await send({ name: 'missing' })).toMatchObject({ code: 'ResourceNotFoundException' });
  expect(await send({ name: 'orphan' })).toMatchObject({ code: 'QueueDoesNotExist' });
  for (const body of [{}, { name: '\0' }, { name: 'nightly', database: 'other' }]) {
    expect(await send(body)).toMatchObject({ code: 'InvalidParameterValue' });
  }
  await pool.query(`select trunkline.delete_topic('events')`);
  expect((await send({ name: 'monthly' })).message).toContain('events does not exist');
  await pool.query(
    `update trunkline.schedules set created_by = 'pg_monitor' where name = 'nightly'`,
  );
  expect(await send({ name: 'nightly' })).toMatchObject({
    code: 'AccessDenied',
    message: expect.stringContaining('pg_monitor may not send'),
  });
  const session = await openSession(database);
  await session.query(`begin; select trunkline.pause_schedule('nightly')`);
  const locked = await send({ name: 'nightly' });
  await session.query('rollback');
  expect(locked.message).toContain('locked the schedule');
});

it('refuses changes in a read-only console, and from other sites', async () => {
  const readOnly = await openConsole(database, { console: 'read-only' });
  const call = await openConsole(database);
  const body = { name: 'nightly' };
  const headers = { origin: 'https://example.com', 'sec-fetch-site': 'cross-site' };
  expect((await readOnly('schedules')).status).toBe(200);
  for (const action of [...actions, 'create', 'update']) {
    expect((await readOnly(`schedules/${action}`, { body })).body.message).toContain('read-only');
    expect((await call(`schedules/${action}`, { body, headers })).status).toBe(403);
  }
});

it("applies the key's account, and its permissions on the target", async () => {
  const call = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  async function signIn(statement: Record<string, unknown>, options = {}) {
    const key = await new TestKeys(database).issue(policyOf(statement), options);
    return { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` };
  }
  async function statuses(name: string, headers: Record<string, string>) {
    const found = [];
    for (const action of actions) {
      found.push((await call(`schedules/${action}`, { body: { name }, headers })).status);
    }
    return found;
  }
  const operator = await signIn({
    Action: 'sqs:*QueueAttributes',
    Resource: 'arn:aws:sqs:*:*:reports',
  });
  const publisher = await signIn({ Action: 'sns:*', Resource: '*' });
  const stranger = await signIn({ Action: '*', Resource: '*' }, { accountId: otherAccount });
  const session = await openSession(database);
  await session.query(`
    set trunkline.account_id = '${otherAccount}';
    select trunkline.create_queue('theirs');
    select trunkline.create_schedule('nightly', queue_name => 'theirs', message_body => 'a', cron => '0 0 * * *')`);

  expect((await call('schedules')).status).toBe(401);
  expect(await statuses('nightly', {})).toEqual([401, 401, 401, 401]);
  expect(await statuses('monthly', stranger)).toEqual([404, 404, 404, 404]);
  expect(await statuses('nightly', stranger)).toEqual([200, 200, 200, 200]);
  expect(namesIn(await call('schedules', { headers: stranger }))).toEqual([]);
  expect(namesIn(await call('schedules', { headers: operator }))).toEqual(['nightly']);
  expect(namesIn(await call('schedules', { headers: publisher }))).toEqual(['monthly']);
  const editor = await signIn({ Action: 'sqs:*', Resource: 'arn:aws:sqs:*:*:reports' });
  const post = async (action: string, body: object, headers: Record<string, string>) =>
    (await call(`schedules/${action}`, { body: { name: 'nightly', ...body }, headers })).status;
  const tasks = async (headers: Record<string, string>) =>
    (await call('schedules', { headers })).body.schedules[0].allowedTasks;
  expect(await tasks(operator)).toEqual(['pause', 'delete']);
  expect(await tasks(editor)).toEqual(['edit', ...actions]);
  expect((await call('schedules/fields?name=nightly', { headers: operator })).status).toBe(403);
  expect(await post('update', { cron: '@daily' }, operator)).toBe(403);
  expect(await post('update', { queueName: 'mail' }, editor)).toBe(403);
  expect(await post('update', { name: reminder, queueName: 'reports' }, editor)).toBe(403);
  expect(await post('update', { cron: '@daily' }, editor)).toBe(200);
  const events = await call('queues/reports/events?action=update_schedule', { headers: editor });
  expect(events.body.events).toMatchObject([
    { actor: expect.stringContaining('ann'), source: 'console' },
  ]);
  const fields = { name: 'other', cron: '@daily', messageBody: 'a' };
  expect(await post('create', { ...fields, queueName: 'mail' }, editor)).toBe(403);
  expect(await statuses('monthly', operator)).toEqual([403, 403, 403, 403]);
  expect(await statuses('nightly', operator)).toEqual([200, 403, 403, 200]);
  expect(await statuses('monthly', publisher)).toEqual([200, 200, 200, 200]);
});
