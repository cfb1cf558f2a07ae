import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { Kysely, PostgresDialect } from 'kysely';
import type { PoolConfig } from 'pg';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline, Worker } from '../../../src/client/index.ts';
import * as waits from '../../../src/core/timers.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { openSession } from '../../support/sessions.ts';
import { createTestPool } from '../../support/test-pool.ts';
import { jobHarness } from '../jobs/job-harness.ts';

/** Each function ends a worker's pause between two samples. */
const pauses = new Set<() => void>();

beforeAll(() => {
  const { pause } = waits;
  const spy = vi.spyOn(waits, 'pause').mockImplementation((durationMs, signal) => {
    if (signal.aborted || !new Error().stack?.includes('/presence.ts')) {
      return pause(durationMs, signal);
    }
    return new Promise((resolve) => {
      const end = (): void => {
        pauses.delete(end);
        signal.removeEventListener('abort', end);
        resolve();
      };
      pauses.add(end);
      signal.addEventListener('abort', end);
    });
  });
  return () => spy.mockRestore();
});

const database = useDatabase();
const proxy = useDatabaseProxy(database);
const { trunkline, deploy, work, start } = jobHarness(database);

const handler = () => {};
const reported = () => expect.poll(() => pauses.size, { interval: 5 }).toBe(1);

async function sample(): Promise<void> {
  await reported();
  for (const end of [...pauses]) {
    end();
  }
  await reported();
}

const rowsOf = async (view: string, label: string) =>
  (await database.pool.query(`select * from trunkline.${view} where label = $1`, [label])).rows;

function openPool(config: PoolConfig = {}) {
  const pool = createTestPool({ connectionString: proxy.url, ...config });
  pool.on('error', () => {});
  onTestFinished(() => (pool.ended ? undefined : pool.end()));
  return pool;
}

/** Counts the calls of the function that go through the proxy. */
function countWrites(): () => number {
  let count = 0;
  proxy.onSent = (text) => {
    count += Number(/"uptimeMs"/.test(text));
  };
  return () => count;
}

it('shows a worker and its longest-running jobs until it has stopped', async () => {
  const label = randomUUID();
  const started: string[] = [];
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const idle = await deploy({ concurrency: 100 });
  const busy = await deploy({
    concurrency: 25,
    handler: ({ messageId }) => started.push(messageId) && finished,
  });
  const worker = work([idle, busy], { label, concurrency: 30 });
  await reported();
  expect(await rowsOf('workers', label)).toMatchObject([
    {
      host: hostname(),
      pid: process.pid,
      state: 'running',
      queue_names: [idle.name, busy.name].sort(),
      running: 0,
    },
  ]);

  await Promise.all(Array.from({ length: 22 }, () => busy.send('a')));
  await expect.poll(() => started.length).toBe(22);
  await sample();
  const [first, second] = await rowsOf('worker_jobs', label);
  expect(first).toMatchObject({ queue_name: idle.name, concurrency: 30, running_since: [] });
  expect(second).toMatchObject({
    concurrency: 25,
    running: 22,
    running_message_ids: started.slice(0, 20),
  });
  const times = [...second.running_since, second.seen_at].map(Number);
  expect(times).toHaveLength(21);
  expect(times).toEqual(times.toSorted());

  const stopped = worker.stop({ timeoutMs: 600_000 });
  await sample();
  expect(await rowsOf('workers', label)).toMatchObject([{ state: 'stopping', running: 22 }]);
  finish();
  await stopped;
  await expect.poll(() => rowsOf('workers', label)).toEqual([]);
  expect(pauses.size).toBe(0);

  worker.start();
  await reported();
  expect(await rowsOf('workers', label)).toMatchObject([{ state: 'running' }]);
});

