import { expect, it } from 'vitest';
import { z } from 'zod';
import { DeadLetterError } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, work, start, failNext } = jobHarness(database);
const failed = { phase: 'dead_lettered' } as const;

it.for(['', '.fifo'])('retries a failed job%s under its ID, with its errors', async (suffix) => {
  const job = await deploy({ attempts: 1 }, suffix);
  const id = await job.send('a', { messageGroupId: 'group' });
  for (let round = 0; round < 2; round += 1) {
    expect(await failNext(job, 'declined')).toBe('dead_lettered');
    expect(await job.retry(id)).toBe(true);
    expect(await job.retry(id)).toBe(false);
    expect(await job.status(id)).toMatchObject({ phase: 'queued', receiveCount: 0 });
  }
  const { receiptHandle } = await start(job);
  await trunkline.deleteMessage({ queueName: job, receiptHandle });
  await pool.query(
    `select trunkline._reap_message_locations(1000, null, now() + interval '1 hour')`,
  );
  expect(await job.status(id)).toMatchObject({
    phase: 'done',
    errors: [{ error: 'declined' }, { error: 'declined' }],
  });
});

it('finds a retried job in a copy whose sequence is behind', async () => {
  const job = await deploy({ attempts: 1 });
  const rewind = () => pool.query(`select setval('trunkline.messages_id_seq', 1)`);
  await pool.query(`select setval('trunkline.messages_id_seq', 5000)`);
  const id = await job.send('a');
  for (let round = 0; round < 2; round += 1) {
    await rewind();
    await failNext(job);
    expect((await job.status(id)).phase).toBe('dead_lettered');
    await rewind();
    expect(await job.retry(id)).toBe(true);
    expect((await job.status(id)).phase).toBe('queued');
  }
});

it('ends a backoff, but leaves a reminder and a running job alone', async () => {
  const job = await deploy();
  const reminder = await job.send('later', { delaySeconds: 600 });
  const id = await job.send('now');
  const fail = await start(job);
  expect([await job.retry(reminder), await job.retry(id)]).toEqual([false, false]);
  await fail();
  expect([await job.discard(id), await job.retry(id)]).toEqual([false, true]);
  await start(job);
  expect(await job.status(id)).toMatchObject({ phase: 'running', receiveCount: 2 });
});

it("discards a failed job into its own archive, and touches no other job's", async () => {
  const [job, other] = [await deploy({ attempts: 1 }), await deploy({ attempts: 1 })];
  const [id, otherId] = [await job.send('mine'), await other.send('theirs')];
  await failNext(job, 'declined');
  await failNext(other);
  expect([await job.retry(otherId), await job.discard(otherId)]).toEqual([false, false]);
  expect(await job.cancel(id)).toBe(false);
  expect(await listed(job, failed)).toEqual(['mine dead_lettered']);
  expect([await job.discard(id), await job.discard(id), await job.retry(id)]).toEqual([
    true,
    false,
    false,
  ]);
  await pool.query(
    `select trunkline._reap_message_locations(1000, null, now() + interval '1 hour')`,
  );
  expect(await job.status(id)).toMatchObject({ phase: 'canceled', lastError: 'declined' });
  expect(await listed(job, { phase: 'canceled' })).toEqual(['mine canceled']);
  expect(await listed(other, failed)).toEqual(['theirs dead_lettered']);
  const archive = `select archive_id from trunkline.queues where name = 'failed-jobs'`;
  expect((await pool.query(archive)).rows).toEqual([{ archive_id: null }]);
});

it('still gives a new ID in a plain redrive', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('a');
  await failNext(job);
  await trunkline.redriveMessages({ queueName: 'failed-jobs', messageIds: [id] });
  expect((await job.status(id)).phase).toBe('unknown');
  expect(await job.list().next()).toMatchObject({ value: { errors: [] } });
});

it('retries in a transaction, and throws meanwhile', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('a');
  await failNext(job);
  const session = await openSession(database);
  await session.query('begin');
  expect(await job.retry(id, session)).toBe(true);
  await expect(job.discard(id)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  await session.query('rollback');
  expect((await job.status(id)).phase).toBe('dead_lettered');
  await expect(job.retry('7')).rejects.toThrow('must be a UUID');
  await expect(job.retry({ id } as never)).rejects.toThrow('messageId');
});

