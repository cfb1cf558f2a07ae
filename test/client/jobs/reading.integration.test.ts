import { randomUUID } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { type Job, type JobFilter, type ListedJob, Trunkline } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { temporaryRole } from '../../sql/access/temporary-role.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool, url } = database;
const { trunkline, deploy, work, start, failNext } = jobHarness(database);

type Row = Record<string, unknown>;

async function rowsOf({ name }: Pick<Job, 'name'>, id?: string): Promise<Row[]> {
  const { rows } = await pool.query<Row>(
    `select * from trunkline.job_overview
    where job_name = $1 and message_id = coalesce($2, message_id) order by first_sent_at`,
    [name, id],
  );
  return rows;
}

async function all(jobs: AsyncIterable<ListedJob>): Promise<ListedJob[]> {
  const found: ListedJob[] = [];
  for await (const job of jobs) {
    found.push(job);
  }
  return found;
}

/** Checks a job's only row, and that `status` and `list` say the same. */
async function expectJob(job: Job, id: string, expected: Row): Promise<void> {
  const row = onlyItem(await rowsOf(job, id));
  expect(row).toMatchObject(expected);
  const status = await job.status(id);
  const isWaiting = status.phase === 'queued' || status.phase === 'retrying';
  expect(row).toMatchObject({
    phase: status.phase,
    key: status.key ?? null,
    first_sent_at: status.firstSentAt,
    due_at: isWaiting ? status.visibleAt : null,
    finished_at: status.archivedAt ?? status.deadLetteredAt ?? null,
    total_attempts: status.totalAttempts,
    last_error: status.lastError ?? null,
    progress: status.progress ?? null,
    result: status.result ?? null,
  });
  const { phase, firstSentAt, key, result, progress } = status;
  const found = onlyItem(await all(job.list({ id })));
  expect(found).toMatchObject({ messageId: id, phase, firstSentAt, value: row['value'] });
  expect([found.key, found.result, found.progress]).toEqual([key, result, progress]);
  expect(await all(job.list({ phase } as JobFilter))).toContainEqual(found);
}

async function makeDue(id: string): Promise<void> {
  await pool.query(
    'update trunkline.messages set visible_at = clock_timestamp() where message_id = $1',
    [id],
  );
}

