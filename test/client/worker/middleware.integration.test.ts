import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeAll, expect, it, vi } from 'vitest';
import {
  DeadLetterError,
  type Job,
  type JobMiddleware,
  type JobRun,
  RetryLaterError,
  Worker,
} from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work } = jobHarness(database);

beforeAll(() => pool.query('create table marks (id uuid)'));

const marksOf = async (id: string) =>
  (await pool.query('select from marks where id = $1', [id])).rowCount;

async function runOne(job: Job<unknown>, middleware: JobMiddleware[], expected: object) {
  const id = await job.send('a');
  const worker = work([job], { middleware });
  await expect.poll(() => job.status(id)).toMatchObject(expected);
  await worker.stop();
  return id;
}

const careless: Record<string, JobMiddleware> = {
  swallows: (_job, next) => next().catch(() => {}),
  'forgets to await': (_job, next) => void next(),
  'tries again': (_job, next) => next().catch(next),
};

it('wraps handlers and hooks, the first outermost, and passes on its context', async () => {
  const storage = new AsyncLocalStorage<JobRun>();
  const seen: unknown[] = [];
  const job = await deploy({
    attempts: 1,
    handler() {
      seen.push(storage.getStore());
      throw new Error('down');
    },
    onFailed: () => seen.push(storage.getStore()),
  });
  const messageId = await job.send('a', { key: 'key', messageGroupId: 'group' });
  const middleware: JobMiddleware[] = [
    (run, next) => storage.run(run, next),
    (run, next) => (storage.getStore() === run ? next() : undefined),
  ];
  work([job], { middleware });
  const run = { name: job.name, messageId, attempt: 1, key: 'key', messageGroupId: 'group' };
  await expect
    .poll(() => seen)
    .toEqual([false, true].map((isOnFailed) => ({ ...run, isOnFailed, value: 'a' })));
});

it.for(Object.entries(careless))('keeps the outcome if it %s', async ([, middleware]) => {
  const errors = [new RetryLaterError(0), new Error('down'), new DeadLetterError('never')];
  const attempts: number[] = [];
  const job = await deploy({
    backoff: () => 0,
    async transactionalHandler({ messageId, receiveCount }, transaction) {
      attempts.push(receiveCount);
      await transaction.query('insert into marks values ($1)', [messageId]);
      throw errors.shift();
    },
  });
  const id = await runOne(job, [middleware], { phase: 'dead_lettered' });
  expect(attempts).toEqual([1, 1, 2]);
  expect(await marksOf(id)).toBe(0);
});

it.for<[string, JobMiddleware, number]>([
  [
    'without calling next',
    (_job, next) =>
      void nextTurn()
        .then(next)
        .catch(() => {}),
    0,
  ],
  ['call next once', (_job, next) => next().then(next), 1],
  ['afterwards', (_job, next) => next().then(() => Promise.reject(new Error('afterwards'))), 1],
])('rolls back and fails with "%s"', async ([text, middleware, calls]) => {
  const transactionalHandler = vi.fn(({ messageId }, transaction) =>
    transaction.query('insert into marks values ($1)', [messageId]),
  );
  const job = await deploy({ attempts: 1, transactionalHandler });
  const expected = { phase: 'dead_lettered', lastError: expect.stringContaining(text) };
  expect(await marksOf(await runOne(job, [middleware], expected))).toBe(0);
  expect(transactionalHandler).toHaveBeenCalledTimes(calls);
});

it('counts towards the timeout, after which the handler does not start', async () => {
  const handler = vi.fn();
  const job = await deploy({ attempts: 1, handlerTimeoutMs: 100, handler });
  const held = gate();
  const middleware: JobMiddleware = (_job, next) => held.opened.then(next);
  await runOne(job, [middleware], { lastError: expect.stringContaining('timed out') });
  held.open();
  await nextTurn();
  expect(handler).not.toHaveBeenCalled();
});

it('refuses anything but functions, and a job without a handler', async () => {
  const jobs = [await deploy()];
  expect(() => new Worker(jobs, { middleware: [{}] as never })).toThrow('must be a function');
  const declared = trunkline.declareJob('declared', { hasOnFailed: true });
  expect(() => new Worker([declared as never])).toThrow(
    'declared has no handler. To run it, pass job.withHandler',
  );
});
