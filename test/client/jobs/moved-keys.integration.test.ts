import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Call, callerOf, startAdminPort } from '../../admin/console/console-port.ts';
import { commandsFor } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { runTask, runTasks } from '../../support/move-tasks.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { rowsWith } from '../../support/stored-text.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, start, failNext } = jobHarness(database);
const { run, runJson } = commandsFor(database, { allowsRemarks: true });
const key = 'booking 7';

let adminPort: Awaited<ReturnType<typeof startAdminPort>>;
const call: Call = (...request) => callerOf(adminPort.url)(...request);
beforeAll(async () => {
  adminPort = await startAdminPort(database);
});
afterAll(() => adminPort.close());

/** A job without an archive, so that nothing hides a loss, and with a dead-letter queue of its own. */
async function deployAlone(attempts = 1) {
  const dead = await createQueue(pool);
  const job = await deploy({ attempts, deadLetterQueueName: dead, archiveRetentionSeconds: 0 });
  const fail = async (value: string, options = {}) => {
    const id = await job.send(value, { key, ...options });
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      await failNext(job, 'failed', 0);
    }
    return id;
  };
  return { job, dead, fail };
}

type Setting = Awaited<ReturnType<typeof deployAlone>>;

async function column(name: string, queueName: string): Promise<string[]> {
  const { rows } = await pool.query(
    `select ${name} as value from trunkline.messages
    where queue_id = (select id from trunkline.queues where name = $1) order by id`,
    [queueName],
  );
  return rows.map(({ value }) => value);
}

const valuesIn = (queueName: string) => column('body::json', queueName);

async function redrive(queueName: string, destinationQueueName?: string): Promise<string[]> {
  const messageIds = await column('message_id', queueName);
  const results = await trunkline.redriveMessages({ queueName, messageIds, destinationQueueName });
  return results.map(({ outcome }) => outcome);
}

/** Finishes the jobs that are due, one at a time, and returns their values. */
async function runAll({ name: queueName }: Setting['job']): Promise<string[]> {
  const [message] = await trunkline.receiveMessages({ queueName });
  if (message === undefined) {
    return [];
  }
  await trunkline.deleteMessage({ queueName, receiptHandle: message.receiptHandle });
  return [JSON.parse(message.body), ...(await runAll({ name: queueName } as Setting['job']))];
}

const countsOf = ({ done, superseded = 0 }: Record<string, number>) => [done, superseded];
const tally = (outcomes: string[]) =>
  ['redriven', 'superseded'].map((wanted) => outcomes.filter((each) => each === wanted).length);

/** Each returns how many jobs it has moved, and how many it has skipped as superseded. */
const moves: Record<string, (setting: Setting) => Promise<unknown>> = {
  redrive_messages: async ({ dead }) => tally(await redrive(dead)),
  async 'job.retry'({ job, dead }) {
    const outcomes: string[] = [];
    for (const id of await column('message_id', dead)) {
      outcomes.push((await job.retry(id)) ? 'redriven' : 'superseded');
    }
    return tally(outcomes);
  },
  async 'a move task'({ dead }) {
    let isRunning = true;
    const result = runJson(['redrive', dead]).finally(() => (isRunning = false));
    while (isRunning) {
      await runTasks(pool, { limit: 2 });
      await sleep(50);
    }
    const { moved, status, superseded = 0 } = await result;
    expect(status).toBe('COMPLETED');
    return [moved, superseded];
  },
  'trunkline redrive --keep-ids': async ({ dead }) =>
    countsOf(await runJson(['redrive', dead, '--keep-ids'])),
  async "the console's redrive"({ dead }) {
    const body = { filter: {}, isDryRun: false };
    return countsOf((await call(`queues/${dead}/messages/redrive`, { body })).body.counts);
  },
  async "the console's move"({ job, dead }) {
    const body = { ids: await column('id', dead), to: job.name };
    return countsOf((await call(`queues/${dead}/messages/move`, { body })).body);
  },
};

