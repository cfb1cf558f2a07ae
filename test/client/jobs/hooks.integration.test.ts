import type { PoolClient } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { z } from 'zod';
import type { FailedJob, Job } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work, start, failNext } = jobHarness(database);

beforeAll(() => pool.query('create table marks (id uuid, value text, error text)'));

const onFailed = ({ messageId, value, error }: FailedJob, transaction: PoolClient) =>
  transaction.query('insert into marks values ($1, $2, $3)', [messageId, value, error]);

const marksOf = async (id: string) =>
  (await pool.query('select value, error from marks where id = $1', [id])).rows;

const hookOf = ({ name }: Pick<Job, 'name'>) => `${name.replace('.', '-')}-on-failed`;

async function noticesOf(job: Pick<Job, 'name'>): Promise<string[]> {
  const { rows } = await pool.query(
    'select message_id from trunkline.queue_messages where queue_name = $1',
    [hookOf(job)],
  );
  return rows.map((row) => row.message_id);
}

async function runHooks(job: Job) {
  const worker = work([job]);
  await expect.poll(() => noticesOf(job)).toEqual([]);
  await worker.stop();
}

it.for(['', '.fifo'])(
  'runs once after the last attempt of a job%s, which stays',
  async (suffix) => {
    const job = await deploy({ attempts: 2, onFailed }, suffix);
    const id = await job.send('a', { messageGroupId: 'group' });
    await failNext(job, 'first', 0);
    expect(await noticesOf(job)).toEqual([]);
    await failNext(job, 'last');
    await runHooks(job);
    expect(await marksOf(id)).toEqual([{ value: 'a', error: 'last' }]);
    expect((await job.status(id)).state).toBe('dead_lettered');
  },
);

it('runs after a crash, without the error of an earlier attempt or life', async () => {
  const job = await deploy({ attempts: 1, onFailed });
  const id = await job.send('a');
  await failNext(job, 'before the retry');
  await job.retry(id);
  await start(job, 0);
  expect(await trunkline.receiveMessages({ queueName: job })).toEqual([]);
  expect((await job.status(id)).lastError).toMatch(/visibility timeout.*may have been done/);
  await runHooks(job);
  expect(await marksOf(id)).toEqual([{ value: 'a', error: null }]);
});

it('runs for a value on which the schema throws, and after a discard', async () => {
  const job = await deploy({
    attempts: 1,
    schema: z.any().transform((url) => new URL(url)),
    onFailed,
  });
  const { messageId } = await trunkline.sendMessage({ queueName: job.name, messageBody: '7' });
  await failNext(job, 'invalid');
  await job.discard(messageId);
  await runHooks(job);
  expect(await marksOf(messageId)).toEqual([{ value: null, error: 'invalid' }]);
});

it('does not run on a cancel or an expiry', async () => {
  const job = await deploy({ attempts: 1, onFailed });
  const id = await job.send('canceled');
  await start(job);
  await job.cancel(id);
  const expired = await job.send('expired');
  await pool.query(
    `update trunkline.messages set sent_at = sent_at - interval '11 years' where message_id = $1`,
    [expired],
  );
  await expect
    .poll(() => trunkline.runMaintenance().then(() => job.status(expired)))
    .toMatchObject({ state: 'expired', archivedAt: expect.any(Date) });
  expect(await noticesOf(job)).toEqual([]);
});

it.for<[string, (job: Job, id: string) => Promise<unknown>]>([
  ['retry', (job, id) => job.retry(id)],
  [
    'redrive',
    (job, id) => trunkline.redriveMessages({ queueName: `${job.name}-dead`, messageIds: [id] }),
  ],
  [
    'move task',
    async (job, id) => {
      await pool.query('select trunkline.start_message_move_task($1)', [`${job.name}-dead`]);
      await pool.query('select trunkline._run_message_move_task(10)');
      expect((await job.status(id)).phase).toBe('unknown');
    },
  ],
])('does not run after a %s', async ([name, retry]) => {
  const jobName = name.replace(' ', '-');
  const deadLetterQueueName = `${jobName}-dead`;
  const job = trunkline.defineJob(jobName, {
    attempts: 1,
    deadLetterQueueName,
    handler() {},
    onFailed,
  });
  await applyQueues(database.url, { jobs: [job] });
  const id = await job.send('a');
  await failNext(job);
  expect(await noticesOf(job)).toHaveLength(1);
  await retry(job, id);
  expect(await noticesOf(job)).toEqual([]);
  expect(await trunkline.getQueueAttributes({ queueName: hookOf(job) })).toMatchObject({
    ApproximateNumberOfMessages: '0',
  });
});

