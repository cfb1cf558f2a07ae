import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { Trunkline, Worker } from '../../../src/client/index.ts';
import { applyQueues, migrate } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';

const { pool, url } = useDatabase();
const trunkline = new Trunkline(pool);
const day = 86_400;
const cron = '0 3 * * *';
const define = (name: string, options = {}) =>
  trunkline.defineJob(name, { handler() {}, ...options });

async function deploy(name: string, options = {}) {
  const notices: string[] = [];
  const log = (notice: string) => notices.push(notice);
  const changes = await applyQueues(url, { jobs: [define(name, options)] }, { log });
  return { changes, notices };
}

async function settingsOf(name: string) {
  const { rows } = await pool.query(
    `select message_retention_seconds / 86400 as days, archive_retention_seconds / 86400 as archive,
      max_receive_count as attempts, max_in_flight as limit, paused_at is not null as paused
    from trunkline.queues where name = $1`,
    [name],
  );
  return rows[0];
}

beforeEach(async () => {
  await pool.query('select trunkline.delete_schedule(name) from trunkline.schedules');
});

it('creates a job with its defaults from several processes, and then changes nothing', async () => {
  const log: string[] = [];
  const options = { jobs: [define('new', { cron })], log: (line: string) => log.push(line) };
  await Promise.all([migrate(url, options), deploy('new', { cron }), deploy('new', { cron })]);
  expect(await settingsOf('new')).toMatchObject({ days: 3_650, archive: 7, attempts: 20 });
  expect(await settingsOf('failed-jobs')).toMatchObject({ days: 3_650, attempts: null });
  expect(await deploy('new', { cron })).toEqual({ changes: [], notices: [] });
  await migrate(url, { ...options, jobs: [define('new', { attempts: 3 })] });
  expect(log.slice(-2)).toEqual([expect.stringContaining('RedrivePolicy'), '- schedule job:new']);
});

it.for([0, 2, 90])("keeps an operator's changes, with an archive of %i days", async (archive) => {
  const queueName = `kept-${archive}`;
  const scheduleName = `job:${queueName}`;
  const options = { cron, limits: { maxInFlight: 5 } };
  await deploy(queueName, options);
  await trunkline.pauseQueue({ queueName });
  await trunkline.pauseSchedule({ scheduleName });
  await trunkline.setQueueLimits({ queueName, maxInFlight: 1 });
  await trunkline.setArchiveRetention({ queueName, retentionSeconds: archive * day });
  await trunkline.setQueueAttributes({
    queueName,
    attributes: { MessageRetentionPeriod: 30 * day },
  });
  const { notices } = await deploy(queueName, { ...options, attempts: 3, cron: '0 4 * * *' });
  expect(notices).toContainEqual(expect.stringMatching(/outside the definition.*setQueueLimits/));
  expect(await settingsOf(queueName)).toEqual({
    days: 30,
    archive: archive || null,
    attempts: 3,
    limit: 1,
    paused: true,
  });
  expect(await trunkline.getSchedule({ scheduleName })).toMatchObject({
    cron: '0 4 * * *',
    status: 'paused',
  });
});

it('shortens only an archive that the definition has set, and never by default', async () => {
  const archiveAfter = async (days?: number) => {
    await deploy('archived', { archiveRetentionSeconds: days && days * day });
    return (await settingsOf('archived')).archive;
  };
  expect(await archiveAfter(0)).toBe(null);
  expect(await archiveAfter(30)).toBe(30);
  expect(await archiveAfter(20)).toBe(20);
  expect(await archiveAfter()).toBe(20);
  await trunkline.setArchiveRetention({ queueName: 'archived', retentionSeconds: 90 * day });
  expect(await archiveAfter(10)).toBe(90);
  expect((await deploy('archived', { archiveRetentionSeconds: 10 * day })).notices).toEqual([
    expect.stringContaining('stays at 7776000'),
  ]);
});

