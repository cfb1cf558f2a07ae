import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Job, type JobFilter, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work, start, failNext } = jobHarness(database);

const noPermission = { code: '42501' };
const nothing = {
  queued: 0,
  running: 0,
  retrying: 0,
  dead_lettered: 0,
  archived: 0,
  isPaused: false,
};

async function deadLetterNext(job: Pick<Job, 'name'>): Promise<void> {
  const { receiptHandle } = await start(job);
  await trunkline.deadLetterMessage({ queueName: job.name, receiptHandle, reason: 'a' });
}

/** Lets the backoff or the visibility timeout of a job run out. */
async function makeDue(messageId: string): Promise<void> {
  await pool.query(
    'update trunkline.messages set visible_at = clock_timestamp() where message_id = $1',
    [messageId],
  );
}

/** Returns a job with one message in each state. Its value and its key are the name of the state. */
async function deployEveryState() {
  const job = await deploy();
  const send = (state: string, options = {}) => job.send(state, { key: state, ...options });
  const dead = await send('dead');
  await deadLetterNext(job);
  const done = await send('done');
  const { receiptHandle } = await start(job);
  await trunkline.deleteMessage({ queueName: job, receiptHandle });
  const canceled = await send('canceled');
  await job.cancel(canceled);
  const running = await send('running');
  await start(job);
  const backoff = await send('backoff');
  await failNext(job);
  const dueRetry = await send('dueRetry');
  await failNext(job);
  const crashed = await send('crashed');
  await start(job);
  await makeDue(dueRetry);
  await makeDue(crashed);
  const delayed = await send('delayed', { delaySeconds: 600 });
  const due = await send('due');
  return { job, ids: { dead, done, canceled, running, backoff, dueRetry, crashed, delayed, due } };
}

/** Returns a session of a new role with these privileges, by the pattern of queue names. */
async function sessionWith(grants: Record<string, string[]>, memberOf?: string) {
  const role = `job_admin_${randomUUID().slice(0, 8)}`;
  await pool.query(`create role ${role} ${memberOf ? `in role ${memberOf}` : ''}`);
  onTestFinished(async () => {
    await pool.query(`drop owned by ${role}; drop role ${role}`);
  });
  for (const [pattern, privileges] of Object.entries(grants)) {
    await pool.query('select trunkline.grant_queues($1, $2, $3)', [role, pattern, privileges]);
  }
  return await openSessionAs(database, role);
}

async function keysIn(job: Pick<Job, 'list'>, filter: JobFilter): Promise<unknown[]> {
  const keys: unknown[] = [];
  for await (const { key } of job.list(filter)) {
    keys.push(key);
  }
  return keys;
}

describe('counts', () => {
  it('agrees with list, for a role that may only send', async () => {
    const { job } = await deployEveryState();
    await job.pause();
    const expected = { queued: 2, running: 1, retrying: 3, dead_lettered: 1 };
    const sender = await sessionWith({ [job.name]: ['send'] });
    expect(await job.counts(sender)).toEqual({ ...expected, archived: 2, isPaused: true });
    for (const [phase, count] of Object.entries(expected)) {
      expect(await listed(job, { phase } as JobFilter)).toHaveLength(count);
    }
    const other = await deploy();
    expect(await other.counts()).toEqual(nothing);
    await expect(other.counts(sender)).rejects.toMatchObject(noPermission);
  });

  it('counts the retries of a FIFO job that has no archive', async () => {
    const job = await deploy({ archiveRetentionSeconds: 0 }, '.fifo');
    const first = await job.send(1, { messageGroupId: 'a' });
    await job.send(2, { messageGroupId: 'a' });
    await failNext(job);
    await makeDue(first);
    expect(await job.counts()).toEqual({ ...nothing, queued: 1, retrying: 1 });
  });
});