it('lets a move task pass a job whose notice is locked', async () => {
  const job = await deploy({ attempts: 1, deadLetterQueueName: 'passed', onFailed });
  const [locked, free] = [await job.send('a'), await job.send('b')];
  await failNext(job);
  await failNext(job);
  const session = await openSession(database);
  await session.query('begin');
  await trunkline.receiveMessages({ queueName: hookOf(job) }, session);
  await pool.query(`select trunkline.start_message_move_task('passed')`);
  await pool.query('select trunkline._run_message_move_task(10)');
  expect((await job.status(locked)).phase).toBe('dead_lettered');
  expect((await job.status(free)).phase).toBe('unknown');
});

it("rolls back if the job is retried meanwhile, even by a transaction that needs the hook's row", async () => {
  const [started, finish] = [gate(), gate()];
  const lockRow = 'select pg_advisory_xact_lock(91)';
  const job = await deploy({
    attempts: 1,
    async onFailed(failed, transaction) {
      await onFailed(failed, transaction);
      await transaction.query(lockRow);
      started.open();
      await finish.opened;
    },
  });
  const id = await job.send('a');
  await failNext(job);
  const worker = work([job]);
  await started.opened;
  const session = await openSession(database);
  await session.query('begin');
  expect(await job.retry(id, session)).toBe(true);
  finish.open();
  await session.query(`${lockRow}; commit`);
  await expect.poll(() => job.status(id)).toMatchObject({ phase: 'done' });
  await worker.stop();
  expect(await marksOf(id)).toEqual([]);
});

it('commits when it retries its own job', async () => {
  const job = await deploy({
    attempts: 1,
    async onFailed(failed, transaction) {
      await onFailed(failed, transaction);
      await job.retry(failed.messageId, transaction);
    },
  });
  const id = await job.send('a');
  await failNext(job);
  work([job]);
  await expect.poll(() => job.status(id)).toMatchObject({ phase: 'done' });
  expect(await marksOf(id)).toHaveLength(1);
});

it('is retried without its writes when it throws, and is then reported', async () => {
  const job = await deploy({
    attempts: 1,
    async onFailed(failed, transaction) {
      await onFailed(failed, transaction);
      throw new Error('broken hook');
    },
  });
  const id = await job.send('a');
  await failNext(job);
  const request = { queueName: hookOf(job), messageIds: await noticesOf(job) };
  work([job]);
  await expect
    .poll(() => trunkline.expediteMessages(request).then(() => noticesOf(job)), { timeout: 60_000 })
    .toEqual([]);
  expect(await marksOf(id)).toEqual([]);
  const messageId = String(request.messageIds[0]);
  expect(await trunkline.messageStatus({ queueName: hookOf(job), messageId })).toMatchObject({
    deadLetterQueueName: 'failed-jobs',
    lastError: 'broken hook',
    receiveCount: 20,
  });
  expect(await trunkline.listProblems({ queueNamePrefix: hookOf(job) })).toContainEqual(
    expect.objectContaining({ problem: 'dead_letters' }),
  );
});

it('fails into a dead-letter queue that keeps its job for ten years', async () => {
  const job = await deploy({ attempts: 1, onFailed });
  const attributes = { MessageRetentionPeriod: 315_360_000 };
  await trunkline.setQueueAttributes({ queueName: 'failed-jobs', attributes });
  const id = await job.send('a');
  await failNext(job);
  const queueName = hookOf(job);
  const messageId = String(await noticesOf(job));
  const { receiptHandle } = await start({ name: queueName });
  await trunkline.deadLetterMessage({ queueName, receiptHandle, reason: 'broken hook' });
  expect((await trunkline.messageStatus({ queueName, messageId })).state).toBe('dead_lettered');
  expect((await job.status(id)).state).toBe('dead_lettered');
});

