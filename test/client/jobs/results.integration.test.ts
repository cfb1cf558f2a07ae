import { randomUUID } from 'node:crypto';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect } from 'kysely';
import type { Pool, PoolClient, PoolConfig } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import {
  Consumer,
  type DatabaseLike,
  DatabaseSource,
  type Executor,
  fromDrizzle,
  type Job,
  type JobMiddleware,
  type ProgressContext,
  Trunkline,
} from '../../../src/client/index.ts';
import { drainJobs } from '../../../src/testing/drain-jobs.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { program, usePgBouncer } from '../../support/pgbouncer-process.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { isRunnable } from '../../support/programs.ts';
import { openSession } from '../../support/sessions.ts';
import { createTestPool } from '../../support/test-pool.ts';
import { deployJobs } from './deploy-jobs.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool, url } = database;
const { trunkline, work, start } = jobHarness(database);

type Kind = 'handler' | 'transactionalHandler';
type Call = { value: unknown; transaction: PoolClient } & ProgressContext;

interface Setup {
  library?: object;
  kind?: Kind;
  suffix?: string;
  declared?: object;
  bound?: object;
}

const kinds: Kind[] = ['handler', 'transactionalHandler'];
const repeatableRead = { options: '-c default_transaction_isolation=repeatable\\ read' };

beforeAll(() => pool.query('create table effects (name text)'));

async function deploy(handle: (call: Call) => unknown, setup: Setup = {}): Promise<Job<unknown>> {
  const { library = trunkline, kind = 'handler', suffix = '', declared, bound } = setup;
  const options = { result: z.unknown(), progress: z.unknown(), ...declared };
  const handler = ({ value }: { value: unknown }, ...rest: unknown[]) =>
    handle({ ...(rest.at(-1) as ProgressContext), value, transaction: rest[0] as PoolClient });
  const job = (library as typeof trunkline)
    .declareJob(randomUUID() + suffix, options)
    .withHandler({ [kind]: handler, ...bound } as never);
  await deployJobs(pool, [job]);
  return job as Job<unknown>;
}

type Gate = ReturnType<typeof gate>;

const heldUntil = (started: Gate, finish: Gate) => async () => {
  started.open();
  await finish.opened;
  return 1;
};

function openPool(config: PoolConfig = {}): Pool {
  const opened = createTestPool({ connectionString: url, ...config });
  onTestFinished(() => opened.end());
  return opened;
}

async function column(text: string, ...values: unknown[]): Promise<unknown[]> {
  return (await pool.query({ text, values, rowMode: 'array' })).rows.map(([value]) => value);
}

const resultsOf = ({ name }: Job) =>
  column(
    `select result from trunkline.archive_entries join trunkline.queues as queue using (archive_id)
    where name = $1 order by result collate "C"`,
    name,
  );

const progressOf = ({ name }: Job) =>
  column(
    'select progress from trunkline.job_progress join trunkline.queues on queues.id = queue_id where name = $1',
    name,
  );

const statusOf = ({ name: queueName }: Job, messageId: string) =>
  trunkline.messageStatus({ queueName, messageId });

/** Records the statements of all connections of a pool. */
function record(recorded: Pool): { text: string; values: string[] }[] {
  const seen: { text: string; values: string[] }[] = [];
  recorded.on('connect', (client) => {
    const query = client.query.bind(client) as (...given: unknown[]) => never;
    client.query = (first: unknown, ...rest: unknown[]) => {
      seen.push(typeof first === 'string' ? { text: first, values: [] } : (first as never));
      return query(first, ...rest);
    };
  });
  return seen;
}

function collectWarnings(): () => string {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([text]) => text).join('\n');
}

/** Its overrides run statements of their own, and delete after a savepoint. */
class Audited extends Trunkline<Pool> {
  override async deleteMessage(request: never, transaction: never): Promise<void> {
    await (transaction as Executor).query('savepoint audit', []);
    await super.deleteMessage(request, transaction);
  }

  override async deleteMessageBatchOrIgnore(request: never, executor: never): Promise<boolean[]> {
    await (executor as Executor).query(`select 'true' as result`, []);
    return await super.deleteMessageBatchOrIgnore(request, executor);
  }
}

const kysely = (config?: PoolConfig): DatabaseLike =>
  new Kysely({ dialect: new PostgresDialect({ pool: openPool(config) }) });
