import { trace } from '@opentelemetry/api';
import { expect, expectTypeOf, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import {
  DeadLetterError,
  type HandlerContext,
  type Jobs,
  RetryLaterError,
  Trunkline,
  Worker,
  type WorkerOptions,
} from '../../../src/client/index.ts';
import { openTelemetry } from '../../../src/client/opentelemetry.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { startTracing, stopTracing } from '../../support/opentelemetry.ts';
import { openSession } from '../../support/sessions.ts';
import { createTestPool } from '../../support/test-pool.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const database = useDatabase();
const proxy = useDatabaseProxy(database);
const { trunkline, deploy, start } = jobHarness(database);

const backoff = () => 0;
const throwing = (error: unknown) => () => Promise.reject(error);
const untilAborted = ({ signal }: HandlerContext) =>
  new Promise((_, reject) => {
    signal.throwIfAborted();
    signal.addEventListener('abort', () => reject(signal.reason));
  });

/** Starts a worker. `history` stops it after so many events, and checks that every span has ended. */
function observe(jobs: Jobs, options: WorkerOptions = {}) {
  let openSpans = 0;
  const handle: typeof openTelemetry.handle = (_name, _message, work) => {
    openSpans += 1;
    return work().finally(() => {
      openSpans -= 1;
    });
  };
  const tracing = { ...openTelemetry, handle };
  const worker = new Worker(jobs, { maintenance: false, tracing, ...options });
  const events: string[] = [];
  const errors: unknown[] = [];
  const durations: number[] = [];
  worker.on('handled', ({ attempt, isOnFailed }, { durationMs }) => {
    events.push(`${isOnFailed ? 'hook ' : ''}handled ${attempt}`);
    durations.push(durationMs);
  });
  worker.on('failed', ({ attempt, isOnFailed }, error, { isFinal, durationMs }) => {
    events.push(`${isOnFailed ? 'hook ' : ''}${isFinal ? 'final' : 'failed'} ${attempt}`);
    errors.push(error);
    durations.push(durationMs);
  });
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  worker.start();
  async function history(count: number): Promise<string[]> {
    await expect.poll(() => events.length).toBeGreaterThanOrEqual(count);
    await worker.stop();
    expect(openSpans).toBe(0);
    expect(durations.filter((each) => !(each >= 0))).toEqual([]);
    // A retry without a delay can end before the worker has the response to the failure.
    return events.toSorted((a, b) => Number(a.at(-1)) - Number(b.at(-1)));
  }
  return { worker, errors, history };
}

it.for(['', '.fifo'])('reports each attempt of a job%s once, and prints none', async (suffix) => {
  const error = new Error('down');
  const job = await deploy({ attempts: 2, backoff, handler: throwing(error) }, suffix);
  const messageId = await job.send('a', { messageGroupId: 'group' });
  const printed = vi.spyOn(process.stderr, 'write');
  const logged = vi.spyOn(console, 'error');
  onTestFinished(() => void vi.restoreAllMocks());
  const { worker, errors, history } = observe([job]);
  const failed = vi.fn();
  const removed = vi.fn();
  worker.on('failed', failed).on('failed', removed).off('failed', removed);
  expect(await history(2)).toEqual(['failed 1', 'final 2']);
  expect(errors).toEqual([error, error]);
  expect(failed).toHaveBeenCalledWith(
    {
      name: job.name,
      isOnFailed: false,
      messageId,
      attempt: 2,
      messageGroupId: 'group',
      value: 'a',
    },
    error,
    { isFinal: true, durationMs: expect.any(Number) },
  );
  expect(removed).not.toHaveBeenCalled();
  expect(String([printed.mock.calls, logged.mock.calls])).not.toContain(messageId);
});

it("leaves the consumer's events as they are", async () => {
  const job = await deploy({ attempts: 1, handler: throwing('down') });
  await job.send('a');
  const { worker, history } = observe([job]);
  const seen: unknown[] = [];
  worker.consumers
    .get(job.name)
    ?.on('failed', (_message, error) => seen.push(error))
    .on('deadLettered', (_message, { cause }) => seen.push({ cause }));
  expect(await history(1)).toEqual(['final 1']);
  expect(seen).toEqual(['down', { cause: 'down' }]);
});

it('reports a timeout, even if the handler then resolves', async () => {
  const job = await deploy({
    attempts: 1,
    handlerTimeoutMs: 1,
    handler: (_message, context) => untilAborted(context).catch(() => {}),
  });
  await job.send('a');
  const { errors, history } = observe([job]);
  expect(await history(1)).toEqual(['final 1']);
  expect(errors).toMatchObject([{ reason: 'handler timed out' }]);
});

it.for([
  { messageBody: '7', events: ['failed 1', 'final 2'] },
  { messageBody: 'no JSON', events: ['final 1'] },
])('reports the invalid body $messageBody', async ({ messageBody, events }) => {
  const job = await deploy({ attempts: 2, backoff, schema: z.string() });
  await trunkline.sendMessage({ queueName: job.name, messageBody });
  expect(await observe([job]).history(events.length)).toEqual(events);
});

it('reports a failed commit, and no success', async () => {
  await database.pool.query('create table once (id integer unique deferrable initially deferred)');
  const job = await deploy({
    backoff,
    transactionalHandler: ({ receiveCount }, transaction) =>
      transaction.query('insert into once values (1), ($1)', [receiveCount]),
  });
  await job.send('a');
  const { errors, history } = observe([job]);
  expect(await history(2)).toEqual(['failed 1', 'handled 2']);
  expect(errors).toMatchObject([{ code: '23505' }]);
});

it.for([
  { error: new Error('down'), attempts: 1 },
  { error: new DeadLetterError('never'), attempts: 5 },
])('is final after $error.name only if the key was not sent again', async ({ error, attempts }) => {
  const job = await deploy({
    attempts,
    concurrency: 1,
    async handler({ value }) {
      if (value === 'old') {
        await job.send('new', { key: 'key' });
      }
      throw error;
    },
  });
  const old = await job.send('old', { key: 'key' });
  const { errors, history } = observe([job]);
  expect(await history(2)).toEqual(['failed 1', 'final 1']);
  expect(errors).toEqual([error, error]);
  expect((await job.status(old)).phase).toBe('canceled');
});

it('takes a postponement for no failure, unless it dead-letters the job', async () => {
  const delays = [0, 0, 3_600];
  const job = await deploy({
    handler: () => Promise.reject(new RetryLaterError(delays.shift() ?? 0)),
  });
  await trunkline.setQueueAttributes({
    queueName: job.name,
    attributes: { MessageRetentionPeriod: 600 },
  });
  await job.send('a');
  const { errors, history } = observe([job]);
  expect(await history(1)).toEqual(['final 1']);
  expect(errors).toMatchObject([{ cause: { delaySeconds: 3_600 } }]);
});

it.for(['handler', 'transactionalHandler'])('reports no failure of a canceled %s', async (kind) => {
  const ended = gate();
  const job = await deploy({
    async [kind]({ messageId }: { messageId: string }) {
      await job.cancel(messageId);
      ended.open();
      throw new Error('gone');
    },
  });
  await job.send('a');
  const { history } = observe([job]);
  await ended.opened;
  expect(await history(0)).toEqual([]);
});

it.for(['handler', 'transactionalHandler'])(
  'reports a %s whose job was taken over',
  async (kind) => {
    const job = await deploy({
      concurrency: 1,
      async [kind]({ receiptHandle }: { receiptHandle: string }) {
        const client = await openSession(database);
        const queueName = job.name;
        await client.query('begin');
        await trunkline.changeMessageVisibility(
          { queueName, receiptHandle, visibilityTimeout: 0 },
          client,
        );
        await trunkline.receiveMessages({ queueName, visibilityTimeout: 600 }, client);
        await client.query('commit');
        if (kind === 'handler') {
          throw new Error('down');
        }
      },
    });
    await job.send('a');
    expect(await observe([job]).history(1)).toEqual(['failed 1']);
  },
);

it('reports no failure of a job that a stop has interrupted', async () => {
  const started = gate();
  const job = await deploy({
    handler(_message, context) {
      started.open();
      return untilAborted(context);
    },
  });
  const id = await job.send('a');
  const { worker, history } = observe([job]);
  await started.opened;
  await worker.stop({ timeoutMs: 0 });
  expect(await history(0)).toEqual([]);
  await expect.poll(async () => (await job.status(id)).phase).toBe('queued');
});

it('reports the attempts of a hook under the name of its job, also after a crash', async () => {
  const job = await deploy({ attempts: 1, onFailed: vi.fn().mockRejectedValueOnce('down') });
  const messageId = await job.send('a', { key: 'key' });
  await start(job, 0);
  const { worker, history } = observe([job]);
  const handled = vi.fn();
  worker.on('handled', handled);
  expect(await history(2)).toEqual(['hook failed 1', 'hook handled 2']);
  expect(handled.mock.calls[0]?.[0]).toEqual({
    name: job.name,
    isOnFailed: true,
    messageId,
    attempt: 2,
    key: 'key',
    value: 'a',
  });
});

/** Deploys a job whose first attempt takes the database away from its worker. */
async function cutOff(rest: (context: HandlerContext) => unknown, visibilityTimeout: number) {
  const { name, send } = await deploy();
  const pool = createTestPool({ connectionString: proxy.url });
  pool.on('error', () => {});
  onTestFinished(async () => {
    proxy.refuse(false);
    await pool.end();
  });
  const job = new Trunkline(pool).defineJob(name, {
    backoff,
    visibilityTimeout,
    handler({ receiveCount }, context) {
      if (receiveCount === 1) {
        proxy.refuse(true);
        return rest(context);
      }
    },
  });
  await send('a');
  const observed = observe([job]);
  const errors: unknown[] = [];
  observed.worker.on('error', (_error, details) => errors.push(details));
  const hasFailed = (during: string) => expect.poll(() => errors).toContainEqual({ name, during });
  return { ...observed, hasFailed };
}

it('reports a failure once after an outage', async () => {
  const { history, hasFailed } = await cutOff(throwing('down'), 600);
  await hasFailed('release');
  proxy.refuse(false);
  expect(await history(2)).toEqual(['failed 1', 'handled 2']);
});

it('reports a failure once if the outage outlasts the worker', async () => {
  const { worker, history, hasFailed } = await cutOff(throwing('down'), 600);
  await hasFailed('release');
  await worker.stop({ timeoutMs: 0 });
  expect(await history(0)).toEqual(['failed 1']);
});

it('reports an attempt that has lost its job', async () => {
  const { errors, history } = await cutOff(untilAborted, 2);
  expect(await history(1)).toEqual(['failed 1']);
  expect(errors).toMatchObject([{ reason: 'message lost' }]);
});

it('runs listeners in the open span of the job', async () => {
  const exporter = startTracing();
  onTestFinished(stopTracing);
  const note = (name: string) => () => void trace.getActiveSpan()?.addEvent(name);
  const job = await deploy({
    backoff,
    handler: ({ receiveCount }) => receiveCount === 1 && Promise.reject(new Error('down')),
  });
  await job.send('a');
  const middleware: WorkerOptions['middleware'] = [(_job, next) => next().finally(note('wrapped'))];
  const { worker, history } = observe([job], { tracing: openTelemetry, middleware });
  worker.on('failed', note('failed')).on('handled', note('handled'));
  await history(2);
  const spans = exporter.getFinishedSpans().filter(({ name }) => name === `process ${job.name}`);
  expect(spans.map(({ events }) => events.map(({ name }) => name)).sort()).toEqual([
    ['wrapped', 'failed', 'exception'],
    ['wrapped', 'handled'],
  ]);
});

it('warns of a listener that throws or rejects, and calls the other listeners', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const job = await deploy({ backoff, handler: vi.fn().mockRejectedValueOnce('down') });
  const id = await job.send('a');
  const { worker, history } = observe([job]);
  const error = new Error('bug');
  const broken = () => {
    throw error;
  };
  const later = vi.fn();
  worker
    .on('failed', broken)
    .on('handled', async () => broken())
    .on('handled', later);
  expect(await history(2)).toEqual(['failed 1', 'handled 2']);
  await expect
    .poll(() =>
      warn.mock.calls
        .map(([text]) => text)
        .filter((text) => `${text}`.includes(job.name))
        .sort(),
    )
    .toEqual(
      ['failed', 'handled'].map((event) => expect.stringMatching(`listener of ${event} .*bug`)),
    );
  expect(later).toHaveBeenCalledOnce();
  expect((await job.status(id)).phase).toBe('done');
});

