import { describe, expect, it } from 'vitest';
import { DatabaseSource } from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work, start, failNext } = jobHarness(database);
type AnyJob = Awaited<ReturnType<typeof deploy>>;
const key = 'booking 7';
const inDays = (days: number) => new Date(Date.now() + days * 86_400_000);

it('deduplicates, debounces and moves the job that waits', async () => {
  const job = await deploy();
  const id = await job.send('a', { key });
  expect(await job.send('b', { key, sendAt: inDays(30) })).toBe(id);
  const { visibleAt } = await job.status(id);
  expect(Number(visibleAt) - Number(inDays(30))).toBeCloseTo(0, -5);
  await job.send('c', { key, delaySeconds: 900, maxDelaySeconds: 300 });
  expect(Number((await job.status(id)).visibleAt)).toBeLessThan(Date.now() + 301_000);
  await job.send('other', { key: 'another' });
  expect(await listed(job)).toEqual(['c queued', 'other queued']);
});

it('moves and cancels a reminder that waits for a retry, even after maintenance', async () => {
  const job = await deploy();
  const first = await job.send('old', { key });
  await failNext(job);
  await pool.query(`select trunkline._reap_message_keys(1000, null, now() + interval '1 hour')`);
  await job.send('new', { key });
  expect(await listed(job)).toEqual(['new queued']);
  expect((await job.status(first)).phase).toBe('canceled');
  await failNext(job);
  expect(await job.cancel({ key })).toBe(true);
  expect(await job.cancel({ key })).toBe(false);
  expect(await listed(job)).toEqual([]);
});

it.each(['cancel', 'discardMessages'])(
  'removes the new value when one transaction sends a key and calls %s with its ID',
  async (method) => {
    const job = await deploy();
    await job.send('old', { key });
    await job.send('other', { key: 'another' });
    // A send copies a job that has been due for half a second.
    await pool.query('select pg_sleep(0.5)');
    const session = await openSession(database);
    await session.query('begin');
    const id = await job.send('new', { key }, session);
    await job.send('changed', { key: 'another' }, session);
    if (method === 'cancel') {
      expect(await job.cancel(id, session)).toBe(true);
    } else {
      await trunkline.discardMessages({ queueName: job, messageIds: [id] }, session);
    }
    await session.query('commit');
    expect(await listed(job)).toEqual(['changed queued']);
    expect(await job.counts()).toMatchObject({ queued: 1 });
    expect((await job.status(id)).phase).toBe('canceled');
  },
);

it('leaves the retry in place when the move or the cancel rolls back', async () => {
  const job = await deploy();
  await job.send('old', { key });
  await failNext(job);
  const session = await openSession(database);
  await session.query('begin');
  await job.send('new', { key }, session);
  await job.cancel({ key }, session);
  await session.query('rollback');
  expect(await listed(job)).toEqual(['old retrying']);
});

it('lets a running job finish its attempt after a send, but does not retry it', async () => {
  const job = await deploy();
  await job.send('failing', { key });
  const fail = await start(job);
  await job.send('postponing', { key });
  const { receiptHandle } = await start(job);
  await job.send('latest', { key });
  expect(await listed(job)).toEqual(['failing running', 'postponing running', 'latest queued']);
  await fail();
  await trunkline.releaseMessage({ queueName: job, receiptHandle, delaySeconds: 60 });
  expect(await listed(job)).toEqual(['latest queued']);
});

it('does not dead-letter a job that was replaced during its last attempt', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('old', { key });
  const fail = await start(job);
  await job.send('new', { key });
  await fail();
  expect(await job.status(id)).toMatchObject({ phase: 'canceled', lastError: 'failed' });
});

it('does not dead-letter a replaced job that gives up', async () => {
  const queueName = await deploy();
  const id = await queueName.send('old', { key });
  const { receiptHandle } = await start(queueName);
  await queueName.send('new', { key });
  await trunkline.deadLetterMessage({ queueName, receiptHandle, reason: 'invalid' });
  expect((await queueName.status(id)).phase).toBe('canceled');
  expect(await listed(queueName)).toEqual(['new queued']);
});

