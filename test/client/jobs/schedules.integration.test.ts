import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { type Job, type JobFilter, type Message, Trunkline } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { temporaryRole } from '../../sql/access/temporary-role.ts';
import { dueTimes, later, newYear, sendDue } from '../../sql/schedules/schedule-calls.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool, url } = database;
const { start, failNext, work } = jobHarness(database);
const trunkline = new Trunkline(pool);
const cron = '*/5 * * * *';
const runAt = (run: number) => later(newYear, run * 300);

async function deploy(name: string, options = {}) {
  const job = trunkline.defineJob(name, { cron, handler() {}, ...options });
  await applyQueues(url, { jobs: [job] });
  return job;
}

async function pass(from: number, to: number) {
  for (let run = from; run <= to; run += 1) {
    await sendDue(pool, runAt(run));
  }
}

beforeEach(async () => {
  await pool.query('select trunkline.delete_schedule(name) from trunkline.schedules');
});

it.for(['away', 'away.fifo'])('keeps only the oldest run while %s has no worker', async (name) => {
  await deploy(name);
  await pass(0, 11);
  expect(await dueTimes(pool, name)).toEqual([runAt(0)]);
  const { rows } = await pool.query(
    'select skipped_runs::integer from trunkline.schedule_overview',
  );
  expect(rows).toEqual([{ skipped_runs: 11 }]);
});

it('sends one more run beside one that is running or retrying', async () => {
  const queueName = await deploy('overlapping');
  await pass(0, 0);
  const { receiptHandle } = onlyItem(await trunkline.receiveMessages({ queueName }));
  await pass(1, 3);
  expect(await dueTimes(pool, queueName.name)).toEqual([runAt(1)]);
  await trunkline.failMessage({ queueName, receiptHandle, error: 'a', retryInSeconds: 600 });
  await pass(4, 5);
  expect(await dueTimes(pool, queueName.name)).toEqual([runAt(4)]);
});