const drizzled = (config?: PoolConfig): DatabaseLike => fromDrizzle(drizzle(openPool(config)), sql);

const libraries: Record<string, () => object> = {
  'a pool': () => trunkline,
  'a pool of one': () => new Trunkline(openPool({ max: 1 })),
  'repeatable read': () => new Trunkline(openPool(repeatableRead)),
  Kysely: () => new Trunkline(kysely()),
  'Drizzle with one connection': () => new Trunkline(drizzled({ max: 1 })),
  'a subclass': () => new Audited(pool),
  'a subclass under repeatable read': () => new Audited(openPool(repeatableRead)),
};

async function expectOwnResults(setup: Setup): Promise<void> {
  const job = await deploy(({ value }) => (value === 0 ? undefined : value), {
    ...setup,
    bound: { concurrency: 2, backoff: () => 0 },
  });
  for (const value of [1, 0, 2, 3, 0, 4]) {
    const fifo = { messageGroupId: `${value % 2}`, messageDeduplicationId: randomUUID() };
    await job.send(value, setup.suffix ? fifo : {});
  }
  work([job]);
  await expect.poll(() => resultsOf(job)).toEqual(['1', '2', '3', '4', null, null]);
}

describe.each(kinds)('The result of a %s', (kind) => {
  it.each(Object.entries(libraries))('is stored with its own job on %s', (_, open) =>
    expectOwnResults({ kind, library: open() }),
  );

  it('is stored on a FIFO queue', () => expectOwnResults({ kind, suffix: '.fifo' }));

  it('is stored by a Worker from another copy of the library', async () => {
    vi.resetModules();
    const { Worker } = await import('../../../src/client/worker/worker.ts');
    const job = await deploy(({ progress }) => progress(1) ?? 1, { kind });
    await job.send(1);
    const worker = new Worker([job]);
    onTestFinished(() => worker.stop());
    worker.start();
    await expect.poll(() => resultsOf(job)).toEqual(['1']);
  });

  it('is stored by drain', async () => {
    const job = await deploy(({ progress }) => progress(1) ?? 1, { kind });
    await job.send(1);
    await drainJobs({ Consumer, DatabaseSource }, pool, [job], { count: () => undefined }, []);
    expect(await resultsOf(job)).toEqual(['1']);
  });

  it('is stored by a worker that is stopping', async () => {
    const [started, finish] = [gate(), gate()];
    const job = await deploy(heldUntil(started, finish), { kind });
    await job.send(1);
    const worker = work([job]);
    await started.opened;
    const stopped = worker.stop();
    finish.open();
    await stopped;
    expect(await resultsOf(job)).toEqual(['1']);
  });

  it.each(['canceled', 'received again'])('is not stored if the job was %s', async (how) => {
    const [started, finish] = [gate(), gate()];
    const job = await deploy(heldUntil(started, finish), {
      kind,
      bound: { concurrency: 1 },
    });
    const id = await job.send(1);
    const worker = work([job]);
    await started.opened;
    const stopped = worker.stop();
    if (how === 'canceled') {
      await job.cancel(id);
    } else {
      await pool.query('update trunkline.messages set visible_at = now() where message_id = $1', [
        id,
      ]);
      const { receiptHandle } = await start(job);
      await trunkline.deleteMessage({ queueName: job.name, receiptHandle });
    }
    finish.open();
    await stopped;
    expect(await resultsOf(job)).toEqual([null]);
  });

  it('keeps its job if the archive is turned off meanwhile, and waits for the archive', async () => {
    let runs = 0;
    const setRetention = (retentionSeconds: number) =>
      trunkline.setArchiveRetention({ queueName: job.name, retentionSeconds });
    const job = await deploy(async () => (++runs === 1 ? setRetention(0).then(() => 1) : 2), {
      kind,
      bound: { concurrency: 1, backoff: () => 600, visibilityTimeout: 600 },
    });
    const id = await job.send(1);
    const errors: unknown[] = [];
    const worker = work([job])
      .on('error', (error) => errors.push(error))
      .on('failed', (_, error) => errors.push(error));
    await expect.poll(() => errors.length).toBeGreaterThan(0);
    await worker.stop();
    expect(await statusOf(job, id)).toMatchObject({ receiveCount: 1 });
    await pool.query('update trunkline.messages set visible_at = now() where message_id = $1', [
      id,
    ]);

    errors.length = 0;
    const restarted = work([job]).on('error', (error) => errors.push(error));
    await expect.poll(() => String(errors[0])).toMatch(/archive, which is off.*set_archive_ret/s);
    expect([runs, restarted.isHealthy()]).toEqual([1, false]);
    await setRetention(60);
    await expect.poll(() => resultsOf(job)).toEqual(['2']);
  });
});