it('makes a retried job the one that the next send of its key changes', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('old', { key });
  await failNext(job);
  await job.retry(id);
  expect(await job.send('new', { key })).toBe(id);
  expect(await trunkline.cancelKeyedMessage({ queueName: job, messageKey: key })).toBe(true);
});

it('cancels a running job, except that under a limit it keeps the key until its attempt ends', async () => {
  const unlimited = await deploy();
  await unlimited.send('running', { key });
  await start(unlimited);
  expect(await unlimited.cancel({ key })).toBe(true);
  expect(await listed(unlimited)).toEqual([]);

  const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
  await job.send('running', { key });
  const fail = await start(job);
  expect(await job.cancel({ key })).toBe(false);
  await job.send('next', { key });
  expect(await trunkline.receiveMessages({ queueName: job })).toEqual([]);
  await fail();
  const failNext = await start(job);
  await job.cancel({ key });
  await failNext();
  expect(await listed(job)).toEqual([]);
});

describe.each(['keep', 'replace'] as const)('sendKeyedMessage with %s', (onConflict) => {
  const sendNew = (queueName: AnyJob) =>
    trunkline.sendKeyedMessage({ queueName, messageKey: key, messageBody: 'new', onConflict });

  it.each(['runs', 'waits for a retry'])('supersedes a job that %s', async (state) => {
    const job = await deploy();
    await job.send('old', { key });
    const fail = await start(job);
    if (state !== 'runs') {
      await fail();
    }
    expect(await sendNew(job)).toMatchObject({ outcome: 'sent' });
    if (state === 'runs') {
      await fail();
    }
    expect(await listed(job)).toEqual(['new queued']);
  });

  it('waits for the running job of its key under a limit per group', async () => {
    const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
    await job.send('old', { key });
    await start(job);
    await sendNew(job);
    expect(await trunkline.receiveMessages({ queueName: job })).toEqual([]);
  });
});

it('never runs a key twice at once under a limit of one per group', async () => {
  const queueName = await deploy({ limits: { maxInFlightPerGroup: 1 } });
  await queueName.send('first', { key });
  const { receiptHandle } = await start(queueName);
  await queueName.send('second', { key });
  await queueName.send('other', { key: 'another' });
  const receive = async () =>
    (await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 })).map(
      ({ body }) => body,
    );
  expect(await receive()).toEqual(['"other"']);
  await trunkline.deleteMessage({ queueName, receiptHandle });
  expect(await receive()).toEqual(['"second"']);
});

it.for([false, true])('addresses a failed job after its retry (reaped: %s)', async (isReaped) => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('a', { key });
  await failNext(job);
  expect(await job.cancel({ key })).toBe(false);
  if (isReaped) {
    await pool.query(`select trunkline._reap_message_keys(1000, null, now() + interval '1 hour')`);
  }
  await job.retry(id);
  expect(await job.cancel({ key })).toBe(true);
  expect((await job.status(id)).phase).toBe('canceled');
});

it('commits a transactional handler that cancels its own key', async () => {
  await pool.query('create table sent (value text)');
  const job = await deploy({
    async transactionalHandler({ value }, transaction) {
      await transaction.query('insert into sent values ($1)', [value]);
      await job.cancel({ key }, transaction);
    },
  });
  await job.send('once', { key });
  work([job]);
  await expect.poll(() => listed(job)).toEqual([]);
  expect((await pool.query('select value from sent')).rows).toEqual([{ value: 'once' }]);
});