describe('during an outage', () => {
  /** Returns the numbers of the listed runs. */
  async function runs(job: Pick<Job, 'list'>, filter?: JobFilter): Promise<number[]> {
    const numbers: number[] = [];
    for await (const { messageAttributes } of job.list(filter)) {
      const dueAt = Date.parse(`${messageAttributes?.['Trunkline.ScheduledAt']?.stringValue}`);
      numbers.push((dueAt - +newYear) / 300_000);
    }
    return numbers;
  }

  it('keeps the oldest run until it fails for good, and replaces a newer one', async () => {
    const job = await deploy('failing', { attempts: 2, onFailed() {} });
    for (const run of [0, 1, 2, 3]) {
      await pass(run, run);
      await failNext(job);
    }
    expect(await runs(job)).toEqual([0, 3]);
    expect(await runs(job, { phase: 'canceled' })).toEqual([1, 2]);

    await job.retry(`${(await job.list().next()).value?.messageId}`);
    await failNext(job);
    expect(await runs(job, { phase: 'dead_lettered' })).toEqual([0]);
    await pass(4, 4);
    expect(await runs(job)).toEqual([3, 4]);
    expect(await trunkline.getQueueAttributes({ queueName: 'failing-on-failed' })).toMatchObject({
      ApproximateNumberOfMessages: '1',
    });
  });

  it.for(['crashing', 'crashing.fifo'])('replaces a run of %s whose worker died', async (name) => {
    const queueName = await deploy(name);
    for (const run of [0, 1, 2, 3]) {
      await pass(run, run);
      await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10, visibilityTimeout: 0 });
    }
    expect(await runs(queueName)).toEqual([0, 3]);
  });

  /** Plays an SQS client, which fails by ending the timeout, and is polling again before the next run is due. */
  async function failByTimeouts(
    queueName: Job,
    dueRuns: number,
    client: Pick<Trunkline, 'receiveMessages' | 'changeMessageVisibility'> = trunkline,
  ) {
    const poll = () =>
      client.receiveMessages({ queueName, maxNumberOfMessages: 10, visibilityTimeout: 600 });
    let held: Message[] = [];
    for (let run = 0; run < dueRuns; run += 1) {
      await pass(run, run);
      for (const { receiptHandle } of [...held, ...(await poll())]) {
        await client.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 });
      }
      held = await poll();
    }
  }

  it.for([
    ['timeouts', {}],
    ['timeouts-in-flight', { maxInFlight: 10 }],
    ['timeouts-per-group', { maxInFlightPerGroup: 10 }],
    ['timeouts.fifo', {}],
  ] as const)('keeps two runs of %s under an SQS client', async ([name, limits]) => {
    const job = await deploy(name, { limits });
    await failByTimeouts(job, 5);
    // The second run of a FIFO job cannot start, so the later ones are skipped.
    expect(await runs(job)).toEqual([0, name.endsWith('.fifo') ? 1 : 4]);
  });

  it('keeps two runs under a client with repeatable read', async () => {
    const job = await deploy('timeouts-repeatable');
    const session = await openSession(database);
    await session.query(`set default_transaction_isolation = 'repeatable read'`);
    await failByTimeouts(job, 5, new Trunkline(session));
    expect(await runs(job)).toEqual([0, 4]);
  });

  /** Starts the runs 0 and 1, sends run 2, and lets the attempt of run 1 time out. Returns the handle of run 0. */
  async function timeOutMiddleRun(queueName: Job): Promise<string> {
    await pass(0, 0);
    const oldest = await start(queueName);
    await pass(1, 1);
    const { receiptHandle } = await start(queueName);
    await pass(2, 2);
    await trunkline.changeMessageVisibility({ queueName, receiptHandle, visibilityTimeout: 0 });
    return oldest.receiptHandle;
  }

  it.for([
    `trunkline.receive_message(queue.name, 10)`,
    `trunkline._receive_messages(queue, 10, 600, 1000)`,
  ])('cancels a run between two others at %s', async (receive) => {
    const job = await deploy(`middle-${receive.length}`);
    await timeOutMiddleRun(job);
    const { rowCount } = await pool.query(
      `select from trunkline.queues as queue, ${receive} where name = $1`,
      [job.name],
    );
    expect(rowCount).toBe(1);
    expect(await runs(job, { phase: 'running' })).toEqual([0, 2]);
    expect(await job.counts()).toMatchObject({ queued: 0, running: 2, archived: 1 });
  });

  it('keeps such a run from a Worker too', async () => {
    const job = await deploy('middle-worker');
    await timeOutMiddleRun(job);
    work([job]);
    await expect.poll(() => runs(job)).toEqual([0]);
    expect(await runs(job, { phase: 'canceled' })).toEqual([1]);
  });

  it('retries a run that has timed out once the older one has finished', async () => {
    const queueName = await deploy('middle-oldest');
    await trunkline.deleteMessage({ queueName, receiptHandle: await timeOutMiddleRun(queueName) });
    await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
    expect(await runs(queueName, { phase: 'running' })).toEqual([1, 2]);
  });

  it('dead-letters such a run after its last attempt, without blaming an interruption', async () => {
    const queueName = await deploy('middle-exhausted', { attempts: 1 });
    await timeOutMiddleRun(queueName);
    await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
    expect(await runs(queueName, { phase: 'dead_lettered' })).toEqual([1]);
    expect((await queueName.list({ phase: 'dead_lettered' }).next()).value?.lastError).toMatch(
      /^The visibility timeout of the only attempt ended/,
    );
  });

  it('counts a postponed run as waiting, even after a failure', async () => {
    const queueName = await deploy('postponing');
    await pass(0, 0);
    await failNext(queueName, 'a', 0);
    const { receiptHandle } = await start(queueName);
    await trunkline.releaseMessage({ queueName, receiptHandle, delaySeconds: 3_600 });
    await pass(1, 3);
    expect(await runs(queueName)).toEqual([0]);
  });

  it('replaces a run that fails only after the next one has started', async () => {
    const job = await deploy('timing-out');
    await pass(0, 0);
    let fail = await start(job);
    for (const run of [1, 2, 3]) {
      await pass(run, run);
      const next = await start(job);
      await fail();
      fail = next;
    }
    expect(await runs(job)).toEqual([0, 3]);
  });

  it('lets slow runs overlap, and keeps two once they have failed', async () => {
    const job = await deploy('slow');
    const attempts = [];
    for (const run of [0, 1, 2, 3]) {
      await pass(run, run);
      attempts.push(await start(job));
    }
    await pass(4, 4);
    await Promise.all(attempts.map((fail) => fail()));
    expect(await runs(job)).toEqual([0, 4]);
  });

  it('cancels a slow run that is postponed between two others', async () => {
    const queueName = await deploy('slow-postponing');
    await pass(0, 0);
    await failNext(queueName);
    await pass(1, 1);
    const { receiptHandle } = await start(queueName);
    await pass(2, 2);
    await trunkline.releaseMessage({ queueName, receiptHandle, delaySeconds: 600 });
    expect(await runs(queueName)).toEqual([0, 2]);
  });

  it('leaves a locked run for the next due time', async () => {
    const job = await deploy('locked');
    for (const run of [0, 1]) {
      await pass(run, run);
      await failNext(job);
    }
    const session = await openSession(database);
    await session.query('begin; select from trunkline.messages for update');
    await pass(2, 2);
    await session.query('rollback');
    expect(await runs(job)).toEqual([0, 1, 2]);
    await pass(3, 3);
    expect(await runs(job)).toEqual([0, 2]);
  });

  it('keeps a failed run that was retried, and extra runs that have not started', async () => {
    const job = await deploy('operated', { attempts: 1 });
    await pass(0, 0);
    await failNext(job);
    await pass(1, 1);
    await job.retry(`${(await job.list({ phase: 'dead_lettered' }).next()).value?.messageId}`);
    await trunkline.sendScheduleNow({ scheduleName: 'job:operated' });
    await trunkline.sendScheduleNow({ scheduleName: 'job:operated' });
    await pass(2, 2);
    expect(await runs(job)).toHaveLength(4);
  });
});