it('runs behind a proxy, and can be replaced by an object with its members', async () => {
  const job = await deploy();
  const worker = new Proxy(new Worker([job]), {});
  const handled = vi.fn();
  onTestFinished(() => worker.stop());
  worker.on('handled', handled).start();
  await job.send('a');
  await expect.poll(() => handled).toHaveBeenCalledOnce();
  expectTypeOf<Pick<Worker, keyof Worker>>().toExtend<Worker>();
});

it('runs a subclass that has its own on and off', async () => {
  class Own extends Worker {
    override on(): never {
      throw new Error('on');
    }
    override off(): never {
      throw new Error('off');
    }
  }
  const job = await deploy();
  const id = await job.send('a');
  const worker = new Own([job]);
  onTestFinished(() => worker.stop());
  worker.start();
  await expect.poll(async () => (await job.status(id)).phase).toBe('done');
});

it('refuses an event that it never emits', async () => {
  const worker = new Worker([await deploy()]);
  expect(() => worker.on('completed' as never, () => {})).toThrow(
    /has no event completed.* use done/,
  );
});

it.for(['handler', 'transactionalHandler'])(
  'emits done once the job of a %s is finished',
  async (kind) => {
    const [started, finish] = [gate(), gate()];
    async function handle({ value }: { value: unknown }) {
      if (value === 'failing') {
        throw new DeadLetterError('No.');
      } else if (value === 'canceled') {
        started.open();
        await finish.opened;
      }
    }
    const onFailed = vi.fn();
    const job = await deploy({ [kind]: handle, onFailed });
    const [canceledId, , doneId] = await job.sendBatch(['canceled', 'failing', 'done']);
    const { worker } = observe([job]);
    const done: Promise<unknown>[] = [];
    worker.on('done', ({ messageId, value }) => {
      done.push(job.status(messageId).then(({ phase }) => [messageId, value, phase]));
    });
    await started.opened;
    await job.cancel(canceledId as string);
    finish.open();
    await expect.poll(() => onFailed).toHaveBeenCalled();
    await worker.stop({ timeoutMs: 60_000 });
    expect(await Promise.all(done)).toEqual([[doneId, 'done', 'done']]);
  },
);