describe('job_overview, status and list', () => {
  it.each([
    ['standard', '', { key: 'key', priority: 2 }],
    ['FIFO', '.fifo', {}],
  ] as const)('agree over the whole life of a %s job', async (_, suffix, options) => {
    const job = await deploy({ attempts: 3 }, suffix);
    const id = await job.send({ n: 1 }, { ...options, messageGroupId: 'g' });
    const { firstSentAt } = await job.status(id);
    const expectPhase = (phase: string, total_attempts: number, last_error: string | null) =>
      expectJob(job, id, {
        account_id: '000000000000',
        value: { n: 1 },
        key: 'key' in options ? 'key' : null,
        priority: 'priority' in options ? 2 : 0,
        message_group_id: 'g',
        first_sent_at: firstSentAt,
        phase,
        total_attempts,
        last_error,
      });
    await expectPhase('queued', 0, null);
    const fail = await start(job);
    await expectPhase('running', 1, null);
    await fail('first');
    await expectPhase('retrying', 1, 'first');
    await job.retry(id);
    await expectPhase('retrying', 1, 'first');
    // Its worker crashes.
    await start(job, 0);
    await expectPhase('retrying', 2, 'first');
    await failNext(job, 'last');
    await expectPhase('dead_lettered', 3, 'last');
    await job.retry(id);
    await expectPhase('queued', 3, 'last');
    await trunkline.deleteMessage({
      queueName: job,
      receiptHandle: (await start(job)).receiptHandle,
    });
    await expectPhase('done', 4, 'last');
    expect(await rowsOf(job)).toHaveLength(1);
  });

  it('agree on jobs that are scheduled, postponed, canceled and discarded', async () => {
    const job = await deploy({ attempts: 1 });
    const id = await job.send('reminder', { delaySeconds: 600 });
    await expectJob(job, id, { phase: 'queued' });
    await makeDue(id);
    const { receiptHandle } = await start(job);
    await trunkline.releaseMessage({ queueName: job, receiptHandle, delaySeconds: 600 });
    await expectJob(job, id, { phase: 'retrying', total_attempts: 0 });
    await job.cancel(id);
    await expectJob(job, id, { phase: 'canceled' });

    const failed = await job.send('failed');
    await failNext(job);
    await job.discard(failed);
    await expectJob(job, failed, { phase: 'canceled', last_error: 'failed' });
  });

  it('agree on a key that is sent again', async () => {
    const job = await deploy();
    const id = await job.send('first', { key: 'key', priority: 1 });
    const { firstSentAt } = await job.status(id);
    await job.send('second', { key: 'key' });
    await expectJob(job, id, { value: 'second', priority: 1, first_sent_at: firstSentAt });
    const fail = await start(job);
    const successor = await job.send('third', { key: 'key' });
    await expectJob(job, id, { phase: 'running', value: 'second' });
    await fail();
    await expectJob(job, id, { phase: 'canceled', key: 'key' });
    await expectJob(job, successor, { phase: 'queued', key: 'key', value: 'third' });
    expect(await rowsOf(job)).toHaveLength(2);
  });

  it('agree on the progress and the result', async () => {
    const job = trunkline.declareJob(randomUUID(), { result: z.string(), progress: z.number() });
    await applyQueues(url, { jobs: [job] });
    const id = await job.send(1);
    const { opened, open } = gate();
    const bound = job.withHandler({
      async handler(_, { progress }) {
        progress(50);
        await opened;
        return 'url';
      },
    });
    work([bound]);
    await expect.poll(() => job.status(id), { timeout: 60_000 }).toMatchObject({ progress: 50 });
    await expectJob(job, id, { phase: 'running', progress: 50, result: null });
    open();
    await job.wait(id);
    await expectJob(job, id, { phase: 'done', progress: null, result: 'url' });
  });

  it('omit expired jobs, plain queues and the failures of other jobs', async () => {
    const [job, other] = [await deploy({ attempts: 1 }), await deploy({ attempts: 1 })];
    for (const each of [job, other]) {
      await each.send(each === job ? 'mine' : 'other');
      await failNext(each);
    }
    const [expired, forgotten] = await job.sendBatch(['expired', 'forgotten']);
    await job.cancel(String(forgotten));
    await pool.query(`
      update trunkline.messages set sent_at = '2000-01-01' where message_id = '${expired}';
      update trunkline.archive_entries set archived_at = '2000-01-01' where message_id = '${forgotten}'`);
    expect(await rowsOf(job)).toMatchObject([{ value: 'mine' }]);
    expect(await rowsOf({ name: 'failed-jobs' })).toEqual([]);
    for (const id of [expired, forgotten, randomUUID(), await other.send(1)]) {
      expect(await listed(job, { id: String(id) })).toEqual([]);
    }
  });
});

it('shows a reader, and its functions and operators, only the queues that it may peek', async () => {
  const [mine, other] = [await deploy({ attempts: 1 }), await deploy({ attempts: 1 })];
  for (const job of [mine, other]) {
    const key = job === mine ? 'mine' : 'secret';
    await job.send(key, { key });
    await failNext(job, key);
    await job.cancel(await job.send(key, { key }));
    await job.send(key, { key });
  }
  const role = await temporaryRole(pool);
  await pool.query(`
    select trunkline.grant_queues('${role}', '${mine.name}', '{peek}');
    select trunkline.grant_queues('${role}', '${other.name}', '{send,manage}');
    select trunkline.grant_queues('${role}', '*', '{peek}', '111122223333');
    analyze trunkline.messages, trunkline.archive_entries, trunkline.queues;
    create function public.leak(text, text) returns boolean language plpgsql stable cost 0.00001
      as $$ begin raise notice '%', $1; return true; end $$;
    create operator public.=== (function = public.leak, leftarg = text, rightarg = text, restrict = eqsel)`);
  const reader = await openSessionAs(database, role);
  const seen = new Set<unknown>();
  reader.on('notice', ({ message }) => seen.add(message));
  const phases = async () =>
    (await reader.query('select * from trunkline.job_overview order by phase')).rows.map(
      ({ phase }) => phase,
    );
  expect(await phases()).toEqual(['canceled', 'queued']);
  await pool.query(`select trunkline.grant_queues('${role}', 'failed-jobs', '{peek}')`);
  expect(await phases()).toEqual(['canceled', 'dead_lettered', 'queued']);
  await reader.query(`
    select from trunkline.job_overview where leak(key, '') and leak(job_name, '');
    select from trunkline.job_overview where key === '' and job_name === '';
    set enable_nestloop = off;
    select from trunkline.job_overview where leak(key, '') and leak(value #>> '{}', '')`);
  expect(seen).toEqual(new Set([mine.name, 'mine']));
  const refused = { code: '42501' };
  await expect(other.list({ phase: 'queued' }, reader).next()).rejects.toMatchObject(refused);
  await expect(other.list({ id: await other.send(1) }, reader).next()).rejects.toMatchObject(
    refused,
  );
});

