import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { commandsFor } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { openParty } from '../../support/sessions.ts';
import { letTimePass } from '../../support/sql-api-calls.ts';
import { rowsWith } from '../../support/stored-text.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work, start, failNext } = jobHarness(database);
// By default a command waits only five seconds for its connection, which a busy machine can exceed.
const patientUrl = new URL(database.url);
patientUrl.searchParams.set('connect_timeout', '600');
const { run } = commandsFor({ DATABASE_URL: patientUrl.href, USER: 'operator' });

type Job = Awaited<ReturnType<typeof deploy>>;

const withHook = { attempts: 1, onFailed() {} };
const hookOf = (job: Job) => ({ name: `${job.name.replace('.', '-')}-on-failed` });

const report = (job: Job, handle: string, progress: string) =>
  pool.query('select trunkline._store_job_progress($1, $2)', [job.name, { [handle]: progress }]);

/** Leaves six jobs of a group in different phases, one of them only as a failed notice. None is due. */
async function fillPhases(job: Job, marker: string, messageGroupId: string) {
  const send = (options = {}) => job.send(marker, { messageGroupId, ...options });
  const ids = [await send()];
  await failNext(job, marker);
  const { receiptHandle } = await start(hookOf(job));
  await trunkline.deadLetterMessage({ queueName: hookOf(job).name, receiptHandle, reason: marker });
  await trunkline.discardMessages({ queueName: 'failed-jobs', messageIds: ids });

  ids.push(await send({ key: marker }));
  await failNext(job, marker);
  await start(hookOf(job));

  ids.push(await send({ key: marker }));
  const { receiptHandle: handle } = await start(job);
  await pool.query('select trunkline._pass_job_results($1, $2), trunkline.delete_message($1, $3)', [
    job.name,
    JSON.stringify({ [handle]: marker }),
    handle,
  ]);

  ids.push(await send());
  await job.cancel(ids.at(-1) ?? '');
  ids.push(await send());
  await report(job, (await start(job)).receiptHandle, marker);
  ids.push(await send({ key: marker, delaySeconds: 600 }));
  return ids;
}

const ways: Record<string, (job: Job, marker: string, ids: string[]) => Promise<number>> = {
  group: (job) => job.erase({ group: 'ada' }),
  async id(job, _marker, ids) {
    let count = 0;
    for (const id of ids) {
      count += await job.erase({ id });
    }
    return count;
  },
  async eraseMessages(job, _marker, messageIds) {
    const results = await trunkline.eraseMessages({ queueName: job, messageIds });
    return results.filter(({ outcome }) => outcome === 'erased').length;
  },
  command: async (job, marker) =>
    JSON.parse((await run(['erase', job.name, '--search', marker, '--yes', '--json'])).output).done,
};

it.each(Object.entries(ways))('erases every phase by %s, and no neighbor', async (_way, erase) => {
  const [job, other] = [await deploy(withHook), await deploy(withHook)];
  const [marker, neighbor] = [randomUUID(), randomUUID()];
  await fillPhases(job, neighbor, 'bob');
  await fillPhases(other, neighbor, 'ada');
  const ids = await fillPhases(job, marker, 'ada');
  const neighbors = await rowsWith(pool, neighbor);
  const tables = new Set((await rowsWith(pool, marker)).map((row) => row.split(' ')[0]));
  expect([...tables]).toEqual(['archive_entries', 'job_progress', 'message_keys', 'messages']);

  expect(await erase(job, marker, ids)).toBe(6);
  expect(await rowsWith(pool, marker)).toEqual([]);
  expect(await rowsWith(pool, neighbor)).toEqual(neighbors);
  expect(await job.counts()).toMatchObject({
    queued: 1,
    running: 1,
    dead_lettered: 1,
    archived: 2,
  });
  expect(await erase(job, marker, ids)).toBe(0);
});

it('erases the jobs of a key, and a notice through the dead-letter queue', async () => {
  const [job, marker] = [await deploy(withHook), randomUUID()];
  await fillPhases(job, marker, 'ada');
  expect(await job.erase({ key: marker })).toBe(3);
  expect(await listed(job)).toEqual([`${marker} running`]);

  const messageIds = [await job.send(`${marker} failed`)];
  await failNext(job);
  await trunkline.eraseMessages({ queueName: 'failed-jobs', messageIds });
  expect(await rowsWith(pool, `${marker} failed`)).toEqual([]);
});

