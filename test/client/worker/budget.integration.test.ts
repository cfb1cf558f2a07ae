import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { type Job, Trunkline, Worker } from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { never, numbered } from '../consumer/consumed-queues.ts';
import { deployJobs } from '../jobs/deploy-jobs.ts';

const database = useDatabase();
let lastJob = 0;

interface Statement {
  text: string;
  values: unknown[];
}

/** A worker's process, with a pool of its own. It counts the handlers that run, and sees each receive. */
function open(max = 10) {
  const pool = new Pool({ connectionString: database.url, max });
  onTestFinished(() => pool.end());
  const trunkline = new Trunkline(pool);
  const seen = {
    running: 0,
    most: 0,
    failsFor: '',
    receives: [] as { queue: string; mode: string }[],
  };
  pool.on('connect', (client) => {
    const query = client.query.bind(client) as (...all: unknown[]) => unknown;
    Object.assign(client, {
      query(statement: Statement, ...rest: unknown[]) {
        if (statement.text?.includes('_receive_messages_for_consumer')) {
          const [queue, , , , , mode] = statement.values as string[];
          seen.receives.push({ queue: `${queue}`, mode: `${mode}` });
          if (queue === seen.failsFor) {
            return Promise.reject(new Error('The receive failed.'));
          }
        }
        return query(statement, ...rest);
      },
    });
  });

  const counted =
    (work: (message: { value: unknown; receiveCount: number }) => unknown) =>
    async (message: { value: unknown; receiveCount: number }) => {
      seen.running += 1;
      seen.most = Math.max(seen.most, seen.running);
      try {
        await work(message);
      } finally {
        seen.running -= 1;
      }
    };

  function define(work: Parameters<typeof counted>[0], options: object = {}, kind = 'handler') {
    lastJob += 1;
    const name = `job-${lastJob}${kind === 'fifo' ? '.fifo' : ''}`;
    const handler = { [kind === 'fifo' ? 'handler' : kind]: counted(work) };
    return trunkline.defineJob(name, { ...handler, ...options } as never) as Job;
  }

  /** A kind whose jobs run until the test ends them. */
  function defineSlow(options?: object, kind?: string) {
    const ends: (() => void)[] = [];
    const job = define(() => new Promise<void>((resolve) => ends.push(resolve)), options, kind);
    return { job, ends };
  }

  async function start(jobs: Job[], concurrency: number | undefined) {
    await deploy(jobs);
    const worker = new Worker(jobs, { concurrency, maintenance: false });
    worker.on('failed', () => {}).on('error', () => {});
    onTestFinished(() => worker.stop({ timeoutMs: 0 }));
    worker.start();
    await expect.poll(() => worker.isHealthy()).toBe(true);
    return worker;
  }
  return { pool, seen, counted, define, defineSlow, start };
}

const deploy = (jobs: Job[]) => deployJobs(database.pool, jobs);

/** Sends through the test's own pool, in one statement. */
async function send({ name }: Job, count: number): Promise<void> {
  await new Trunkline(database.pool).sendMessageBatch({
    queueName: name,
    entries: numbered(count).map((messageBody) => ({
      messageBody,
      ...(name.endsWith('.fifo') && {
        messageGroupId: String(Number(messageBody) % 3),
        messageDeduplicationId: messageBody,
      }),
    })),
  });
}

/** Ends the slow jobs as they come, so that a stop does not have to abandon them. */
function endAll(...kinds: { ends: (() => void)[] }[]): void {
  for (const { ends } of kinds) {
    for (const end of ends.splice(0)) {
      end();
    }
    ends.push = (end) => Number(end?.());
  }
}