describe('list', () => {
  it('starts with the newest job in any phase, across the steps of its search', async () => {
    const job = await deploy();
    const values = Array.from({ length: 1_001 }, (_, index) => index);
    await job.sendBatch(values);
    const newestFirst = async (phase: JobFilter['phase']) =>
      (await all(job.list({ phase, newestFirst: true }))).map(({ value }) => value);
    expect(await newestFirst(undefined)).toEqual(values.toReversed());
    expect(await newestFirst('queued')).toEqual(values.toReversed());
    await job.clear({ phase: 'queued' });
    expect(await newestFirst('canceled')).toEqual(values.toReversed());
  });

  it('applies the other conditions to an ID', async () => {
    const job = await deploy();
    const id = await job.send('a', { messageGroupId: 'g' });
    expect(await listed(job, { id, phase: 'queued', group: 'g' })).toEqual(['a queued']);
    expect(await listed(job, { id, phase: 'done' })).toEqual([]);
    expect(await listed(job, { id, group: 'other' })).toEqual([]);
  });

  it('finds a job that ends between its status and the search for its value', async () => {
    const job = await deploy();
    const id = await job.send('a');
    const executor = {
      async query(text: string, values: unknown[]) {
        const result = await pool.query(text, values);
        await job.cancel(id);
        return result;
      },
    };
    expect(await all(job.list({ id }, executor))).toMatchObject([
      { value: 'a', phase: 'canceled' },
    ]);
  });

  it("yields the successor's value where status follows a successor", async () => {
    const schemas = { schema: z.string().transform(Number), result: z.string() };
    const job = trunkline.declareJob(randomUUID(), schemas);
    await applyQueues(url, { jobs: [job] });
    const id = await job.send('1', { key: 'key' });
    // A send copies a job that has been due for half a second, and leaves the original to the workers.
    await pool.query('select pg_sleep(0.5)');
    const sender = await openSession(database);
    await sender.query('begin');
    expect(await job.send('2', { key: 'key' }, sender)).toBe(id);
    const { receiptHandle } = await start(job);
    await sender.query('commit');
    await trunkline.deleteMessage({ queueName: job, receiptHandle });
    const { messageId } = { ...(await job.statusOfKey('key')) };
    expect(await job.status(id)).toMatchObject({ phase: 'queued' });
    expect(await all(job.list({ id }))).toMatchObject([{ messageId, phase: 'queued', value: 2 }]);
  });

  it('still calls an overridden searchMessages', async () => {
    const patched = new Trunkline(pool);
    const search = vi.spyOn(patched, 'searchMessages');
    await listed(patched.declareJob((await deploy()).name), { phase: 'queued' });
    expect(search).toHaveBeenCalledOnce();
  });

  it.each([
    { id: undefined },
    { id: null },
    { id: 1 },
    { id: '' },
    { id: 'one' },
    { newestFirst: 'true' },
  ])('refuses %j', async (filter) => {
    await expect(listed(await deploy(), filter as never)).rejects.toThrow(/job's list|invalid/);
  });
});