it.each([
  undefined,
  'a',
  {},
  { id: undefined },
  { id: 'a' },
  { key: '' },
  { group: '' },
  { group: 'a', key: undefined },
  { phase: 'done' },
])('refuses the selector %j', async (selector) => {
  const job = trunkline.defineJob('undeployed', { handler() {} });
  await expect(job.erase(selector as never)).rejects.toThrow(TypeError);
});

it('says that jobs remain while a lock lasts, and so does the command', async () => {
  const job = await deploy();
  const id = await job.send('locked', { messageGroupId: 'ada' });
  await job.send('free', { messageGroupId: 'ada' });
  const holder = await openParty(database);
  await holder.begin();
  await holder.client.query('select from trunkline.messages where message_id = $1 for update', [
    id,
  ]);
  await expect(job.erase({ group: 'ada' })).rejects.toMatchObject({
    code: 'ServiceUnavailable',
    message: expect.stringMatching(/^Jobs .* remain/),
  });
  expect(await run(['erase', job.name, '--group', 'ada', '--yes'])).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining('1 locked'),
  });
  expect(await listed(job)).toEqual(['locked queued']);
});

it('erases from the command line only with a filter and a confirmation', async () => {
  const job = await deploy();
  await job.cancel(await job.send('doomed'));
  await job.send('doomed');
  const erase = (...words: string[]) => run(['erase', job.name, ...words]);
  expect(await erase('--yes')).toMatchObject({ exitCode: 1 });
  expect(await erase('--search', '', '--yes')).toMatchObject({ exitCode: 1 });
  expect((await erase('--search', 'doomed')).errors).toMatch(/^2 messages match.*--yes/s);
  expect((await erase('--search', 'doomed', '--dry-run', '--yes')).output).toBe(
    '2 messages match.\n',
  );
  expect((await erase('--state', 'archived', '--yes')).output).toBe('1 message erased.\n');
  expect(await listed(job)).toEqual(['doomed queued']);
  const { rows } = await pool.query(
    `select source, details from trunkline.queue_events where queue_name = $1 and action = 'erase_messages'`,
    [job.name],
  );
  expect(rows).toEqual([{ source: 'cli', details: { message_count: 1 } }]);
  expect((await run(['discard', '--help'])).output).not.toContain('"archived"');
});

it('aborts a running handler, whose result is not stored', async () => {
  const marker = randomUUID();
  const started = Promise.withResolvers<void>();
  const job = trunkline.declareJob('running', { result: z.string() }).withHandler({
    heartbeatIntervalMs: 100,
    async handler(_job, { signal }) {
      started.resolve();
      await once(signal, 'abort');
      return marker;
    },
  });
  await applyQueues(database.url, { jobs: [job] });
  const id = await job.send(marker);
  const worker = work([job]);
  await started.promise;
  expect(await job.erase({ id })).toBe(1);
  await worker.stop();
  expect(await rowsWith(pool, marker)).toEqual([]);
});

it('erases the successor that has the value of a send with this ID', async () => {
  const [job, marker] = [trunkline.declareJob('keyed', { result: z.string() }), randomUUID()];
  await applyQueues(database.url, { jobs: [job] });
  await job.send('first', { key: 'a' });
  await letTimePass(pool, job.name, '1 second');
  const application = await openParty(database);
  await application.begin();
  const id = await job.send(marker, { key: 'a' }, application.client);
  await start(job);
  await application.commit();
  expect(await job.erase({ id })).toBe(2);
  expect(await rowsWith(pool, marker)).toEqual([]);
});

it('stores no progress that is reported before an erasure commits', async () => {
  const [job, marker] = [await deploy(), randomUUID()];
  const id = await job.send(marker);
  const { receiptHandle } = await start(job);
  const application = await openParty(database);
  await application.begin();
  expect(await job.erase({ id }, application.client)).toBe(1);
  await report(job, receiptHandle, marker);
  await application.commit();
  expect(await rowsWith(pool, marker)).toEqual([]);
});

it.each(['group', 'id'])('erases by %s the progress from before a redrive', async (way) => {
  const [job, marker] = [await deploy(), randomUUID()];
  const messageIds = [await job.send('ada', { messageGroupId: 'ada' })];
  const { receiptHandle } = await start(job);
  await report(job, receiptHandle, marker);
  await trunkline.deadLetterMessage({ queueName: job.name, receiptHandle, reason: 'no' });
  await trunkline.redriveMessages({ queueName: 'failed-jobs', messageIds });
  const [{ messageId: id = '' } = {}] = await Array.fromAsync(job.list());
  expect(await job.erase(way === 'id' ? { id } : { group: 'ada' })).toBe(1);
  expect(await rowsWith(pool, marker)).toEqual([]);
});