it('adopts existing queues without shortening anything', async () => {
  const failed = { attributes: { MessageRetentionPeriod: 365 * day } };
  await applyQueues(url, { queues: { old: { archiveRetentionSeconds: 30 * day }, failed } });
  await deploy('old', { deadLetterQueueName: 'failed' });
  expect(await settingsOf('old')).toMatchObject({ days: 3_650, archive: 30 });
  expect(await settingsOf('failed')).toMatchObject({ days: 365 });
  await trunkline.createQueue({
    queueName: 'sqs',
    attributes: { MessageRetentionPeriod: 4 * day },
  });
  await deploy('old', { deadLetterQueueName: 'sqs' });
  expect(await settingsOf('sqs')).toMatchObject({ days: 3_650 });
});

describe('The dead-letter queue of a job from 2.0.0', () => {
  const setDays = (queueName: string, days: number) =>
    trunkline.setQueueAttributes({ queueName, attributes: { MessageRetentionPeriod: days * day } });

  /** Returns a function that deploys the job again, and gives its notices and the days that result. */
  async function deployedBefore(name: string, days: number) {
    const options = { deadLetterQueueName: name };
    await deploy(`${name}-job`, options);
    await setDays(name, days);
    await pool.query('update trunkline.queues set declared_limits = $2 where name = $1', [
      name,
      { retentionSeconds: 90 * day, fileRetentionSeconds: 90 * day },
    ]);
    return async () => ({
      ...(await deploy(`${name}-job`, options)),
      days: (await settingsOf(name)).days,
    });
  }

  it('is raised from 90 days once, also across a rollback', async () => {
    const deployAgain = await deployedBefore('raised', 90);
    expect(await deployAgain()).toEqual({
      changes: ['~ raised\n    MessageRetentionPeriod: 7776000 → 315360000'],
      notices: [expect.stringMatching(/^raised: .* from 90 days to ten years/)],
      days: 3_650,
    });
    await setDays('raised', 90);
    expect(await deployAgain()).toEqual({ changes: [], notices: [], days: 90 });
    // While its own record is there, a deploy of 2.0.0 changes nothing.
    const { rows } = await pool.query(
      `select declared_limits from trunkline.queues where name = 'raised'`,
    );
    expect(rows[0].declared_limits).toMatchObject({ retentionSeconds: 90 * day });
  });

  it.for([30, 365])('keeps %i days that an operator has chosen', async (days) => {
    const deployAgain = await deployedBefore(`chosen-${days}`, days);
    expect(await deployAgain()).toEqual({ changes: [], notices: [], days });
  });

  it('keeps 90 days that are declared beside the jobs', async () => {
    await deployedBefore('declared', 90);
    const queues = { declared: { attributes: { MessageRetentionPeriod: 90 * day } } };
    const jobs = [define('declared-job', { deadLetterQueueName: 'declared' })];
    expect(await applyQueues(url, { queues, jobs })).toEqual([]);
  });
});

it("deletes a job's schedule only in a successful deploy of that job", async () => {
  await deploy('nightly', { cron });
  const jobs = [define('nightly')];
  expect(await applyQueues(url, { jobs }, { dryRun: true })).toEqual(['- schedule job:nightly']);
  await expect(deploy('nightly', { limits: { maxInFlight: 0 } })).rejects.toThrow('nightly');
  expect((await deploy('other')).notices).toEqual([expect.stringContaining('job:nightly belongs')]);
  await deploy('nightly');
  expect(await trunkline.getSchedule({ scheduleName: 'job:nightly' })).toBeUndefined();
});

it('refuses a cron that the schema rejects, and a job that is also a queue', async () => {
  await expect(deploy('a', { cron, schema: z.string() })).rejects.toThrow('cron sends {}');
  await expect(applyQueues(url, { jobs: [define('a')], queues: { a: {} } })).rejects.toThrow(
    'both',
  );
});

it('stays within a lowered retention limit for as long as it applies', async () => {
  const setLimit = 'update trunkline.settings set retention_limit_seconds = $1';
  await pool.query(setLimit, [7 * day]);
  await deploy('limited');
  expect(await settingsOf('limited')).toMatchObject({ days: 7 });
  await pool.query(setLimit, [14 * day]);
  await deploy('limited');
  expect(await settingsOf('limited')).toMatchObject({ days: 3_650 });
});