it('needs receive only to remove a running job', async () => {
  const job = await deploy();
  const role = `sender_${job.name.slice(0, 8)}`;
  await pool.query(`create role ${role}`);
  await pool.query(`select trunkline.grant_queues($1, $2, '{send}')`, [role, job.name]);
  const sender = await openSessionAs(database, role);
  await job.send('a', { key }, sender);
  await job.schedule(key, { cron: '@yearly' }, sender);
  expect(await job.unschedule(key, sender)).toBe(true);
  const fail = await start(job);
  expect(await job.cancel({ key }, sender)).toBe(false);
  expect(await listed(job)).toEqual(['a running']);
  await fail();
  await job.send('b', { key }, sender);
  await failNext(job);
  expect(await job.cancel({ key }, sender)).toBe(true);
  await pool.query(`drop owned by ${role}; drop role ${role}`);
});

it('refuses a key that cannot work', async () => {
  const job = await deploy();
  await expect(job.send(1, { key: 7 as never })).rejects.toThrow('String(id), but is 7');
  await expect(job.cancel({} as never)).rejects.toThrow('not undefined');
  await expect(job.send(1, { maxDelaySeconds: 1 })).rejects.toThrow('needs a key');
  await expect(job.sendBatch([1], { key } as never)).rejects.toThrow('no option key');
  await expect((await deploy({}, '.fifo')).send(1, { key })).rejects.toThrow('standard queue');
});

/** Receives a job as a worker that is then killed, and returns the function that ends its visibility timeout. */
async function crash(queueName: AnyJob) {
  const { receiptHandle } = await start(queueName);
  return () =>
    trunkline.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 });
}

const receiveAll = async ({ name: queueName }: Pick<AnyJob, 'name'>) =>
  (await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 })).map(({ body }) => body);

it.for([
  ['with attempts left', {}, {}],
  ['in its last attempt', { attempts: 1 }, {}],
  ['with a priority', {}, { priority: 2 }],
  ['under a limit per group', { limits: { maxInFlightPerGroup: 2 } }, {}],
] as const)('ends a replaced job as canceled after a crash %s', async ([, options, fields]) => {
  const job = await deploy({ ...options, onFailed() {} });
  const id = await job.send('old', { key, ...fields });
  const timeOut = await crash(job);
  await job.send('new', { key });
  await timeOut();
  expect(await receiveAll(job)).toEqual(['"new"']);
  expect((await job.status(id)).phase).toBe('canceled');
  expect(await receiveAll({ name: `${job.name}-on-failed` })).toEqual([]);
});

it('does not restart a canceled job after a crash, even without a dead-letter queue', async () => {
  const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
  const id = await job.send('old', { key });
  const timeOut = await crash(job);
  await job.cancel({ key });
  await trunkline.setQueueLimits({ queueName: job, maxInFlightPerGroup: null });
  await trunkline.setQueueAttributes({ queueName: job, attributes: { RedrivePolicy: '' } });
  await timeOut();
  expect(await receiveAll(job)).toEqual([]);
  expect((await job.status(id)).phase).toBe('canceled');
});

it('does not retry a job that fails before the send of its key commits', async () => {
  const job = await deploy();
  await job.send('old', { key });
  const fail = await start(job);
  const session = await openSession(database);
  await session.query('begin');
  await job.send('new', { key }, session);
  await fail('failed', 0);
  await session.query('commit');
  expect(await receiveAll(job)).toEqual(['"new"']);
  expect(await listed(job)).toEqual(['new running']);
});

it('retries a job after a crash if its key was not sent again', async () => {
  const job = await deploy();
  await job.send('first', { key });
  await job.send('only', { key });
  await (await crash(job))();
  expect(await receiveAll(job)).toEqual(['"only"']);
});

/** Sends a key that was due 20 minutes ago. */
async function overdueJob(finishWithin = '15m') {
  const job = await deploy({ finishWithin });
  const id = await job.send('old', { key });
  await pool.query(
    `update trunkline.messages
    set sent_at = sent_at - interval '20 minutes', visible_at = visible_at - interval '20 minutes'
    where message_id = $1`,
    [id],
  );
  return job;
}