it.each(['group', 'command'])(
  'erases by %s a job that is redriven during the search, and whose notice has failed',
  async (way) => {
    const [job, marker] = [await deploy(withHook), randomUUID()];
    const id = await job.send(marker, { messageGroupId: 'ada' });
    await failNext(job);
    const { receiptHandle } = await start(hookOf(job));
    await trunkline.deadLetterMessage({ queueName: hookOf(job).name, receiptHandle, reason: 'no' });
    // The lock stands for the time that the search of a large queue takes.
    const operator = await openParty(database);
    await operator.begin();
    await operator.client.query('lock table trunkline.archive_entries');
    const erasing = ways[way]?.(job, marker, []);
    await untilStatementsWait(pool);
    await operator.client.query(`select trunkline.redrive_messages('failed-jobs', $1::uuid[])`, [
      [id],
    ]);
    await operator.commit();
    await erasing;
    expect(await rowsWith(pool, marker)).toEqual([]);
  },
);

async function eraseDespiteLocks(job: Job, group: string): Promise<void> {
  await job.erase({ group }).catch((error: unknown) => {
    expect(error).toMatchObject({ code: 'ServiceUnavailable' });
    return eraseDespiteLocks(job, group);
  });
}

it.each(['', '.fifo'])(
  'loses no race with workers, dead-lettering and redrives in a job%s',
  async (suffix) => {
    const deadLetterQueueName = `${randomUUID()}${suffix}`;
    const job = await deploy({ ...withHook, deadLetterQueueName }, suffix);
    await job.sendBatch(Array(5).fill('neighbor'), { messageGroupId: 'bob' });
    let isRacing = true;
    const repeat = async (statement: string, queue: string) => {
      while (isRacing) {
        await pool.query(statement, [queue]);
      }
    };
    const racing = Promise.all([
      repeat(
        `select trunkline.fail_message($1, receipt_handle, body) from trunkline.receive_message($1)`,
        job.name,
      ),
      repeat(
        `select trunkline.redrive_messages($1, array(select message_id from trunkline.queue_messages where queue_name = $1))`,
        deadLetterQueueName,
      ),
    ]);
    try {
      for (let round = 0; round < 3; round += 1) {
        const marker = randomUUID();
        await job.sendBatch(Array(5).fill(marker), { messageGroupId: 'ada' });
        // It may give up on a lock, but it must never return while a job remains.
        await eraseDespiteLocks(job, 'ada');
        expect(await rowsWith(pool, marker)).toEqual([]);
      }
    } finally {
      isRacing = false;
      await racing;
    }
    const { rows } = await pool.query(
      'select body_json from trunkline.queue_messages where queue_name = any ($1)',
      [[job.name, deadLetterQueueName]],
    );
    expect(rows).toEqual(Array(5).fill({ body_json: 'neighbor' }));
  },
);

it('erases a customer as the page on personal data shows', async () => {
  const page = await readFile(
    new URL('../../../docs/guides/personal-data.md', import.meta.url),
    'utf8',
  );
  const [, example = ''] = /^```sql\n(.*?)^```$/ms.exec(page) ?? [];
  const marker = randomUUID();
  await pool.query(`
    create table customers as select 42 as id;
    select trunkline.create_queue('undelivered');
    select trunkline.create_queue('mails', '{"RedrivePolicy": {"deadLetterTargetArn": "undelivered", "maxReceiveCount": 1}}');
    select trunkline.set_archive_retention('mails', 3600);
    select trunkline.send('mails', '{"customer": 42, "to": "${marker}"}') from generate_series(1, 3);
    select trunkline.delete_message('mails', receipt_handle) from trunkline.receive_message('mails');
    select trunkline.dead_letter_message('mails', receipt_handle, 'bounced') from trunkline.receive_message('mails');
    select trunkline.send('mails', '{"customer": 43}')`);
  expect(await rowsWith(pool, marker)).toHaveLength(3);
  await pool.query(example);
  expect(await rowsWith(pool, marker)).toEqual([]);
  expect(await rowsWith(pool, '""customer"": 43')).toHaveLength(1);
  expect((await pool.query('table customers')).rows).toEqual([]);
});