it.each([
  [1, 3],
  [2, 2],
])('reports the limit that a pool of four sets for each of %i jobs', async (count, concurrency) => {
  const label = randomUUID();
  const trunkline = new Trunkline(openPool({ max: 4 }));
  const jobs = [];
  while (jobs.length < count) {
    jobs.push(trunkline.defineJob((await deploy()).name, { transactionalHandler: handler }));
  }
  work(jobs, { label });
  await reported();
  expect(await rowsOf('worker_jobs', label)).toMatchObject(jobs.map(() => ({ concurrency })));
});

it('writes nothing for a job, and repeats its report at every sixth sample', async () => {
  const label = randomUUID();
  const { name, send, status } = await deploy();
  const writes = countWrites();
  work([new Trunkline(openPool()).defineJob(name, { handler })], { label });
  const id = await send('a');
  await expect.poll(async () => (await status(id)).phase).toBe('done');
  for (let count = 0; count < 5; count++) {
    await sample();
  }
  expect(writes()).toBe(1);
  // The testing entry's reset does this too.
  await database.pool.query('delete from trunkline.worker_reports');
  await sample();
  expect(writes()).toBe(2);
  expect(await rowsOf('workers', label)).toHaveLength(1);
});

it('hides crashed workers, and removes their rows at the next start', async () => {
  const job = await deploy();
  const jobs = [{ queue_name: job.name, concurrency: 1, running: 0 }];
  const report = { host: 'a', pid: 1, label: 'crashed', uptimeMs: 0, isStopping: false, jobs };
  await database.pool.query(
    'select trunkline._record_worker(gen_random_uuid(), $1) from generate_series(1, 3)',
    [report],
  );
  expect(await rowsOf('workers', 'crashed')).toHaveLength(3);
  await database.pool.query(
    `update trunkline.worker_reports set seen_at = seen_at - interval '151 s'`,
  );
  expect(await rowsOf('workers', 'crashed')).toEqual([]);
  expect(await rowsOf('worker_jobs', 'crashed')).toEqual([]);
  work([job]);
  await reported();
  expect(await rowsOf('worker_reports', 'crashed')).toEqual([]);
});

it('counts no delivery that has ended since the report', async () => {
  const label = randomUUID();
  const job = await deploy();
  const report = async (host: string, message_ids: string[], running = message_ids.length) => {
    const durations_ms = message_ids.map(() => 0);
    const jobs = [{ queue_name: job.name, concurrency: 30, running, message_ids, durations_ms }];
    await database.pool.query('select trunkline._record_worker(gen_random_uuid(), $1)', [
      { host, pid: 1, label, uptimeMs: 0, isStopping: false, jobs },
    ]);
  };
  const expectRunning = async (host: string, running: number, ids: string[]) => {
    const own = (rows: { host: string }[]) => rows.filter((row) => row.host === host);
    expect(own(await rowsOf('workers', label))).toMatchObject([{ running }]);
    expect(own(await rowsOf('worker_jobs', label))).toMatchObject([
      { running, running_message_ids: ids, running_since: ids.map(() => expect.any(Date)) },
    ]);
  };
  const [done, doneAttempt] = [await job.send('a'), await start(job)];
  const [failed, failedAttempt] = [await job.send('b'), await start(job)];
  const [lost, lostAttempt] = [await job.send('c'), await start(job)];
  await report('killed', [done, failed, lost], 25);
  await expectRunning('killed', 25, [done, failed, lost]);

  await trunkline.deleteMessage({ queueName: job, receiptHandle: doneAttempt.receiptHandle });
  await failedAttempt();
  await expectRunning('killed', 23, [lost]);
  const { receiptHandle } = lostAttempt;
  await trunkline.changeMessageVisibility({ queueName: job, receiptHandle, visibilityTimeout: 0 });
  await expectRunning('killed', 0, []);

  await start(job);
  await report('successor', [lost]);
  await expectRunning('killed', 0, []);
  await expectRunning('successor', 1, [lost]);
});