describe.each(Object.entries(moves))('%s', (_, move) => {
  it('moves the failed jobs of a key oldest first, and within reach of the key', async () => {
    const setting = await deployAlone();
    const { job, fail } = setting;
    const failAll = async () => [await fail('1'), await fail('2'), await fail('3')];
    await failAll();
    expect(await move(setting)).toEqual([3, 0]);
    expect(await runAll(job)).toEqual(['1', '2', '3']);
    for (const remove of [
      () => job.cancel({ key }),
      () => job.erase({ key }),
      () => trunkline.cancelKeyedMessage({ queueName: job, messageKey: key }),
      async () => job.cancel(await job.send('4', { key })),
    ]) {
      await failAll();
      await move(setting);
      await remove();
      expect(await listed(job)).toEqual([]);
    }
  });

  it('leaves a job whose key has a newer one that is queued, running or retrying', async () => {
    const setting = await deployAlone(2);
    const { job, dead, fail } = setting;
    await fail('old');
    await job.send('new', { key });
    expect(await move(setting)).toEqual([0, 1]);
    const failRunning = await start(job);
    expect(await move(setting)).toEqual([0, 1]);
    await failRunning();
    expect(await move(setting)).toEqual([0, 1]);
    expect([await valuesIn(dead), await valuesIn(job.name)]).toEqual([['old'], ['new']]);
    await job.cancel({ key });
    expect(await move(setting)).toEqual([1, 0]);
  });
});

it('counts superseded jobs in a dry run, and in the words of each result', async () => {
  const { job, dead, fail } = await deployAlone();
  await fail('old');
  await fail('other', { key: 'other' });
  await job.send('new', { key });
  const skipped = '1 superseded by a newer job with the same key.\n';
  expect((await run(['redrive', dead, '--dry-run'])).output).toBe(
    `2 messages match. To be skipped: ${skipped}`,
  );
  expect((await run(['redrive', dead, '--keep-ids'])).output).toBe(
    `1 message redriven. Skipped: ${skipped}`,
  );
});

it('orders jobs by their sends, and not by their failures', async () => {
  const { job, dead, fail } = await deployAlone();
  const first = await fail('1');
  await fail('2');
  await job.retry(first);
  await failNext(job);
  expect(await valuesIn(dead)).toEqual(['2', '1']);
  await redrive(dead);
  expect(await runAll(job)).toEqual(['1', '2']);
});

it('takes a retried job for the newest once its key has been sent again', async () => {
  const { job, fail } = await deployAlone();
  const [first, second] = [await fail('1'), await fail('2')];
  await job.retry(first);
  await job.send('3', { key });
  expect(await job.retry(second)).toBe(false);
});

it.for([
  ['replace', 0],
  ['keep', 1],
] as const)(
  'keeps the errors of a retried job only with its value (%s)',
  async ([onConflict, rowCount]) => {
    const { job } = await deployAlone(2);
    const address = `${onConflict}@example.com`;
    const id = await job.send('first', { key });
    await failNext(job, new Error(`No mailbox ${address}`), 0);
    await failNext(job, new Error(`Still no mailbox ${address}`), 0);
    await job.retry(id);
    expect(await job.send('second', { key, onConflict })).toBe(id);
    expect(await rowsWith(pool, address)).toHaveLength(rowCount);
  },
);

it('moves only the newest job if it would overtake the others', async () => {
  const { job, dead, fail } = await deployAlone();
  await fail('1');
  await fail('2', { priority: 2 });
  expect(await redrive(dead)).toEqual(['superseded', 'redriven']);
  expect([await runAll(job), await valuesIn(dead)]).toEqual([['2'], ['1']]);
});

it('gives an older job no attempt after a newer one has arrived', async () => {
  const { job, fail } = await deployAlone(2);
  const [first, second] = [await fail('1'), await fail('2')];
  await job.retry(first);
  await failNext(job);
  await job.retry(second);
  expect(await listed(job)).toHaveLength(2);
  expect(await job.retry(first)).toBe(false);
  await trunkline.expediteMessages({ queueName: job, messageIds: [first] });
  expect(await runAll(job)).toEqual(['2']);
});

it('keeps the jobs of a shared dead-letter queue apart', async () => {
  const { job, dead, fail } = await deployAlone();
  const other = await deploy({ attempts: 1, deadLetterQueueName: dead });
  await fail('mine');
  await other.send('theirs', { key });
  await failNext(other);
  await other.send('newer', { key });
  expect(await redrive(dead)).toEqual(['redriven', 'superseded']);
  expect(await job.cancel({ key })).toBe(true);
});