it.each([1, 3])(
  'runs every kind of job within a budget of %i, and loses no permit',
  async (size) => {
    const { seen, counted, define, defineSlow, start } = open(4);
    let done = 0;
    const work = async () => {
      await sleep(2);
      done += 1;
    };
    const fail = () => Promise.reject(new Error('failed'));
    const jobs = [
      define(work),
      define(work, {}, 'transactionalHandler'),
      define(work, {}, 'fifo'),
      define(work, { limits: { maxInFlight: 2 } }),
      define(({ receiveCount }) => (receiveCount === 1 ? fail() : work()), {
        attempts: 2,
        backoff: () => 0,
      }),
      define(fail, { attempts: 1, onFailed: counted(work) }),
    ];
    const last = defineSlow();
    const worker = await start([...jobs, last.job], size);
    await Promise.all(jobs.map((job) => send(job, 6)));
    await expect.poll(() => done).toBeGreaterThan(5);
    await worker.stop();
    worker.start();
    await expect.poll(() => done).toBe(36);
    await send(last.job, 5);
    await expect.poll(() => last.ends.length).toBe(size);
    endAll(last);
    expect(seen.most).toBe(size);
  },
);

it('leaves the rest of the budget to others if a kind has a lower concurrency', async () => {
  const { defineSlow, start } = open();
  const [narrow, wide] = [defineSlow({ concurrency: 2 }), defineSlow()];
  await start([narrow.job, wide.job], 14);
  await send(narrow.job, 20);
  await expect.poll(() => narrow.ends.length).toBe(2);
  await send(wide.job, 20);
  await expect.poll(() => wide.ends.length).toBe(12);
  expect(narrow.ends).toHaveLength(2);
  endAll(narrow, wide);
});

it.each(['handler', 'transactionalHandler', 'fifo'])(
  'runs the backlog of a quick %s on a permit that a slow kind has freed',
  async (kind) => {
    const { define, defineSlow, start } = open();
    let done = 0;
    const [slow, quick] = [defineSlow(), define(() => (done += 1), {}, kind)];
    await start([slow.job, quick], 8);
    await send(slow.job, 100);
    await expect.poll(() => slow.ends.length).toBe(8);
    await send(quick, 30);
    // The first may end before the quick kind is in line, and a stalled machine can cost it its permit.
    for (let ended = 0; ended < 5 && done < 30; ended += 1) {
      const before = slow.ends.length;
      await sleep(100);
      slow.ends.shift()?.();
      await expect.poll(() => done === 30 || slow.ends.length === before).toBe(true);
    }
    expect(done).toBe(30);
    endAll(slow);
  },
);

it('leaves waiting jobs and their attempts to other workers, and stays healthy', async () => {
  const { seen, define, defineSlow, start } = open();
  const slow = defineSlow();
  const waiting = [1, 2, 3].map((attempts) => define(() => {}, { attempts }));
  const worker = await start([slow.job, ...waiting], 1);
  await send(slow.job, 1);
  await expect.poll(() => slow.ends.length).toBe(1);
  await Promise.all(waiting.map((job) => send(job, 3)));
  await sleep(100);
  await expect.poll(() => worker.isHealthy()).toBe(true);

  const attempts: number[] = [];
  const other = open();
  const handler = ({ receiveCount }: { receiveCount: number }) => attempts.push(receiveCount);
  await other.start(
    waiting.map(
      ({ name }, index) =>
        new Trunkline(other.pool).defineJob(name, { attempts: index + 1, handler }) as Job,
    ),
    undefined,
  );
  await expect.poll(() => attempts).toEqual(Array(9).fill(1));
  expect(seen.most).toBe(1);
  endAll(slow);
});

it('starts a job of an idle kind with the receive that finds it', async () => {
  const { seen, define, start } = open();
  const jobs = numbered(30).map(() => define(() => {}));
  const worker = await start(jobs, 4);
  const job = jobs[17] as Job;
  await send(job, 1);
  await expect.poll(() => job.counts()).toMatchObject({ archived: 1 });
  await worker.stop();
  expect(seen.receives.filter(({ mode }) => mode === 'look')).toEqual([]);
});

it('becomes healthy after a failed receive while the budget is used up', async () => {
  const { seen, define, defineSlow, start } = open();
  let done = 0;
  const [slow, failing] = [defineSlow(), define(() => (done += 1))];
  const worker = await start([slow.job, failing], 2);
  seen.failsFor = failing.name;
  await send(failing, 3);
  await expect.poll(() => worker.isHealthy()).toBe(false);
  await send(slow.job, 2);
  await expect.poll(() => slow.ends.length).toBe(2);
  seen.failsFor = '';
  await expect.poll(() => worker.isHealthy()).toBe(true);
  expect(done).toBe(0);
  endAll(slow);
  await expect.poll(() => done).toBe(3);
});