async function isLate({ name }: AnyJob) {
  const { rowCount } = await pool.query(
    `select from trunkline.queue_problems
    where queue_name = $1 and severity = 'problem' and problem <> 'maintenance_overdue'`,
    [name],
  );
  return rowCount !== 0;
}

it('stays late through replacements, until one of them succeeds', async () => {
  const queueName = await overdueJob();
  await failNext(queueName);
  await queueName.send('second', { key });
  expect(await isLate(queueName)).toBe(true);
  await failNext(queueName);
  await queueName.send('debounced', { key, delaySeconds: 30 });
  expect(await isLate(queueName)).toBe(true);
  await queueName.send('last', { key });
  const { receiptHandle } = await start(queueName);
  expect(await isLate(queueName)).toBe(true);
  await queueName.send('next', { key });
  await trunkline.deleteMessage({ queueName, receiptHandle });
  expect(await isLate(queueName)).toBe(false);
});

it.for(['fails', 'postpones itself', 'crashes'])(
  'stays late when the job is replaced while it runs, and then %s',
  async (end) => {
    const queueName = await overdueJob();
    const fail = await start(queueName);
    const { receiptHandle } = fail;
    await queueName.send('new', { key });
    if (end === 'fails') {
      await fail();
    } else if (end === 'crashes') {
      await trunkline.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 });
    } else {
      await trunkline.releaseMessage({ queueName, receiptHandle, delaySeconds: 60 });
    }
    expect(await receiveAll(queueName)).toEqual(['"new"']);
    expect(await listed(queueName)).toEqual(['new running']);
    expect(await isLate(queueName)).toBe(true);
  },
);

it('reports a late replacement that was sent after a healthy job', async () => {
  const job = await overdueJob();
  await failNext(job);
  await job.send('healthy');
  await job.send('new', { key });
  expect(await isLate(job)).toBe(true);
});

it('stays late when a job that was kept starts', async () => {
  const job = await overdueJob();
  await job.send('ignored', { key, onConflict: 'keep' });
  await start(job);
  expect(await isLate(job)).toBe(true);
});

it('keeps the lateness when a send merges its copy', async () => {
  const job = await overdueJob();
  await failNext(job);
  await job.send('second', { key });
  await pool.query('select pg_sleep(0.5)');
  await job.send('third', { key });
  expect(await isLate(job)).toBe(true);
});

it.for([1, 2])(
  'is not late once a failed job has been moved to another day (%i)',
  async (sends) => {
    const job = await overdueJob();
    await failNext(job);
    if (sends === 2) {
      await job.send('second', { key });
    }
    await job.send('moved', { key, sendAt: inDays(1) });
    expect(await isLate(job)).toBe(false);
  },
);

it('ends the cap of a debounce with sendAt, unless the send repeats it', async () => {
  const job = await deploy();
  const dueInSeconds = async (options: object) => {
    const { visibleAt } = await job.status(await job.send('a', { key, ...options }));
    return (Number(visibleAt) - Date.now()) / 1000;
  };
  await dueInSeconds({ delaySeconds: 30, maxDelaySeconds: 300 });
  expect(await dueInSeconds({ delaySeconds: 900 })).toBeLessThan(301);
  expect(await dueInSeconds({ sendAt: inDays(1) })).toBeGreaterThan(86_000);
  expect(await dueInSeconds({ delaySeconds: 900 })).toBeGreaterThan(800);
  expect(await dueInSeconds({ sendAt: inDays(1), maxDelaySeconds: 300 })).toBeLessThan(301);
});

async function fieldsOf(job: AnyJob, filter = {}) {
  const fields = [];
  for await (const { messageGroupId, messageAttributes } of job.list(filter)) {
    fields.push([messageGroupId, messageAttributes['Trunkline.Priority']?.stringValue]);
  }
  return fields;
}