it('shows a running job that was retried under its ID', async () => {
  const label = randomUUID();
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const job = await deploy({ attempts: 1, handler: () => finished });
  const id = await job.send('a');
  await (await start(job))();
  await job.retry(id);
  work([job], { label });
  await expect.poll(async () => (await job.status(id)).phase).toBe('running');
  await expect
    .poll(() => sample().then(() => rowsOf('worker_jobs', label)))
    .toMatchObject([{ running_message_ids: [id] }]);
  finish();
});

it('stores any string as a label, and rejects other values', async () => {
  const job = await deploy();
  work([job], { label: `'"\\\0\ud800${'😀'.repeat(100_000)}` });
  await reported();
  expect(await rowsOf('workers', `'"\\\uFFFD\uFFFD${'😀'.repeat(97)}\uFFFD`)).toHaveLength(1);
  expect(() => new Worker([job], { label: 7 as never })).toThrow(/label must be a string/);
});

it('reports through an ORM with one connection, under serializable', async () => {
  const label = randomUUID();
  const { name } = await deploy();
  const pool = openPool({ max: 1, options: '-c default_transaction_isolation=serializable' });
  const orm = new Trunkline(new Kysely({ dialect: new PostgresDialect({ pool }) }));
  const worker = work([orm.defineJob(name, { handler })], { label });
  await reported();
  expect(await rowsOf('workers', label)).toHaveLength(1);
  await worker.stop();
  await expect.poll(() => rowsOf('workers', label)).toEqual([]);
});

it('works and stops while its table is locked, and reports afterwards', async () => {
  const label = randomUUID();
  const job = await deploy();
  const blocker = await openSession(database);
  await blocker.query('begin; lock table trunkline.worker_reports');
  const errors: unknown[] = [];
  const worker = work([job], { label }).on('error', (error) => errors.push(error));
  await reported();
  const id = await job.send('a');
  await expect.poll(async () => (await job.status(id)).phase).toBe('done');
  await worker.stop();
  worker.start();
  await reported();
  await blocker.query('rollback');
  await sample();
  expect(await rowsOf('workers', label)).toHaveLength(1);
  expect(errors).toEqual([]);
});

it('stops during an outage', async () => {
  const { name } = await deploy();
  const pool = openPool();
  const worker = work([new Trunkline(pool).defineJob(name, { handler })]).on('error', () => {});
  await reported();
  proxy.refuse(true);
  onTestFinished(() => proxy.refuse(false));
  await worker.stop({ timeoutMs: 0 });
  await pool.end();
});

it('shows only the jobs that its role may receive, and says how to get a function that it lacks', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const label = randomUUID();
  const role = `worker_${randomUUID().replaceAll('-', '')}`;
  const [granted, other] = [await deploy(), await deploy()];
  await database.pool.query(`
    create role ${role};
    select trunkline.grant_queues('${role}', '${granted.name}', array['receive']);
    revoke execute on function trunkline._record_worker from ${role}`);
  onTestFinished(
    async () => void (await database.pool.query(`drop owned by ${role}; drop role ${role}`)),
  );
  const library = new Trunkline(openPool({ options: `-c role=${role}` }));
  const jobs = [granted, other].map(({ name }) => library.defineJob(name, { handler }));
  work(jobs, { label }).on('error', () => {});
  await reported();
  expect(String(warn.mock.calls)).toMatch(/_record_worker.*trunkline.grant_queues/s);

  await database.pool.query(`grant execute on function trunkline._record_worker to ${role}`);
  for (let count = 0; count < 6; count++) {
    await sample();
  }
  expect(await rowsOf('workers', label)).toMatchObject([
    { role_name: role, queue_names: [granted.name] },
  ]);
});

it('raises no error in a read-only session', async () => {
  const session = await openSession(database);
  await session.query('begin read only');
  const { rows } = await session.query(
    'select trunkline._record_worker(gen_random_uuid(), null) as result',
  );
  expect(rows).toEqual([{ result: false }]);
});