it('lists jobs by phase and group, with their values', async () => {
  const job = await deploy({ attempts: 2, schema: z.string().transform((text) => `<${text}>`) });
  await job.send('dead', { messageGroupId: 'a' });
  await failNext(job, 'first', 0);
  await failNext(job);
  await job.send('done');
  await trunkline.deleteMessage({
    queueName: job,
    receiptHandle: (await start(job)).receiptHandle,
  });
  await job.send('retrying', { messageGroupId: 'a' });
  await failNext(job);
  await job.send('running');
  await start(job);
  await trunkline.sendMessage({ queueName: job.name, messageBody: '7' });

  expect(await listed(job)).toEqual([
    '<retrying> retrying',
    '<running> running',
    'undefined queued',
  ]);
  expect(await listed(job, { group: 'a' })).toEqual(['<retrying> retrying']);
  for (const phase of ['running', 'retrying', 'done'] as const) {
    expect(await listed(job, { phase })).toEqual([`<${phase}> ${phase}`]);
  }
  expect(await listed(job, { ...failed, group: 'a' })).toEqual(['<dead> dead_lettered']);
  expect(await listed(job, { ...failed, group: 'b' })).toEqual([]);
  await expect(listed(job, { phase: 'failed' as never })).rejects.toThrow("'failed'");
});

it('needs its grants on the dead-letter queue', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('a');
  await failNext(job, new Error('secret'));
  const role = `admin_${job.name.slice(0, 8)}`;
  const grant = (queue: string, privileges: string) =>
    pool.query('select trunkline.grant_queues($1, $2, $3)', [role, queue, privileges]);
  await pool.query(`create role ${role}`);
  await grant(job.name, '{receive}');
  const session = await openSessionAs(database, role);
  await expect(job.retry(id, session)).rejects.toThrow('queue failed-jobs');
  await expect(job.discard(id, session)).rejects.toThrow('queue failed-jobs');
  const trace = () => session.query('select trunkline.message_stack_trace($1, $2)', [job.name, id]);
  await expect(trace()).rejects.toThrow('queue failed-jobs');
  expect(await job.status(id, session)).toMatchObject({
    phase: 'dead_lettered',
    stackTrace: undefined,
  });

  await grant('failed-jobs', '{receive}');
  await expect(job.retry(id, session)).rejects.toThrow('may not send');
  expect((await job.status(id, session)).stackTrace).toContain('failures.integration.test');
  await pool.query(
    `revoke execute on function trunkline.message_stack_trace(text, text) from ${role}`,
  );
  expect(await job.status(id, session)).toMatchObject({
    lastError: 'secret',
    stackTrace: undefined,
  });
  await grant(job.name, '{send}');
  expect(await job.retry(id, session)).toBe(true);
  await pool.query(`drop owned by ${role}; drop role ${role}`);
});

function chargeCard(Failure: new (message: string) => Error): never {
  throw new Failure('Declined\n    at secret (/card/4242:1:1)\nby the bank');
}

it.for([Error, DeadLetterError])(
  'stores the frames of %o apart from the error',
  async (Failure) => {
    const job = await deploy({ attempts: 1, handler: () => chargeCard(Failure) });
    const id = await job.send('a');
    const worker = work([job]);
    await expect.poll(() => job.status(id)).toMatchObject(failed);
    await worker.stop();
    const { stackTrace, lastError } = await job.status(id);
    expect(lastError).toBe('Declined\n    at secret (/card/4242:1:1)\nby the bank');
    expect(stackTrace).toMatch(/^at chargeCard \(.*(\nat .*)+$/);
    expect(stackTrace).not.toContain('4242');
    const search = trunkline.searchMessages({
      queueName: 'failed-jobs',
      filter: { text: 'chargeCard' },
    });
    expect(await search.next()).toMatchObject({ done: true });
    await job.retry(id);
    await job.cancel(id);
    expect(await job.status(id)).toMatchObject({ phase: 'canceled', stackTrace });
  },
);

it.for([Error, DeadLetterError])('stores no frames of %o without recordErrors', async (Failure) => {
  const job = await deploy({ attempts: 1, handler: () => chargeCard(Failure) });
  const id = await job.send('a');
  work([job], { recordErrors: false });
  await expect.poll(() => job.status(id)).toMatchObject({ ...failed, stackTrace: undefined });
});

it('bounds a stack trace, and gives it to no later error', async () => {
  const queueName = await deploy();
  const messageId = await queueName.send('a');
  const { receiptHandle } = await start(queueName);
  const error = Object.assign(new Error('a'), { stack: '    at deep (/a.js:1:1)\n'.repeat(1_000) });
  const session = await openSession(database);
  await session.query('begin');
  await trunkline.recordMessageError({ queueName, receiptHandle, error }, session);
  const { stackTrace = '' } = await queueName.status(messageId, session);
  expect(stackTrace).toMatch(/^(at deep \(\/a.js:1:1\)\n?){200,204}$/);
  await session.query(`select trunkline.fail_message($1, $2, 'b')`, [
    queueName.name,
    receiptHandle,
  ]);
  await session.query('commit');
  expect(await queueName.status(messageId)).toMatchObject({
    lastError: 'b',
    stackTrace: undefined,
  });
});