it('gives the budget to others while a transactional job waits for a permit of the pool', async () => {
  const { defineSlow, start } = open(2);
  const kinds = [1, 2].map(() => defineSlow({}, 'transactionalHandler'));
  const plain = defineSlow();
  await start([...kinds.map(({ job }) => job), plain.job], 3);
  await Promise.all(kinds.map(({ job }) => send(job, 3)));
  await expect.poll(() => kinds.flatMap(({ ends }) => ends).length).toBe(1);
  await send(plain.job, 3);
  await expect.poll(() => plain.ends.length).toBe(2);
  endAll(plain, ...kinds);
});

it('keeps a place for transactional kinds that take turns with one connection', async () => {
  const { define, defineSlow, start } = open(2);
  let done = 0;
  const work = () => sleep(5).then(() => (done += 1));
  const kinds = [1, 2, 3].map(() => define(work, {}, 'transactionalHandler'));
  const slow = defineSlow();
  await start([...kinds, slow.job], 4);
  await Promise.all(kinds.map((job) => send(job, 200)));
  await expect.poll(() => done).toBeGreaterThan(3);
  await send(slow.job, 10);
  await expect.poll(() => slow.ends.length).toBeGreaterThanOrEqual(3);
  const before = done;
  await expect.poll(() => done).toBeGreaterThanOrEqual(Math.min(before + 30, 600));
  endAll(slow);
});

it("lets another worker use the pool's connections while its own budget is used up", async () => {
  const { seen, define, defineSlow, start } = open(2);
  let hasRun = false;
  const [slow, blocked] = [defineSlow(), define(() => {}, {}, 'transactionalHandler')];
  const urgent = define(() => (hasRun = true), {}, 'transactionalHandler');
  await start([slow.job, blocked], 1);
  await start([urgent], undefined);
  await send(slow.job, 1);
  await expect.poll(() => slow.ends.length).toBe(1);
  // The connection's permit is taken, and then becomes free for the kind that waits for the budget.
  const holder = defineSlow({}, 'transactionalHandler');
  await start([holder.job], undefined);
  await send(holder.job, 1);
  await expect.poll(() => holder.ends.length).toBe(1);
  seen.receives = [];
  await send(blocked, 1);
  await expect.poll(() => seen.receives).toContainEqual({ queue: blocked.name, mode: 'look' });
  await send(urgent, 1);
  await expect.poll(() => seen.receives).toContainEqual({ queue: urgent.name, mode: 'look' });
  endAll(holder);
  await expect.poll(() => hasRun).toBe(true);
  endAll(slow);
});

it('gives the budget to others while the application occupies the pool', async () => {
  const { pool, seen, define, start } = open(2);
  const done: string[] = [];
  const transactional = define(() => done.push('transactional'), {}, 'transactionalHandler');
  const plain = define(() => done.push('plain'));
  await start([transactional, plain], 1);
  const clients = [await pool.connect(), await pool.connect()];
  const freed = gate();
  void freed.opened.then(() => clients.map((client) => client.release()));
  onTestFinished(freed.open);
  seen.receives = [];
  await send(transactional, 1);
  await expect
    .poll(() => seen.receives)
    .toContainEqual({ queue: transactional.name, mode: 'look' });
  await send(plain, 1);
  await expect.poll(() => done).toEqual(['plain']);
  freed.open();
  await expect.poll(() => done).toEqual(['plain', 'transactional']);
});

it('frees the permit of a handler that it has abandoned, and times out no job that waits', async () => {
  const { define, start } = open();
  const log: string[] = [];
  const hung = define(() => log.push('started') && never(), { attempts: 1, handlerTimeoutMs: 100 });
  const next = define(({ receiveCount }) => log.push(`next ${receiveCount}`), {
    handlerTimeoutMs: 500,
  });
  const worker = await start([hung, next], 1);
  worker.on('failed', () => log.push('failed'));
  await send(hung, 1);
  await expect.poll(() => log).toContain('started');
  await send(next, 1);
  await expect.poll(() => log).toEqual(['started', 'failed', 'next 1']);
});