it('does not count a run that was given back as received, and resumes after a purge', async () => {
  const queueName = await deploy('given-back');
  await pass(0, 0);
  const { receiptHandle } = onlyItem(await trunkline.receiveMessages({ queueName }));
  await trunkline.releaseMessage({ queueName, receiptHandle });
  await pass(1, 2);
  expect(await trunkline.getQueueAttributes({ queueName })).toMatchObject({
    ApproximateNumberOfMessages: '1',
  });
  await trunkline.purgeQueue({ queueName });
  await pass(3, 4);
  expect(await dueTimes(pool, queueName.name)).toEqual([runAt(3)]);
});

it('knows its schedules by a mark, which a deploy adds and an edit keeps', async () => {
  await deploy('marked', { cron: undefined });
  const scheduleName = 'job:marked';
  await trunkline.createSchedule({ scheduleName, queueName: 'marked', cron, messageBody: '{}' });
  await pass(0, 2);
  expect(await dueTimes(pool, 'marked')).toHaveLength(3);

  const job = trunkline.defineJob('marked', { cron, handler() {} });
  expect(await applyQueues(url, { jobs: [job] })).toEqual([]);
  await trunkline.updateSchedule({ scheduleName, messageBody: '[]' });
  await pass(3, 5);
  expect(await dueTimes(pool, 'marked')).toEqual([runAt(3)]);
});

it('keeps the runs of several schedules in one batch apart', async () => {
  const [busy, idle] = [await deploy('z-busy'), await deploy('a-idle')];
  for (const run of [0, 1, 2]) {
    await pass(run, run);
    expect(await dueTimes(pool, busy.name)).toEqual([runAt(run)]);
  }
  expect(await dueTimes(pool, idle.name)).toEqual([runAt(0)]);
});