it('sets the deadline of a job, and keeps it when the option is omitted or invalid', async () => {
  await deploy('timed', { finishWithin: '15m' });
  await deploy('timed', { finishWithin: '2h' });
  expect(await deploy('timed')).toEqual({ changes: [], notices: [] });
  await expect(deploy('timed', { finishWithin: '90' })).rejects.toThrow(
    /timed: .*a duration such as/,
  );
  expect(await trunkline.listQueueTags({ queueName: 'timed' })).toEqual({
    'trunkline:finish-within': '2h',
  });
});

it('names the other jobs that have messages waiting, in one line', async () => {
  const jobs = ['gone-a', 'gone-b', 'gone-empty', 'renamed'].map((name) => define(name));
  await applyQueues(url, { jobs, queues: { plain: {} } });
  for (const queueName of ['gone-a', 'gone-b', 'renamed', 'plain', 'failed-jobs']) {
    await trunkline.sendMessage({ queueName, messageBody: '{}', delaySeconds: day });
  }
  expect((await deploy('renamed', { deadLetterQueueName: 'other' })).notices).toEqual([
    expect.stringContaining('Other jobs have messages waiting: gone-a, gone-b. '),
  ]);
  for (const queueName of ['gone-a', 'gone-b', 'renamed']) {
    await trunkline.purgeQueue({ queueName });
  }
});

it('does not take the jobs of a live worker for removed ones', async () => {
  const other = define('billing', { cron, onFailed() {} });
  await applyQueues(url, { jobs: [other] });
  const queueNames = ['billing', 'billing-on-failed'];
  for (const queueName of queueNames) {
    await trunkline.sendMessage({ queueName, messageBody: '{}', delaySeconds: day });
  }
  const worker = new Worker([other]);
  onTestFinished(async () => {
    await worker.stop();
    await Promise.all(queueNames.map((queueName) => trunkline.purgeQueue({ queueName })));
  });
  worker.start();
  await expect.poll(() => pool.query('table trunkline.workers')).toMatchObject({ rowCount: 1 });
  const notices: string[] = [];
  const log = (notice: string) => notices.push(notice);
  const jobs = [define('shipping')];
  await applyQueues(url, { jobs }, { log, dryRun: true });
  await migrate(url, { jobs, log });
  expect(notices.filter((notice) => notice.includes('billing'))).toEqual([]);
  await pool.query(`update trunkline.worker_reports set seen_at = now() - interval '1 hour'`);
  expect((await deploy('shipping')).notices).toEqual([
    expect.stringContaining('messages waiting: billing, billing-on-failed. '),
    expect.stringContaining('The schedule job:billing belongs to none'),
  ]);
});

it("says nothing about a job's other schedules, and mentions no file", async () => {
  await applyQueues(url, { jobs: [define('extra')], queues: { unlisted: {} } });
  for (const queueName of ['extra', 'unlisted']) {
    await trunkline.createSchedule({ scheduleName: queueName, queueName, cron, messageBody: '{}' });
  }
  expect((await deploy('extra', { cron })).notices).toEqual([]);
  const notices: string[] = [];
  await applyQueues(url, { queues: { unlisted: {} } }, { log: (line) => notices.push(line) });
  expect(notices).toEqual([expect.stringMatching(/is not declared.*deleteSchedule/)]);
});