it.for(['to start', 'for a retry', 'after a crash'])(
  'keeps the priority and the group of a job that waits %s',
  async (state) => {
    const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
    await job.send('plain');
    await job.send('old', { key, priority: 2, messageGroupId: 'tenant' });
    if (state === 'for a retry') {
      await failNext(job);
    } else if (state === 'after a crash') {
      await (await crash(job))();
    }
    await job.send('new', { key, messageAttributes: { source: 'web' } });
    expect(await fieldsOf(job, { group: 'tenant' })).toEqual([['tenant', '2']]);
    expect(await trunkline.receiveMessages({ queueName: job })).toMatchObject([
      { body: '"new"', messageAttributes: { source: { stringValue: 'web' } } },
    ]);
  },
);

it('changes only the field that a send names', async () => {
  const job = await deploy();
  const fieldsAfter = async (options: object) => {
    await job.send('a', { key, ...options });
    return await fieldsOf(job);
  };
  await fieldsAfter({ priority: 2, messageGroupId: 'a' });
  expect(await fieldsAfter({ messageGroupId: 'b' })).toEqual([['b', '2']]);
  expect(await fieldsAfter({ messageAttributes: { 'Trunkline.Priority': 1 } })).toEqual([
    ['b', '1'],
  ]);
  expect(await fieldsAfter({ priority: 0 })).toEqual([['b', undefined]]);
  await fieldsAfter({ priority: 2 });
  await start(job);
  expect(await fieldsAfter({})).toEqual([
    ['b', '2'],
    ['b', '2'],
  ]);
  await job.cancel({ key });
  expect(await fieldsAfter({})).toEqual([[undefined, undefined]]);
});

it('replaces both fields for the library of 0.15.0, which omits a priority of 0', async () => {
  const job = await deploy();
  await job.send('a', { key, priority: 2, messageGroupId: 'tenant' });
  await pool.query(`select trunkline._send_keyed_job($1, $2, '1', null, null, null, null, null)`, [
    job.name,
    key,
  ]);
  expect(await fieldsOf(job)).toEqual([[undefined, undefined]]);
});

it('gives a replacement the group of its key once a deploy has added a limit', async () => {
  const job = await deploy();
  await job.send('a', { key: 'tenant' });
  await trunkline.setQueueLimits({ queueName: job, maxInFlightPerGroup: 1 });
  await job.send('b', { key: 'tenant' });
  expect(await fieldsOf(job)).toEqual([['tenant', undefined]]);
});

it('leaves one job when eight requests send its key at once', async () => {
  const job = await deploy();
  for (const _ of ['a new key', 'a waiting job']) {
    const sessions = await Promise.all(Array.from({ length: 8 }, () => openSession(database)));
    await Promise.all(sessions.map((session) => session.query('begin')));
    const ids = await Promise.all(
      sessions.map(async (session) => {
        const id = await job.send('a', { key }, session);
        await session.query('commit');
        return id;
      }),
    );
    expect(new Set(ids).size).toBe(1);
    expect(await listed(job)).toEqual(['a queued']);
  }
});

it('frees a job for the workers when senders keep overlapping', async () => {
  const job = await deploy();
  await job.send(0, { key });
  await pool.query('select pg_sleep(0.5)');
  let [sender, next] = [await openSession(database), await openSession(database)];
  await sender.query('begin');
  let received: string[] = [];
  let sends = 0;
  // Each sender has begun before the previous one commits, and locks the job by merging its copy early.
  while (received.length === 0 && sends < 200) {
    sends += 1;
    await next.query('begin');
    await job.send(sends, { key }, sender);
    await sender.query('set constraints all immediate');
    received = await receiveAll(job);
    await sender.query('commit');
    [sender, next] = [next, sender];
  }
  await sender.query('rollback');
  expect(received).toEqual([`${sends - 1}`]);
  expect(await listed(job, { phase: 'queued' })).toEqual([`${sends} queued`]);
});