it('upserts a schedule at run time, which follows the rule for a cron', async () => {
  const job = await deploy('report', { cron: undefined, limits: { maxInFlightPerGroup: 1 } });
  const next = await job.schedule('a', { cron: '0 9 * * *', timeZone: 'Asia/Tokyo', value: 'old' });
  expect(next.getUTCHours()).toBe(0);
  await job.schedule('b', { cron });
  for (const run of [0, 1, 2]) {
    await job.schedule('a', { cron, value: 'new' });
    await pass(run, run);
  }
  const notices: string[] = [];
  expect(await applyQueues(url, { jobs: [job] }, { log: (line) => notices.push(line) })).toEqual(
    [],
  );
  expect(notices.filter((line) => line.includes('report'))).toEqual([]);
  const runs = await trunkline.receiveMessages({ queueName: job, maxNumberOfMessages: 10 });
  expect(runs.map(({ body, messageGroupId }) => `${messageGroupId} ${body}`).sort()).toEqual([
    'a "new"',
    'b {}',
  ]);
  expect([await job.unschedule('a'), await job.unschedule('a')]).toEqual([true, false]);
});

it('follows a limit per group that a deploy adds or removes', async () => {
  const job = await deploy('limited');
  await job.schedule('a:b', { cron });
  await job.schedule('Acme Ltd', { cron });
  const receive = () => trunkline.receiveMessages({ queueName: job, maxNumberOfMessages: 10 });
  const groups = async () => (await receive()).map((run) => run.messageGroupId).sort();

  await deploy('limited', { limits: { maxInFlightPerGroup: 1 } });
  await pass(0, 0);
  const hashed = createHash('sha256').update('Acme Ltd').digest('hex');
  expect(await groups()).toEqual([hashed, 'a:b', 'limited'].sort());
  await pass(1, 1);
  expect(await groups()).toEqual([]);

  await job.schedule('a:b', { cron });
  await deploy('limited', { limits: { maxInFlightPerGroup: null } });
  await trunkline.purgeQueue({ queueName: job });
  await pass(2, 2);
  expect(await groups()).toEqual([undefined, undefined, undefined]);
});

it.for(['tenants', 'tenants.fifo'])('holds back one run of a paused group in %s', async (name) => {
  const job = await deploy(name, {
    cron: undefined,
    limits: { maxInFlightPerGroup: name.endsWith('.fifo') ? null : 1 },
  });
  await job.schedule('daily', { cron, messageGroupId: 'acme', priority: 2 });
  await job.pauseGroup('acme');
  await pass(0, 3);
  expect(await trunkline.receiveMessages({ queueName: job })).toEqual([]);
  await job.resumeGroup('acme');
  expect(
    await trunkline.receiveMessages({ queueName: job, maxNumberOfMessages: 10 }),
  ).toMatchObject([
    { messageGroupId: 'acme', messageAttributes: { 'Trunkline.Priority': { stringValue: '2' } } },
  ]);
});

it('outlives the login that stored it, if it names an owner', async () => {
  const job = await deploy('owned', { cron: undefined });
  const owner = await temporaryRole(pool);
  await pool.query(`select trunkline.grant_queues($1, 'owned', '{send}')`, [owner]);
  await pool.query(`create role ${owner}_login in role ${owner}`);
  const session = await openSessionAs(database, `${owner}_login`);
  await job.schedule('a', { cron, owner }, session);
  await job.schedule('b', { cron }, session);
  const stolen = job.schedule('c', { cron, owner: 'trunkline_messages' }, session);
  await expect(stolen).rejects.toThrow('does not inherit');
  await pool.query(`drop role ${owner}_login`);
  await pass(0, 0);
  expect(await trunkline.listSchedules()).toMatchObject([
    { status: 'active', createdBy: owner, lastRunAt: runAt(0) },
    { status: 'failing' },
  ]);
});