describe.skipIf(!prerequisite('PgBouncer', isRunnable(program, '--version')))('PgBouncer', () => {
  const bouncer = usePgBouncer(database);

  it.each(kinds)('passes on the results of a %s', (kind) =>
    expectOwnResults({ kind, library: new Trunkline(openPool({ connectionString: bouncer.url })) }),
  );
});

describe('A result', () => {
  it('can be any JSON of up to 64 KiB', async () => {
    const values = [null, false, '', '\u0000', '\ud800', `'"\\$1%s`, 'é'.repeat(32_767)];
    const job = await deploy(({ value }) => values[value as number]);
    await job.sendBatch([...values.keys()]);
    work([job]);
    await expect
      .poll(async () => new Set(await resultsOf(job)))
      .toEqual(new Set(values.map((value) => JSON.stringify(value))));
    const shown = 'select result from trunkline.archived_messages where queue_name = $1';
    expect(await column(shown, job.name)).toContain(false);
  });

  it('can be missing if its schema allows that', async () => {
    const job = await deploy(() => {}, { declared: { result: z.void() } });
    await job.send(1);
    work([job]);
    await expect.poll(() => resultsOf(job)).toEqual([null]);
  });

  const cycle: unknown[] = [];
  cycle.push(cycle);

  it.each([
    ['too large', z.string(), 'é'.repeat(32_768), /65538 bytes.*65536\. Store large data/],
    ['a BigInt', z.unknown(), 1n, /only values that JSON can represent.*BigInt/],
    ['a cycle', z.unknown(), cycle, /only values that JSON can represent.*circular/],
    ['a date', z.date(), new Date(), /Change the value or its schema.*expected date/],
    ['coerced from NaN', z.coerce.number(), Number.NaN, /NaN is null in JSON/],
    ['emptied', z.unknown(), { ids: new Set([1]) }, /ids: JSON leaves out the content of a Set/],
    ['missing', z.number(), undefined, /Change the value or its schema.*undefined/],
    ['under a bad key', z.strictObject({}), { '\u0000': 1 }, /Unrecognized key/],
  ])('fails its job for good if it is %s', async (_, result, value, reason) => {
    const notices: unknown[] = [];
    const finals: unknown[] = [];
    const job = await deploy(
      async ({ transaction }) => {
        await transaction.query('insert into effects values ($1)', [job.name]);
        return value;
      },
      {
        kind: 'transactionalHandler',
        declared: { result, hasOnFailed: true },
        bound: { onFailed: ({ error }: { error: string }) => notices.push(error) },
      },
    );
    const id = await job.send(1);
    const replacing: JobMiddleware = (_run, next) =>
      next().catch(() => Promise.reject(new Error('Replaced.')));
    work([job], { middleware: [replacing] }).on('failed', (...details) => finals.push(details[2]));
    await expect.poll(() => notices).toEqual([expect.stringMatching(reason)]);
    await expect.poll(() => finals).toMatchObject([{ isFinal: true }]);
    expect(await statusOf(job, id)).toMatchObject({ phase: 'dead_lettered' });
    expect(await column('select 1 from effects where name = $1', job.name)).toEqual([]);
  });

  it('may be missing if a stop has interrupted the handler', async () => {
    const started = gate();
    const job = await deploy(
      ({ signal }) =>
        new Promise<void>((resolve) => {
          signal.addEventListener('abort', () => resolve());
          started.open();
        }),
      { declared: { result: z.number() } },
    );
    const id = await job.send(1);
    const worker = work([job]);
    await started.opened;
    await worker.stop({ timeoutMs: 0 });
    expect((await statusOf(job, id)).phase).not.toBe('dead_lettered');
  });

  it('cannot be changed by middleware', async () => {
    const job = await deploy(() => ({ by: 'handler' }));
    await job.send(1);
    const changing: JobMiddleware = async (_run, next) =>
      Object.assign((await next()) as object, { by: 'middleware' });
    work([job], { middleware: [changing] });
    await expect.poll(() => resultsOf(job)).toEqual(['{"by":"handler"}']);
  });

  it('comes from the rerun after a conflict with a heartbeat', async () => {
    let runs = 0;
    const hiddenUntil = () =>
      column('select visible_at::text from trunkline.messages where message_id = $1', id);
    const job = await deploy(
      async ({ transaction }) => {
        await transaction.query('set transaction isolation level repeatable read; select');
        if (++runs === 1) {
          await expect.poll(hiddenUntil).not.toEqual(await hiddenUntil());
        }
        return runs;
      },
      { kind: 'transactionalHandler', bound: { visibilityTimeout: 3 } },
    );
    const id = await job.send(1);
    work([job]);
    await expect.poll(() => resultsOf(job)).toHaveLength(1);
    expect([runs > 1, await resultsOf(job)]).toEqual([true, [`${runs}`]]);
  });

  it('outlasts a lock on its job and a lost connection', async () => {
    const own = openPool({ application_name: 'losing' }).on('error', () => {});
    const statements = record(own);
    const session = await openSession(database);
    const job = await deploy(
      async () => {
        await session.query('begin');
        await session.query('select from trunkline.messages where message_id = $1 for update', [
          id,
        ]);
        return 1;
      },
      { library: new Trunkline(own) },
    );
    const id = await job.send(1);
    work([job]).on('error', () => {});
    await expect.poll(() => statements.some(({ text }) => /_find_locked/.test(text))).toBe(true);
    await pool.query(
      `select pg_terminate_backend(pid) from pg_stat_activity
      where application_name = 'losing' and datname = current_database()`,
    );
    await session.query('rollback');
    await expect.poll(() => resultsOf(job)).toEqual(['1']);
  });

  it('shares its delete with at most a megabyte of others', async () => {
    const own = openPool();
    const statements = record(own);
    const all = gate();
    let running = 0;
    const job = await deploy(
      async () => {
        if (++running === 40) {
          all.open();
        }
        await all.opened;
        return 'x'.repeat(65_000);
      },
      { library: new Trunkline(own), bound: { concurrency: 40 } },
    );
    await job.sendBatch(Array(40).fill(1));
    work([job]);
    await expect.poll(async () => (await resultsOf(job)).filter(Boolean).length).toBe(40);
    const sizes = statements.map(({ values }) => String(values).length);
    expect(Math.max(...sizes)).toBeLessThan(1_100_000);
  });

  it('is reported as dropped if an override deletes on another connection', async () => {
    const warnings = collectWarnings();
    class Careless extends Trunkline<Pool> {
      override deleteMessageBatchOrIgnore(request: never): Promise<boolean[]> {
        return super.deleteMessageBatchOrIgnore(request);
      }
    }
    const job = await deploy(() => 1, { library: new Careless(pool) });
    await job.send(1);
    work([job]);
    await expect.poll(warnings).toContain('does not pass its second argument');
  });

  it('cannot be added after the commit, or read by the reporting role', async () => {
    const job = await deploy(() => 1);
    await job.send(1);
    const { receiptHandle } = await start(job);
    await trunkline.deleteMessage({ queueName: job.name, receiptHandle });
    await expect(
      pool.query(`select trunkline._add_job_result($1, $2, '1')`, [job.name, receiptHandle]),
    ).rejects.toThrow('has not archived the job');
    const readable = `select attrelid::regclass::text from pg_attribute join pg_class on oid = attrelid
      where relnamespace = 'trunkline'::regnamespace and attname in ('result', 'progress')
        and has_column_privilege('trunkline_report', attrelid, attnum, 'select')`;
    expect(await column(readable)).toEqual([]);
  });
});