it.for(['Acme Ltd', 'ü'.repeat(200)])(
  'finds the group of a key that is no group ID',
  async (key) => {
    const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
    await job.send('a', { key });
    await job.send('other', { key: 'Other Ltd' });
    expect(await listed(job, { group: key })).toEqual(['a queued']);
    await job.pauseGroup(key);
    expect(await receiveAll(job)).toEqual(['"other"']);

    // Without the limit, new jobs get no such group, but those that have it must not stay paused.
    await trunkline.setQueueLimits({ queueName: job, maxInFlightPerGroup: null });
    await expect(job.pauseGroup(key)).rejects.toThrow('MessageGroupId is invalid');
    expect(await job.resumeGroup(key)).toBe(true);
    expect(await receiveAll(job)).toEqual(['"a"']);
    expect(await listed(job, { group: key })).toEqual(['a running']);
  },
);

it('stays late if the old job fails while a sender has locked its successor', async () => {
  const job = await overdueJob();
  const fail = await start(job);
  await job.send('second', { key, delaySeconds: 30 });
  const session = await openSession(database);
  await session.query('begin');
  await job.send('third', { key }, session);
  await fail();
  await session.query('commit');
  expect(await isLate(job)).toBe(true);
  const received: string[] = [];
  await expect
    .poll(async () => {
      received.push(...(await receiveAll(job)));
      return await listed(job);
    })
    .toEqual(['third running']);
  expect(received).toEqual(['"third"']);
  expect(await isLate(job)).toBe(true);
});

it('stays late through a long debounce that is shorter than finishWithin', async () => {
  const job = await overdueJob('19m');
  await failNext(job);
  await job.send('new', { key, delaySeconds: 1_000 });
  expect(await isLate(job)).toBe(true);
});

it('replaces a delayed job that a failing attempt has locked for a moment', async () => {
  const queueName = await deploy();
  await queueName.send('first', { key });
  const { receiptHandle } = await start(queueName);
  const id = await queueName.send('second', { key, delaySeconds: 60 });
  const [worker, sender] = [await openSession(database), await openSession(database)];
  await worker.query('begin');
  await trunkline.failMessage({ queueName, receiptHandle, error: 'failed' }, worker);
  const { rows } = await sender.query('select pg_backend_pid() as pid');
  // The worker commits by itself once the sender sleeps, so that a busy machine cannot delay it.
  const committing = worker.query(`do $$ begin
    for attempt in 1..2000 loop
      perform pg_stat_clear_snapshot();
      exit when (select wait_event = 'PgSleep' from pg_stat_activity where pid = ${rows[0].pid});
      perform pg_sleep(0.002);
    end loop;
  end $$; commit`);
  const sentId = await queueName.send('third', { key }, sender);
  await committing;
  expect(sentId).toBe(id);
  expect(await listed(queueName)).toEqual(['third queued']);
});

it('keeps a send in the group of a canceled job that is still running', async () => {
  const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
  await job.send('running', { key, messageGroupId: 'tenant' });
  await start(job);
  await job.cancel({ key });
  await job.send('next', { key });
  expect(await receiveAll(job)).toEqual([]);
});

/** Leaves two jobs of one key waiting, as a send does that finds the first one locked. */
async function twoWaiting(job: AnyJob, options: { priority?: 2 } = {}) {
  const old = await job.send('old', { key });
  const locker = await openSession(database);
  await locker.query('begin');
  await locker.query('select from trunkline.messages where message_id = $1 for update', [old]);
  await job.send('new', { key, ...options });
  return { old, unlock: () => locker.query('rollback') };
}

it.for([null, 1])(
  'does not start a replaced job after its successor (limit per group: %s)',
  async (maxInFlightPerGroup) => {
    const job = await deploy({ limits: { maxInFlightPerGroup } });
    const { old, unlock } = await twoWaiting(job);
    const { receiptHandle } = await start(job);
    await unlock();
    await trunkline.deleteMessage({ queueName: job, receiptHandle });
    expect(await receiveAll(job)).toEqual([]);
    expect((await job.status(old)).phase).toBe('canceled');
  },
);