it("gives a job's cron to the schema's owner, whichever login deploys it", async () => {
  const login = await temporaryRole(pool);
  const { rows } = await pool.query<{ owner: string }>('select current_user as owner');
  const { owner } = onlyItem(rows);
  await pool.query(`grant "${owner}" to ${login}`);
  const loginUrl = new URL(url);
  loginUrl.searchParams.set('options', `-crole=${login}`);
  const job = trunkline.defineJob('deployed', { cron, handler() {} });
  await applyQueues(loginUrl.href, { jobs: [job] });
  expect(await trunkline.listSchedules()).toMatchObject([{ createdBy: owner }]);
});

describe('queue_problems', () => {
  async function alerts(queueName: string): Promise<string[]> {
    const { rows } = await pool.query<{ alert: string }>(
      `select problem || ': ' || detail as alert from trunkline.queue_problems
      where severity = 'problem' and problem <> 'maintenance_overdue' and queue_name = $1`,
      [queueName],
    );
    return rows.map(({ alert }) => alert);
  }

  it("reports a job's schedule until its owner may send again", async () => {
    const job = await deploy('revoked', { cron: undefined });
    const owner = await temporaryRole(pool);
    const grant = () =>
      pool.query(`select trunkline.grant_queues($1, 'revoked', '{send}')`, [owner]);
    await grant();
    await job.schedule('a', { cron });
    await trunkline.updateSchedule({ scheduleName: 'job:revoked:a', owner });
    const plain = { scheduleName: 'plain', queueName: 'revoked', cron, messageBody: '{}', owner };
    await trunkline.createSchedule(plain);
    await pool.query('select trunkline.revoke_queues($1)', [owner]);
    await pass(0, 0);
    expect(await alerts('revoked')).toEqual([
      expect.stringMatching(/^behind: The schedule job:revoked:a cannot send. .* may not send/),
    ]);

    await grant();
    await trunkline.pauseSchedule({ scheduleName: plain.scheduleName });
    await pass(1, 1);
    expect(await alerts('revoked')).toEqual([]);
  });

  it('reports a lock only once it has lasted, and shares the row of a late message', async () => {
    const job = await deploy('blocked.fifo', { finishWithin: '1s' });
    const session = await openSession(database);
    await session.query('begin');
    await job.send({}, { messageGroupId: job.name }, session);
    await pool.query('update trunkline.schedules set due_at = now(), attempt_at = now()');
    await sendDue(pool, later(new Date(), 1));
    await session.query('commit');
    await start(job);
    expect(await trunkline.listSchedules()).toMatchObject([{ status: 'failing' }]);
    expect((await alerts(job.name)).join()).not.toContain('cannot send');

    await pool.query(
      `update trunkline.schedules set failing_since = now() - interval '3 minutes';
      update trunkline.messages set sent_at = now() - interval '1 minute', first_received_at = now() - interval '1 minute'`,
    );
    expect(await alerts(job.name)).toEqual([
      expect.stringMatching(/^behind: .*cannot send. Another transaction.*The oldest message/),
    ]);
  });
});

it('stores no schedule that is invalid or rolled back', async () => {
  const job = await deploy('strict', { cron: undefined, schema: z.number() });
  await expect(job.schedule('a', { cron, value: 'text' })).rejects.toThrow('Invalid message');
  await expect(job.schedule('a', { value: 1 } as never)).rejects.toThrow('needs a cron');
  await expect(job.schedule('a', { cron, tz: 'UTC' } as never)).rejects.toThrow('no option tz');
  await expect(job.schedule('a', { cron, timeZone: 'Mars', value: 1 })).rejects.toThrow('Mars');
  const valid = { cron, value: 1 };
  await expect(job.schedule('a', { ...valid, messageGroupId: 'a b' })).rejects.toThrow('GroupId');
  await expect(job.schedule('a', { ...valid, priority: 3 as never })).rejects.toThrow('0, 1 or 2');
  await expect(job.schedule('a'.repeat(250), { cron, value: 1 })).rejects.toThrow('up to 245');
  const undone = trunkline.transaction(async (transaction) => {
    await job.schedule('a', { cron, value: 1 }, transaction);
    throw new Error('undo');
  });
  await expect(undone).rejects.toThrow('undo');
  expect(await trunkline.listSchedules()).toEqual([]);
});