it('waits for a worker that has the hook, until a deploy removes it', async () => {
  const job = await deploy({ attempts: 1, onFailed });
  const without = trunkline.defineJob(job.name, {
    attempts: 1,
    handler: () => Promise.reject(new Error('old worker')),
  });
  work([without]);
  const id = await job.send('a');
  await expect.poll(() => noticesOf(job)).toHaveLength(1);

  const notices: string[] = [];
  await applyQueues(database.url, { jobs: [without] }, { log: (line) => notices.push(line) });
  expect(notices).toEqual([expect.stringContaining(hookOf(job))]);
  const later = await job.send('b');
  await expect.poll(() => job.status(later)).toMatchObject({ phase: 'dead_lettered' });
  await runHooks(job);
  expect([await marksOf(id), await marksOf(later)]).toEqual([
    [{ value: 'a', error: 'old worker' }],
    [],
  ]);
});

it.for(['', '.fifo'])(
  'cancels the notice of a job%s that is retried after a rollback',
  async (suffix) => {
    const job = await deploy({ attempts: 1, onFailed }, suffix);
    const id = await job.send('a', { messageGroupId: 'group' });
    await failNext(job);
    const rolledBack = trunkline.defineJob(job.name, { attempts: 1, handler() {} });
    await applyQueues(database.url, { jobs: [rolledBack] });
    expect(await noticesOf(job)).toHaveLength(1);
    await rolledBack.retry(id);
    expect(await noticesOf(job)).toEqual([]);
  },
);

it('runs only the hook with onFailedOnly, and is no worker of the job itself', async () => {
  const job = trunkline.declareJob('remote', { attempts: 1, hasOnFailed: true });
  await applyQueues(database.url, { jobs: [job] });
  const failed = await job.send('a');
  await failNext(job, 'Down');
  const waiting = await job.send('b');
  const worker = work([job.withHandler({ onFailed, onFailedOnly: true })]);
  await expect.poll(() => marksOf(failed)).toEqual([{ value: 'a', error: 'Down' }]);
  expect([...worker.consumers.keys()]).toEqual(['remote-on-failed']);
  expect(await job.status(waiting)).toMatchObject({ phase: 'queued' });
  await expect
    .poll(() =>
      pool.query(`select queue_name from trunkline.worker_jobs where queue_name ^@ 'remote'`),
    )
    .toMatchObject({ rows: [{ queue_name: 'remote-on-failed' }] });
});

it('lets a worker with a concurrency wait for a job of which it runs only the hook', async () => {
  const job = trunkline.declareJob('awaited', { hasOnFailed: true });
  await applyQueues(database.url, { jobs: [job] });
  const awaited = await job.send('a');
  const { receiptHandle } = await start(job);
  await trunkline.deleteMessage({ queueName: job, receiptHandle });
  const waiter = await deploy({ handler: () => job.wait(awaited) });
  work([waiter, job.withHandler({ onFailed, onFailedOnly: true })], { concurrency: 2 });
  await expect(waiter.wait(await waiter.send('b'))).resolves.toBeUndefined();
});

it.for([
  [true, { onFailed }, /needs either \{ handler \}.*add onFailedOnly: true/],
  [true, { onFailed, onFailedOnly: false }, /add onFailedOnly: true/],
  [true, { onFailed, onFailedOnly: 'yes' }, /onFailedOnly must be true or false/],
  [true, { onFailed, onFailedOnly: true, handler() {} }, /cannot have a handler/],
  [true, { onFailedOnly: true }, /needs a function as its onFailed, not undefined/],
  [false, { onFailed, onFailedOnly: true }, /needs hasOnFailed: true/],
] as const)('with hasOnFailed %s, refuses the binding %o', ([hasOnFailed, binding, error]) => {
  const job = trunkline.declareJob('refused', { hasOnFailed });
  expect(() => job.withHandler(binding as never)).toThrow(error);
});