it('does not deliver a replaced job together with a successor that goes first', async () => {
  const job = await deploy();
  await (await twoWaiting(job, { priority: 2 })).unlock();
  expect(await receiveAll(job)).toEqual(['"new"']);
  expect(await listed(job)).toEqual(['new running']);
});

describe('A job that is given back from its first receive', () => {
  /** Receives the next message of a queue, and returns the function that gives it back. */
  async function prefetch(queueName: string) {
    const messages = await trunkline.receiveMessages({ queueName });
    return () =>
      new DatabaseSource(trunkline, queueName).release(messages, 0, {
        keepsPlace: true,
        signal: new AbortController().signal,
      });
  }

  const age = (queueName: string) =>
    pool.query(
      `update trunkline.message_keys set first_sent_at = first_sent_at - interval '1 minute'
      where queue_id = (select id from trunkline.queues where name = $1)`,
      [queueName],
    );

  it('keeps its ID in a full worker', async () => {
    const [started, finish] = [gate(), gate()];
    const video = await deploy({ handler: () => Promise.all([started.open(), finish.opened]) });
    const job = await deploy();
    const worker = work([video, job], { concurrency: 1 });
    const released = new Promise((resolve) =>
      worker.consumers.get(job.name)?.once('released', resolve),
    );
    await video.send('a');
    await started.opened;
    const id = await job.send('draft 1', { key });
    await released;
    expect(await job.send('draft 2', { key })).toBe(id);
    finish.open();
    await job.wait(id);
    expect(await listed(job, { phase: 'done' })).toEqual(['draft 2 done']);
  });

  // A send holds a new message, and copies an older one.
  it.each([false, true])(
    'keeps its place and its maximum delay (sent long ago: %s)',
    async (isOld) => {
      const job = await deploy();
      const id = await job.send('a', { key, maxDelaySeconds: 120 });
      await job.send('backlog');
      await (isOld && age(job.name));
      await (await prefetch(job.name))();
      expect(await job.send('b', { key })).toBe(id);
      const giveBack = await prefetch(job.name);
      expect(await job.status(id)).toMatchObject({ phase: 'running' });
      await giveBack();
      expect(await job.send('c', { key, delaySeconds: 900 })).toBe(id);
      expect(Number((await job.status(id)).visibleAt)).toBeLessThan(Date.now() + 121_000);
      expect((await listed(job)).toSorted()).toEqual(['backlog queued', 'c queued']);
    },
  );

  it.each([{}, { key }])(
    'keeps its due time in job_overview, if it is sent with %o',
    async (options) => {
      const job = await deploy();
      await job.send('a', options);
      await (await prefetch(job.name))();
      await (await prefetch(job.name))();
      const { rows } = await pool.query(
        `select abs(date_part('epoch', due_at - first_sent_at)) as seconds from trunkline.job_overview where job_name = $1`,
        [job.name],
      );
      expect(rows[0].seconds).toBeLessThan(0.0001);
    },
  );

  it('does not run after a send that had yet to commit', async () => {
    const job = await deploy();
    await job.send('old', { key });
    const giveBack = await prefetch(job.name);
    const session = await openSession(database);
    await session.query('begin');
    await job.send('new', { key }, session);
    await giveBack();
    await session.query('commit');
    const received = await trunkline.receiveMessages({
      queueName: job.name,
      maxNumberOfMessages: 10,
    });
    expect(received.map(({ body }) => body)).toEqual(['"new"']);
  });

  it('takes no key back if it is a plain message', async () => {
    const request = { queueName: 'plain', messageKey: key, messageBody: 'a' };
    await trunkline.createQueue({ queueName: 'plain' });
    await trunkline.sendKeyedMessage(request);
    await (await prefetch('plain'))();
    expect(await trunkline.sendKeyedMessage(request)).toMatchObject({ outcome: 'sent' });
  });
});