describe("a job's visibilityTimeout", () => {
  const timeoutOf = async (queueName: string) =>
    Number((await trunkline.getQueueAttributes({ queueName })).VisibilityTimeout);
  const setTimeoutOf = (queueName: string, VisibilityTimeout: number) =>
    trunkline.setQueueAttributes({ queueName, attributes: { VisibilityTimeout } });

  it('raises that of its queue, reports it, and never lowers it', async () => {
    await deploy('raised');
    const log: string[] = [];
    const jobs = [define('raised', { visibilityTimeout: 600 })];
    await migrate(url, { jobs, log: (line) => log.push(line) });
    expect(log).toContain('~ raised\n    VisibilityTimeout: 30 → 600');
    for (const visibilityTimeout of [600, 60, undefined]) {
      expect((await deploy('raised', { visibilityTimeout })).changes).toEqual([]);
    }
    expect(await timeoutOf('raised')).toBe(600);
  });

  it("keeps an operator's lower value through deploys and rollbacks, until a new one is declared", async () => {
    for (const visibilityTimeout of [20, 300, 600]) {
      await deploy('lowered', { visibilityTimeout });
    }
    await setTimeoutOf('lowered', 5);
    for (const visibilityTimeout of [600, 300, 20, undefined, 600]) {
      await deploy('lowered', { visibilityTimeout });
    }
    expect(await timeoutOf('lowered')).toBe(5);
    await deploy('lowered', { visibilityTimeout: 400 });
    expect(await timeoutOf('lowered')).toBe(400);
  });

  it('still raises it after a dry run', async () => {
    await deploy('tried');
    const jobs = [define('tried', { visibilityTimeout: 90 })];
    expect(await applyQueues(url, { jobs }, { dryRun: true })).toHaveLength(1);
    expect(await timeoutOf('tried')).toBe(30);
    await applyQueues(url, { jobs });
    expect(await timeoutOf('tried')).toBe(90);
  });

  it.for([
    ['short', 5, 30],
    ['fraction', 60.5, 61],
    ['endless', Infinity, 43_200],
    ['invalid', Number.NaN, 30],
  ] as const)(
    'gives the new queue %s a valid value',
    async ([name, visibilityTimeout, expected]) => {
      await deploy(name, { visibilityTimeout });
      expect(await timeoutOf(name)).toBe(expected);
    },
  );

  it("ignores a worker's override, and leaves the hook's queue alone", async () => {
    const job = trunkline
      .declareJob('overridden', { visibilityTimeout: 120, hasOnFailed: true })
      .withHandler({ handler() {}, onFailed() {}, visibilityTimeout: 900 });
    await applyQueues(url, { jobs: [job] });
    expect(await timeoutOf('overridden')).toBe(120);
    expect(await timeoutOf('overridden-on-failed')).toBe(30);
  });
});

it('reports an added or removed onFailed once, also in a dry run', async () => {
  await deploy('hooked');
  for (const [options, before, after] of [
    [{ onFailed() {} }, 'not set', 'set'],
    [{}, 'set', 'not set'],
  ] as const) {
    const jobs = [define('hooked', options)];
    const reported = expect.stringContaining(`~ hooked\n    onFailed: ${before} → ${after}`);
    expect(await applyQueues(url, { jobs }, { dryRun: true })).toContainEqual(reported);
    const log: string[] = [];
    await migrate(url, { jobs, log: (line) => log.push(line) });
    expect(log).toContainEqual(reported);
    expect(await applyQueues(url, { jobs })).toEqual([]);
  }
});

describe('another job that has no Worker', () => {
  const warningsOf = async (name: string) =>
    (await deploy('unrelated')).notices.filter((notice) => notice.includes(name));

  /** Receives a message for ten minutes, as if that had happened some seconds ago. */
  async function receive(queueName: string, secondsAgo: number): Promise<void> {
    await pool.query(
      `select from trunkline.queues as queue,
        trunkline._receive_messages(queue, 1, 600, 1000, now() - make_interval(secs => $2))
      where name = $1`,
      [queueName, secondsAgo],
    );
  }

  async function deployWithBacklog(name: string): Promise<void> {
    await deploy(name, { cron, visibilityTimeout: 600 });
    await trunkline.sendMessage({ queueName: name, messageBody: '{}' });
    await pool.query(
      `update trunkline.messages set visible_at = now() - interval '1 day'
      where queue_id = (select id from trunkline.queues where name = $1)`,
      [name],
    );
    onTestFinished(() => trunkline.purgeQueue({ queueName: name }));
  }

  it.for([
    [0, 0],
    [500, 0],
    [3_600, 2],
  ] as const)('was received %i seconds ago, which causes %i warnings', async ([seconds, count]) => {
    const name = `polled-${seconds}`;
    await deployWithBacklog(name);
    expect(await warningsOf(name)).toHaveLength(2);
    await receive(name, seconds);
    expect(await warningsOf(name)).toHaveLength(count);
  });

  it('keeps its schedule out of the warnings until a run goes unreceived', async () => {
    await deployWithBacklog('nightly');
    await receive('nightly', 3_600);
    const setLastRun = 'update trunkline.schedules set last_sent_at = now() - $1::interval';
    await pool.query(setLastRun, ['61 minutes']);
    expect(await warningsOf('job:nightly')).toEqual([]);
    await pool.query(setLastRun, ['59 minutes']);
    expect(await warningsOf('job:nightly')).toHaveLength(1);
  });
});