it.for([true, false])(
  'stores a DeadLetterError and its cause only with recordErrors: %s',
  async (recordErrors) => {
    const cause = new TypeError('No such user.', { cause: 'HTTP 404' });
    const onFailed = vi.fn();
    const handler = throwing(new DeadLetterError('Giving up.', { cause }));
    const job = await deploy({ handler, onFailed });
    const id = await job.send('a');
    await observe([job], { recordErrors }).history(2);
    expect(onFailed.mock.calls.map(([{ error }]) => error)).toEqual([
      recordErrors ? 'Giving up.' : undefined,
    ]);
    const { rows } = await database.pool.query(
      `select last_error, message_attributes #>> '{DeadLetterReason,StringValue}' as reason
    from trunkline.queue_messages where message_id = $1`,
      [id],
    );
    const causes = '\nCaused by: TypeError: No such user.\nCaused by: HTTP 404';
    expect(rows).toEqual([
      recordErrors
        ? { last_error: `Giving up.${causes}`, reason: 'Giving up.' }
        : { last_error: null, reason: null },
    ]);
  },
);

it('tells the handler of a canceled job that it may have been canceled', async () => {
  const told = vi.fn();
  const job = await deploy({
    visibilityTimeout: 1,
    handler: ({ messageId }, context) =>
      job.cancel(messageId).then(() => untilAborted(context).catch(told)),
  });
  await job.send('a');
  observe([job]);
  await expect.poll(() => told).toHaveBeenCalled();
  expect(told.mock.calls[0]?.[0]).toMatchObject({
    reason: 'message lost',
    message: expect.stringContaining('canceled'),
  });
});