it('keeps the key and its age in a plain queue, and in the dead-letter queue of that', async () => {
  const { job, dead, fail } = await deployAlone();
  const last = await createQueue(pool);
  const RedrivePolicy = { deadLetterTargetArn: last, maxReceiveCount: 1 };
  const parked = await createQueue(pool, { RedrivePolicy });
  await fail('old');
  await job.send('new', { key });
  await redrive(dead, parked);
  await failNext({ name: parked });
  expect(await redrive(last, job.name)).toEqual(['superseded']);
  await job.cancel({ key });
  expect(await redrive(last, job.name)).toEqual(['redriven']);
  expect(await job.cancel({ key })).toBe(true);
});

it('orders the dead letters of earlier releases by their first send', async () => {
  const { job, dead } = await deployAlone();
  await job.send('old', { key });
  await start(job);
  const [id] = await column('id', job.name);
  await call(`queues/${job.name}/messages/move`, {
    body: { ids: [id], to: dead, takesInFlight: true },
  });
  await job.send('new', { key });
  await pool.query(
    `update trunkline.messages set key_sent_at = null, sent_at = now() where message_id = any ($1)`,
    [await column('message_id', dead)],
  );
  expect(await redrive(dead)).toEqual(['superseded']);
});

it('does not revive a canceled job whose worker has crashed', async () => {
  const [job, other] = [await deploy({ limits: { maxInFlightPerGroup: 1 } }), await deploy()];
  await job.send('canceled', { key });
  const { receiptHandle } = await start(job);
  await job.cancel({ key });
  await trunkline.changeMessageVisibility({ queueName: job, receiptHandle, visibilityTimeout: 0 });
  expect(await redrive(job.name, other.name)).toEqual(['superseded']);
  const ofOther = 'queue_id = (select id from trunkline.queues where name = $1)';
  const keys = await pool.query(`select from trunkline.message_keys where ${ofOther}`, [
    other.name,
  ]);
  expect(keys.rowCount).toBe(0);
});

it.for([false, true])('waits for no open send of a key (reaped: %s)', async (isReaped) => {
  const { job, dead, fail } = await deployAlone();
  await fail('old');
  await fail('free', { key: 'free' });
  await fail('outdated', { key: 'outdated' });
  await job.send('newer', { key: 'outdated' });
  if (isReaped) {
    await pool.query(`select trunkline._reap_message_keys(1000, null, now() + interval '1 hour')`);
  }
  const sender = await openSession(database);
  await sender.query('begin');
  await job.send('new', { key }, sender);
  expect(await redrive(dead)).toEqual(['locked', 'redriven', 'superseded']);

  await pool.query('select trunkline.start_message_move_task($1)', [dead]);
  expect((await runTask(pool)).dueInSeconds).toBeGreaterThan(0);
  await sender.query('commit');
  await runTasks(pool, { now: new Date(Date.now() + 5_000) });
  const { rows } = await pool.query(
    `select status, moved::integer, superseded::integer
    from trunkline.message_move_tasks join trunkline.message_move_progress on task_id = id
    where source_name = $1`,
    [dead],
  );
  expect(rows).toEqual([{ status: 'COMPLETED', moved: 0, superseded: 2 }]);
});

it('fails with 40001 if the key was sent after the snapshot', async () => {
  const { job, fail } = await deployAlone();
  const id = await fail('old');
  const session = await openSession(database);
  await session.query('begin isolation level repeatable read; select 1');
  await job.send('new', { key });
  await expect(job.retry(id, session)).rejects.toMatchObject({ code: '40001' });
});

it('hands keys, IDs, due times and backoffs to a renamed job', async () => {
  const [before, after] = [await deploy(), await deploy()];
  const retrying = await before.send('retrying', { key: 'retrying' });
  await failNext(before);
  const delayed = await before.send('delayed', { key, delaySeconds: 3 * 86_400 });
  await before.send('outdated', { key: 'moved on' });
  await after.send('newer', { key: 'moved on' });
  const dueTimes = await column('visible_at', before.name);
  const result = await runJson(['redrive', before.name, '--to', after.name, '--keep-ids']);
  expect(countsOf(result)).toEqual([2, 1]);
  expect((await column('message_id', after.name)).slice(1)).toEqual([retrying, delayed]);
  expect((await column('visible_at', after.name)).slice(1)).toEqual(dueTimes.slice(0, 2));
  expect(await after.send('changed', { key })).toBe(delayed);
  expect(await after.cancel({ key: 'retrying' })).toBe(true);
});