describe('Progress', () => {
  /** Starts a handler that runs until `finish`, and returns its `progress`. */
  async function begin(setup: Setup = {}) {
    const finish = gate();
    let report: Call['progress'] | undefined;
    const job = await deploy(({ progress }) => {
      report = progress;
      return finish.opened;
    }, setup);
    await job.send(1);
    const worker = work([job]);
    onTestFinished(finish.open);
    await expect.poll(() => report).toBeDefined();
    return { job, worker, progress: report as Call['progress'], finish: finish.open };
  }

  it.each(Object.entries(libraries).slice(1, 4))(
    'shows before the commit on %s',
    async (_, open) => {
      const { job, progress } = await begin({ kind: 'transactionalHandler', library: open() });
      const value = { done: 1 };
      progress(value);
      value.done = 2;
      await expect.poll(() => progressOf(job)).toEqual(['{"done":1}']);
    },
  );

  it("does not hold up a transaction on an ORM's only connection", async () => {
    const library = new Trunkline(drizzled({ max: 1 }));
    const { job, progress, finish } = await begin({ kind: 'transactionalHandler', library });
    progress(1);
    expect(await progressOf(job)).toEqual([]);
    finish();
    await expect.poll(() => resultsOf(job)).toHaveLength(1);
  });

  it('drops bad values with a warning', async () => {
    const warnings = collectWarnings();
    const { job, progress } = await begin({ declared: { progress: z.string() } });
    progress(1);
    await expect.poll(warnings).toMatch(/is invalid.*expected string/);
    const largest = 'x'.repeat(1_022);
    for (const value of [largest, `${largest}x`, 1n, undefined]) {
      progress(value);
    }
    await expect.poll(() => progressOf(job)).toEqual([`"${largest}"`]);
  });

  it('is removed by maintenance once its attempt has ended', async () => {
    const running = await begin();
    running.progress(1);
    const failed = await deploy(() => {});
    await failed.send(1);
    const fail = await start(failed);
    await pool.query('select trunkline._store_job_progress($1, $2)', [
      failed.name,
      { [fail.receiptHandle]: '2' },
    ]);
    const both = async () => [await progressOf(running.job), await progressOf(failed)];
    await expect.poll(both).toEqual([['1'], ['2']]);
    await fail();
    const afterMaintenance = async () => {
      await pool.query(`select trunkline._run_maintenance_task('reap job progress', null)`);
      return await both();
    };
    expect(await afterMaintenance()).toEqual([['1'], []]);
    running.finish();
    await expect.poll(afterMaintenance).toEqual([[], []]);
  });
});

