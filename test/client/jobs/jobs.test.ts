import { createHook } from 'node:async_hooks';
import { once } from 'node:events';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { type Job, type Jobs, Trunkline, Worker } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const trunkline = new Trunkline(database.pool);
const handler = () => {};
const phaseOf = async (job: Job, id: string) => (await job.status(id)).phase;

async function startWorker(jobs: Jobs) {
  await applyQueues(database.url, { jobs });
  const worker = new Worker(jobs);
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  worker.start();
  return worker;
}

it('validates its values, and also takes them from SQL', async () => {
  const values: unknown[] = [];
  const job = trunkline.defineJob('typed', {
    schema: z.string().transform(Number),
    handler: ({ value }) => values.push(value),
  });
  await startWorker([job]);
  await expect(job.sendBatch(['0', 0 as never])).rejects.toThrow('Invalid message');
  const id = await job.send('1');
  await expect.poll(() => phaseOf(job, id)).toBe('done');
  expect(await job.cancel(id)).toBe(false);
  await database.pool.query(`select trunkline.send_message('typed', '"2"')`);
  await expect.poll(() => values).toEqual([1, 2]);
});

it('makes few promises for a job that succeeds', async () => {
  const count = 2_000;
  const { opened: allHandled, open } = gate();
  let handled = 0;
  // With a ticket for every message, a slow machine does not make the receives smaller.
  const job = trunkline.defineJob('plain', {
    concurrency: count,
    handler: () => ++handled === count && open(),
  });
  await applyQueues(database.url, { jobs: [job] });
  await database.pool.query(
    `select trunkline.send_message_batch('plain', array_fill('{}'::text, array[${count}]))`,
  );
  let promises = 0;
  const hook = createHook({
    init(_id, type) {
      promises += Number(type === 'PROMISE');
    },
  });
  const worker = new Worker([job], { maintenance: false });
  onTestFinished(() => void hook.disable());
  hook.enable();
  worker.start();
  await allHandled;
  await worker.stop();
  expect(promises / count).toBeLessThan(35);
});

it('fails into failed-jobs after its attempts, and does not count as canceled there', async () => {
  const backoffs: number[] = [];
  const job = trunkline.defineJob('hanging', {
    attempts: 2,
    handlerTimeoutMs: 10,
    backoff: (attempt) => 0 * backoffs.push(attempt),
    handler: (_, { signal }) => once(signal, 'abort').then(() => signal.throwIfAborted()),
  });
  await startWorker({ job });
  const id = await job.send({});
  await expect.poll(() => job.status(id)).toMatchObject({ deadLetterQueueName: 'failed-jobs' });
  expect(backoffs).toEqual([1, 2]);
  await trunkline.setArchiveRetention({ queueName: 'failed-jobs', retentionSeconds: 600 });
  await trunkline.discardMessages({ queueName: 'failed-jobs', messageIds: [id] });
  expect(await job.status(id)).toMatchObject({ state: 'discarded', phase: 'dead_lettered' });
});

it('cancels a reminder, and throws while it is locked', async () => {
  const job = trunkline.defineJob('remind', { handler });
  await applyQueues(database.url, { jobs: [job] });
  // These members also identify the objects of Prisma.
  const id = await job.send(
    { raw: 1, orm: 2 },
    { sendAt: new Date(Date.now() + 400 * 86_400_000) },
  );
  expect(await job.status(id)).toMatchObject({ state: 'delayed', phase: 'queued' });
  const session = await openSession(database);
  await session.query('begin');
  expect(await job.cancel(id, session)).toBe(true);
  await expect(job.cancel(id)).rejects.toThrow('locked');
  await session.query('commit');
  expect(await phaseOf(job, id)).toBe('canceled');
  expect((await trunkline.messageStatus({ queueName: job, messageId: id })).phase).toBe('unknown');
});

it('cancels a job that was locked for a moment', async () => {
  const job = trunkline.defineJob('brief', { handler });
  await trunkline.createQueue({ queueName: job });
  const id = await job.send({});
  const session = await openSession(database);
  await session.query(`begin; select trunkline.receive_message('brief')`);
  const query = (text: string, values: unknown[]) =>
    database.pool.query(text, values).finally(() => session.query('commit'));
  expect(await job.cancel(id, { query })).toBe(true);
});