describe('clear', () => {
  it.each([
    ['queued', ['delayed', 'due']],
    ['retrying', ['backoff', 'dueRetry', 'crashed']],
    ['dead_lettered', ['dead']],
  ] as const)('cancels what list calls %s, even while the job is paused', async (phase, states) => {
    const { job, ids } = await deployEveryState();
    await job.pause();
    const before = await job.counts();
    expect(await keysIn(job, { phase })).toEqual(states);
    expect(await job.clear({ phase })).toBe(states.length);
    expect(await job.clear({ phase })).toBe(0);
    expect(await job.counts()).toEqual({ ...before, [phase]: 0, archived: 2 + states.length });
    for (const key of states) {
      expect(await job.status(ids[key])).toMatchObject({ phase: 'canceled', key });
      const again = await job.send('again', { key });
      expect(await job.status(again)).toMatchObject({ phase: 'queued', key });
    }
  });

  it.each([
    ['queued', 1, ['delayed']],
    ['retrying', 2, ['backoff']],
    ['dead_lettered', 1, []],
  ] as const)('spares the %s jobs that are not due, with dueOnly', async (phase, count, spared) => {
    const { job } = await deployEveryState();
    expect(await job.clear({ phase, dueOnly: true })).toBe(count);
    expect(await keysIn(job, { phase })).toEqual(spared);
  });

  it('spares the dead letters of other jobs and accounts, and the notices of onFailed', async () => {
    const [job, other] = [await deploy({ onFailed() {} }), await deploy()];
    for (const each of [job, other]) {
      await each.send(1);
      await deadLetterNext(each);
    }
    const foreign = await openSession(database);
    await foreign.query(`set trunkline.account_id = '111122223333'`);
    const RedrivePolicy = { deadLetterTargetArn: 'failed-jobs', maxReceiveCount: 1 };
    await trunkline.createQueue({ queueName: 'failed-jobs' }, foreign);
    await trunkline.createQueue({ queueName: job.name, attributes: { RedrivePolicy } }, foreign);
    await job.send(2, foreign);
    const { receiptHandle } = onlyItem(
      await trunkline.receiveMessages({ queueName: job }, foreign),
    );
    await trunkline.deadLetterMessage({ queueName: job, receiptHandle, reason: 'a' }, foreign);

    expect(await job.clear({ phase: 'dead_lettered' })).toBe(1);
    expect(await other.counts()).toMatchObject({ dead_lettered: 1 });
    expect(await job.counts(foreign)).toMatchObject({ dead_lettered: 1 });
    expect(await trunkline.receiveMessages({ queueName: `${job.name}-on-failed` })).toHaveLength(1);
  });

  it('needs receive on the queue that holds the jobs', async () => {
    const { job } = await deployEveryState();
    const worker = await sessionWith({ [job.name]: ['receive'], 'failed-jobs': ['peek'] });
    const janitor = await sessionWith({ [job.name]: ['send'], 'failed-jobs': ['receive'] });
    const stranger = await sessionWith({ 'failed-jobs': ['receive'] });
    await expect(job.clear({ phase: 'dead_lettered' }, worker)).rejects.toMatchObject(noPermission);
    await expect(job.clear({ phase: 'dead_lettered' }, stranger)).rejects.toMatchObject(
      noPermission,
    );
    await expect(job.clear({ phase: 'queued' }, janitor)).rejects.toMatchObject(noPermission);
    expect(await job.clear({ phase: 'queued' }, worker)).toBe(2);
    expect(await job.clear({ phase: 'dead_lettered' }, janitor)).toBe(1);
  });

  it('does not bring back the running job that a cleared one had replaced', async () => {
    const job = await deploy();
    const replaced = await job.send('old', { key: 'key' });
    const fail = await start(job);
    await job.send('new', { key: 'key' });
    expect(await job.clear({ phase: 'queued' })).toBe(1);
    await fail('failed', 0);
    expect(await job.status(replaced)).toMatchObject({ phase: 'canceled', key: 'key' });
    expect(await listed(job)).toEqual([]);
  });

  it.each([
    ['a FIFO group', {}, '.fifo'],
    ['a limit per group', { limits: { maxInFlightPerGroup: 1 } }, ''],
    ['a limit', { limits: { maxInFlight: 1 } }, ''],
  ])('keeps %s in force, and frees it', async (_, options, suffix) => {
    const job = await deploy(options, suffix);
    const send = (value: number) => job.send(value, { messageGroupId: 'a' });
    const first = await send(1);
    await start(job);
    await send(2);
    expect(await job.clear({ phase: 'queued' })).toBe(1);
    await send(3);
    expect(await trunkline.receiveMessages({ queueName: job })).toEqual([]);
    await makeDue(first);
    expect(await job.clear({ phase: 'retrying' })).toBe(1);
    expect(await trunkline.receiveMessages({ queueName: job })).toMatchObject([{ body: '3' }]);
  });

  it("takes bounded steps in the caller's transaction, and leaves later sends", async () => {
    const job = await deploy();
    await job.sendBatch(Array.from({ length: 1_100 }, (_, index) => index));
    const session = await openSession(database);
    let statements = 0;
    const transaction = {
      async query(text: string, values: unknown[]) {
        const result = await session.query(text, values);
        statements += 1;
        await job.send('later');
        return result;
      },
    };
    await session.query('begin');
    expect(await job.clear({ phase: 'queued' }, transaction)).toBe(1_100);
    expect(statements).toBe(2);
    expect(await job.counts(session)).toMatchObject({ queued: 2 });
    await session.query('rollback');
    expect(await job.counts()).toEqual({ ...nothing, queued: 1_102 });
  });

  it.each([
    ['changes its phase', 'receive_count = 1', false],
    ['is postponed', `visible_at = now() + interval '1 day'`, true],
  ])('spares a job that %s during a step', async (_, change, dueOnly) => {
    const job = await deploy();
    const ids = await job.sendBatch(Array.from({ length: 300 }, (_, index) => index));
    const session = await openSession(database);
    // The trigger stands in for another session that changes the last job while the first ones are being removed.
    await session.query(
      `begin;
      create function public.fail_last() returns trigger language plpgsql as $$
      begin
        update trunkline.messages set ${change} where message_id = '${ids.at(-1)}';
        return null;
      end $$;
      create trigger fail_last after insert on trunkline.archive_entries execute function public.fail_last()`,
    );
    expect(await job.clear({ phase: 'queued', dueOnly }, session)).toBe(299);
    await session.query('rollback');
  });

  it('tries a locked job once more, and never waits for it', async () => {
    const job = await deploy();
    const [brief, lasting] = [await openSession(database), await openSession(database)];
    for (const session of [brief, lasting]) {
      const id = await job.send(session === brief ? 'brief' : 'lasting');
      await session.query('begin');
      await session.query('select from trunkline.messages where message_id = $1 for update', [id]);
    }
    const executor = {
      async query(text: string, values: unknown[]) {
        const result = await pool.query(text, values);
        await brief.query('rollback');
        return result;
      },
    };
    expect(await job.clear({ phase: 'queued' }, executor)).toBe(1);
    expect(await listed(job)).toEqual(['lasting queued']);
  });

  it.each([
    undefined,
    'queued',
    { phase: 'running' },
    { phase: 'queued', group: 'a' },
    { phase: 'queued', dueOnly: 'true' },
    { phase: 'queued', dueOnly: null },
  ])('refuses %j', async (filter) => {
    const job = trunkline.declareJob('any');
    await expect(job.clear(filter as never)).rejects.toThrow(TypeError);
  });
});