describe('A worker that could not store results', () => {
  it('takes only its other jobs until its role has the functions', async () => {
    const role = `worker_${randomUUID().slice(0, 8)}`;
    await pool.query(`create role ${role}`);
    onTestFinished(async () => void (await pool.query(`drop owned by ${role}; drop role ${role}`)));
    await pool.query(`select trunkline.grant_queues($1, '*')`, [role]);
    await pool.query(`revoke all on function trunkline._pass_job_results from ${role}`);
    const library = new Trunkline(openPool({ options: `-c role=${role}` }));
    const job = await deploy(() => 1, { library });
    const plain = await deploy(() => 1, { library, declared: { result: undefined } });
    const [id] = [await job.send(1), await plain.send(1)];
    const errors: Error[] = [];
    work([job, plain], { maintenance: false }).on('error', (error) => errors.push(error as Error));
    await expect.poll(() => resultsOf(plain)).toEqual([null]);
    await expect.poll(() => errors[0]?.message).toContain('trunkline.grant_queues(');
    expect(await statusOf(job, id)).toMatchObject({ receiveCount: 0 });
    await pool.query(`select trunkline.grant_queues($1, '*')`, [role]);
    await expect.poll(() => resultsOf(job)).toEqual(['1']);
  });

  it('takes no job until the schema is upgraded', async () => {
    const name = '_pass_job_results';
    const job = await deploy(() => 1);
    const id = await job.send(1);
    await pool.query(`alter function trunkline.${name} rename to _hidden`);
    const errors: unknown[] = [];
    const worker = work([job]).on('error', (error) => errors.push(error));
    try {
      await expect.poll(() => String(errors[1])).toMatch(/does not exist.*trunkline migrate/s);
      expect(worker.isHealthy()).toBe(false);
      expect(await statusOf(job, id)).toMatchObject({ receiveCount: 0 });
    } finally {
      await pool.query(`alter function trunkline._hidden rename to ${name}`);
    }
    await expect.poll(() => resultsOf(job)).toHaveLength(1);
    await expect.poll(() => worker.isHealthy()).toBe(true);
  });
});