it('runs the equal values of a FIFO job, and its cron', async () => {
  const values: unknown[] = [];
  const job = trunkline.defineJob('steps.fifo', {
    cron: '0 0 29 2 *',
    handler: ({ value }) => values.push(value),
  });
  await startWorker([job]);
  await job.sendBatch([1, 1, 2], { messageGroupId: 'a' });
  await expect.poll(() => values).toEqual([1, 1, 2]);
  await trunkline.sendScheduleNow({ scheduleName: 'job:steps.fifo' });
  await expect.poll(() => values).toEqual([1, 1, 2, {}]);
  await expect(job.sendBatch([1, 2], { messageDeduplicationId: 'a' })).rejects.toThrow('drop');
});

it('runs 30 jobs on a pool of ten, with one health check and one stop', async () => {
  const pool = new Pool({ connectionString: database.url, max: 10 });
  onTestFinished(() => pool.end());
  const shared = new Trunkline(pool);
  const [started, finish] = [gate(), gate()];
  const slow = shared.defineJob('slow', {
    async handler() {
      started.open();
      await finish.opened;
    },
  });
  const jobs = Array.from({ length: 29 }, (_, index) =>
    shared.defineJob(`many-${index}`, {
      transactionalHandler: (_message, client) => client.query('select'),
    }),
  );
  const worker = await startWorker([slow, ...jobs]);
  const running = worker.run();
  await Promise.all(jobs.map((job) => job.sendBatch([1, 2, 3])));
  const done = `select from trunkline.archived_messages where queue_name like 'many-%' and receive_count = 1`;
  await expect.poll(async () => (await database.pool.query(done)).rowCount).toBe(87);
  await expect.poll(() => worker.isHealthy()).toBe(true);
  await worker.consumers.get('many-7')?.stop();
  expect(worker.isHealthy()).toBe(false);

  const id = await slow.send({});
  await started.opened;
  void worker.stop();
  finish.open();
  await running;
  expect(await phaseOf(slow, id)).toBe('done');
});

const define = (options: object, name = 'a') => trunkline.defineJob(name, { handler, ...options });

it.for<[string, () => unknown]>([
  ["A job's name", () => define({}, 'send email')],
  ["'email.send'. Write defineJob('email-send'", () => define({}, 'email.send')],
  ["attempts must be a number, but is the string '3'", () => define({ attempts: '3' })],
  [
    'archiveRetentionSeconds must be a number of seconds',
    () => applyQueues(database.url, { jobs: [define({ archiveRetentionSeconds: '90d' })] }),
  ],
  [
    'limits.maxInFlight must be a number',
    () => applyQueues(database.url, { jobs: [define({ limits: { maxInFlight: 'many' } })] }),
  ],
  [
    "deadLetterQueueName is the string 'dead', but must name another FIFO queue",
    () => applyQueues(database.url, { jobs: [define({ deadLetterQueueName: 'dead' }, 'a.fifo')] }),
  ],
  ['up to 70 characters', () => define({ onFailed: handler }, 'a'.repeat(71))],
  ['write send(undefined, tx)', () => define({}).send(database.pool)],
  ['no option retryLimit', () => define({ retryLimit: 1 })],
  ['needs either', () => define({ transactionalHandler: handler })],
  ['whole number of attempts', () => define({ attempts: 0 })],
  ['exponentialBackoff', () => define({ backoff: { type: 'fixed' } })],
  ['deadLetterQueueName must be a string', () => define({ deadLetterQueueName: define({}, 'b') })],
  ['no option runAt', () => define({}).send(1, { runAt: 1 } as never)],
  ['Expected a transaction', () => define({}).send(1, new Date() as never)],
  ['Expected a transaction', () => define({}).send(1, null as never)],
  ['not both', () => define({}).send(1, { sendAt: new Date(), delaySeconds: 1 })],
  ['use declareJob', () => trunkline.defineJob('a', {} as never)],
  ['to its withHandler', () => trunkline.declareJob('a', { handler() {} } as never)],
  [
    'no option attempts',
    () => trunkline.declareJob('a').withHandler({ handler() {}, attempts: 1 } as never),
  ],
  [
    'needs hasOnFailed',
    () => trunkline.declareJob('a').withHandler({ handler() {}, onFailed() {} } as never),
  ],
  [
    'needs an onFailed',
    () => trunkline.declareJob('a', { hasOnFailed: true }).withHandler({ handler() {} } as never),
  ],
  ['Two jobs are named a', () => new Worker([define({}), define({})])],
  ['array or object of jobs', () => new Worker(define({}) as never)],
  ['the job a: concurrency', () => new Worker([define({ concurrency: 0 })])],
  ['no option attempts', () => new Worker([define({})], { attempts: 5 } as never)],
])('refuses a mistake with "%s"', async ([message, call]) => {
  await expect(async () => await call()).rejects.toThrow(message);
});