it.each([
  ['may not execute the functions', {}, 'trunkline_messages'],
  ['manages only another queue', { another: ['manage'] }, undefined],
])('tells a role that %s how to be allowed to pause', async (_, grants, memberOf) => {
  const [job, other] = [await deploy(), await deploy()];
  const session = await sessionWith(grants, memberOf);
  await expect(job.resume(session)).rejects.toThrow('grant_queues');
  await session.query('begin');
  const refusal = await job.pause(session).catch((error) => error);
  await session.query('rollback');
  expect(refusal).toMatchObject(noPermission);

  await pool.query(/select .*;$/.exec(refusal.message)?.[0] ?? 'no advice');
  expect([await job.pause(session), await job.pause(session)]).toEqual([true, false]);
  expect([await job.resume(session), await job.resume(session)]).toEqual([true, false]);
  await expect(other.pause(session)).rejects.toMatchObject(noPermission);
  const colleague = await sessionWith({}, 'trunkline_messages');
  await expect(job.pause(colleague)).rejects.toMatchObject(noPermission);
});

describe('the key', () => {
  it('appears in list and status in every phase, if the role may peek', async () => {
    const { job, ids } = await deployEveryState();
    const sender = await sessionWith({ '*': ['send'] });
    for (const [key, id] of Object.entries(ids)) {
      expect(await job.status(id)).toMatchObject({ key });
      expect(await job.status(id, sender)).not.toHaveProperty('key');
    }
    expect(await keysIn(job, { phase: 'running' })).toEqual(['running']);
    expect(await keysIn(job, { phase: 'done' })).toEqual(['done']);
    expect(await keysIn(job, { phase: 'canceled' })).toEqual(['canceled']);
  });

  it('does not pass from one status to the next in a transaction', async () => {
    const job = await deploy();
    const [keyed, keyless] = [await job.send(1, { key: 'key' }), await job.send(2)];
    const session = await openSession(database);
    await session.query('begin');
    expect(await job.status(keyed, session)).toMatchObject({ key: 'key' });
    expect(await job.status(keyless, session)).not.toHaveProperty('key');
  });

  it.each(['handler', 'transactionalHandler'])(
    'reaches a %s on every attempt, and onFailed',
    async (kind) => {
      const key = 'a "key" {with, marks} \\ é';
      const seen: unknown[] = [];
      const job = await deploy({
        attempts: 2,
        backoff: () => 0,
        [kind](message: { key?: string; value: unknown }) {
          if (message.value === 'keyless') {
            seen.push('key' in message);
            return;
          }
          seen.push(message.key);
          throw new Error('failed');
        },
        onFailed: (failed) => void seen.push(`failed ${failed.key}`),
      });
      const untilSeen = (count: number) =>
        expect.poll(() => seen.length, { timeout: 60_000 }).toBe(count);
      const id = await job.send('keyed', { key });
      work([job]);
      await untilSeen(3);
      // A retry would otherwise withdraw the notice, and let the hook's transaction fail.
      const hook = trunkline.declareJob(`${job.name}-on-failed`);
      await expect.poll(() => hook.counts(), { timeout: 60_000 }).toEqual(nothing);
      await job.retry(id);
      await untilSeen(6);
      await job.send('keyless');
      await untilSeen(7);
      expect(seen).toEqual([key, key, `failed ${key}`, key, key, `failed ${key}`, false]);
    },
  );

  it('reaches a handler on a single connection', async () => {
    const { name } = await deploy();
    const seen: unknown[] = [];
    const job = new Trunkline(await openSession(database)).defineJob(name, {
      handler: ({ key, value }) => void seen.push([key, value]),
    });
    await job.sendEach([{ value: 1, key: 'a' }, { value: 2 }, { value: 3, key: 'c' }]);
    work([job]);
    await expect.poll(() => seen.length, { timeout: 60_000 }).toBe(3);
    expect(seen).toEqual(
      expect.arrayContaining([
        ['a', 1],
        [undefined, 2],
        ['c', 3],
      ]),
    );
  });

  it('reaches a handler whose worker started before its role had the privilege', async () => {
    const { name } = await deploy();
    const session = await sessionWith({ another: ['receive'] });
    const seen: unknown[] = [];
    const job = new Trunkline(session).defineJob(name, {
      handler: ({ key }) => void seen.push(key),
    });
    const { rows } = await session.query('select current_user');
    await job.send(1, { key: 'key' }, pool);
    const consumer = onlyItem([...work([job]).consumers.values()]);
    const role = rows[0].current_user;
    // On the worker's own connection, the grant precedes the next receive.
    const grant = `reset role; select trunkline.grant_queues('${role}', '${name}'); set role ${role}`;
    await new Promise((resolve) => {
      consumer.on(
        'error',
        (_, { during }) => during === 'receive' && resolve(session.query(grant)),
      );
    });
    await expect.poll(() => seen, { timeout: 60_000 }).toEqual(['key']);
  });

  it('stays out of the results for a plain queue', async () => {
    const queueName = randomUUID();
    await trunkline.createQueue({ queueName });
    await pool.query('select trunkline.set_archive_retention($1, 600)', [queueName]);
    const request = { queueName, messageKey: 'key', messageBody: 'a' };
    const { messageId } = await trunkline.sendKeyedMessage(request);
    expect(await trunkline.messageStatus({ queueName, messageId })).not.toHaveProperty('key');
    expect((await trunkline.searchMessages({ queueName }).next()).value).not.toHaveProperty('key');
    const { rows } = await pool.query(
      `select * from trunkline._receive_messages_for_consumer($1, '{}', 1, 1, 60, 'single', false)`,
      [queueName],
    );
    expect(JSON.parse(rows[1].report).keys).toBeNull();
    await trunkline.deleteMessage({ queueName, receiptHandle: rows[0].receipt_handle });
    const archived = 'select message_key from trunkline.archive_entries where message_id = $1';
    expect((await pool.query(archived, [messageId])).rows).toEqual([{ message_key: null }]);
  });
});
