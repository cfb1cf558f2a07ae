import { describe, expect, it } from 'vitest';
import type { Executor, Job } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { trunkline, deploy, start, failNext } = jobHarness(database);

const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index);
const inGroup = (messageGroupId: string) => ({ messageGroupId });
const remaining = { code: 'ServiceUnavailable', message: expect.stringMatching(/^Jobs .* remain/) };

/** Runs `between` after each statement, with the number of statements so far. */
function stepping(between: (statements: number) => Promise<unknown>): Executor {
  let statements = 0;
  return {
    async query(text, values) {
      const result = await database.pool.query(text, values);
      statements += 1;
      await between(statements);
      return result;
    },
  };
}

async function lock(messageId: string | undefined) {
  const holder = await openParty(database);
  await holder.begin();
  await holder.client.query('select from trunkline.messages where message_id = $1 for update', [
    messageId,
  ]);
  return holder;
}

it('cancels the queued, delayed, retrying and running jobs of a group, and no others', async () => {
  const [job, other] = [await deploy({ attempts: 2 }), await deploy()];
  await job.send('failed', inGroup('a'));
  await failNext(job, 'failed', 0);
  await failNext(job);
  const ids = [await job.send('retrying', inGroup('a'))];
  await failNext(job);
  ids.push(await job.send('running', inGroup('a')));
  await start(job);
  ids.push(await job.send('queued', inGroup('a')));
  ids.push(await job.send('delayed', { ...inGroup('a'), key: 'k', delaySeconds: 600 }));
  await job.send('neighbor', inGroup('ab'));
  await job.send('ungrouped');
  await other.send('stranger', inGroup('a'));

  expect(await job.cancel({ group: 'a' })).toBe(true);
  for (const id of ids) {
    expect(await job.status(id)).toMatchObject({ phase: 'canceled' });
  }
  expect(await listed(job)).toEqual(['neighbor queued', 'ungrouped queued']);
  expect(await listed(job, { phase: 'dead_lettered' })).toEqual(['failed dead_lettered']);
  expect(await listed(other)).toEqual(['stranger queued']);
  expect(await job.counts()).toMatchObject({ queued: 2, running: 0, retrying: 0 });
  expect(await job.statusOfKey('k')).toBeUndefined();
  expect(await job.cancel({ group: 'a' })).toBe(false);
});

it.each([
  { group: undefined },
  { group: null },
  { group: '' },
  { group: 1 },
  { group: ['a'] },
  { group: 'a\0' },
  { group: 'a'.repeat(257) },
  { group: 'a', key: undefined },
  { group: 'a', key: 'k' },
  { group: 'a', id: undefined },
  { group: 'a', phase: 'retrying' },
  {},
])('refuses %j, and cancels nothing', async (target) => {
  const job = await deploy();
  await job.sendEach([{ value: 1, ...inGroup('a') }, { value: 2 }]);
  await expect(job.cancel(target as never)).rejects.toThrow(TypeError);
  expect(await listed(job)).toHaveLength(2);
});

it('takes a key that is no valid group ID, and frees the slot of its running job', async () => {
  const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
  await job.send('running', { key: 'Acme Ltd' });
  await start(job);
  await job.send('waiting', { key: 'Acme Ltd' });
  expect(await job.cancel({ group: 'Acme Ltd' })).toBe(true);
  await job.send('later', { key: 'Acme Ltd' });
  await start(job);
  expect(await listed(job)).toEqual(['later running']);
});

it('cancels a keyed job together with the copy that its own transaction has made', async () => {
  const job = await deploy();
  await job.send('first', { key: 'k', ...inGroup('a') });
  await trunkline.transaction(async (tx) => {
    await job.send('second', { key: 'k', ...inGroup('a') }, tx);
    expect(await job.cancel({ group: 'a' }, tx)).toBe(true);
  });
  expect(await listed(job)).toEqual([]);
});

describe.each(['', '.fifo'])('on a queue named job%s', (suffix) => {
  it('cancels more jobs than one batch holds, and lets the group be used again', async () => {
    const job = await deploy({}, suffix);
    await job.sendBatch(numbers(1_100), inGroup('a'));
    await start(job);
    await job.send('other', inGroup('b'));
    expect(await job.cancel({ group: 'a' })).toBe(true);
    await start(job);
    await job.send('later', inGroup('a'));
    await start(job);
    expect(await listed(job)).toEqual(['other running', 'later running']);
  });

  it("commits or rolls back with the caller's transaction, whose own sends it sees", async () => {
    const job = await deploy({}, suffix);
    await job.send(1, inGroup('a'));
    const session = await openSession(database);
    for (const [end, left] of [
      ['rollback', ['1 queued']],
      ['commit', []],
    ] as const) {
      await session.query('begin');
      await job.send(2, inGroup('a'), session);
      expect(await job.cancel({ group: 'a' }, session)).toBe(true);
      await session.query(end);
      expect(await listed(job)).toEqual(left);
    }
  });

  it('outlasts a lock that it meets five times', async () => {
    const job = await deploy({}, suffix);
    const ids = await job.sendBatch(numbers(3), inGroup('a'));
    const holder = await lock(ids[1]);
    const executor = stepping(async (statements) => statements === 5 && (await holder.commit()));
    expect(await job.cancel({ group: 'a' }, executor)).toBe(true);
    expect(await listed(job)).toEqual([]);
  });
});

it('cancels the jobs around a lasting lock, and says that jobs remain', async () => {
  const job = await deploy();
  const ids = await job.sendBatch(numbers(1_100), inGroup('a'));
  const holder = await lock(ids[1_050]);
  await expect(job.cancel({ group: 'a' })).rejects.toMatchObject(remaining);
  expect(await listed(job)).toEqual(['1050 queued']);
  await holder.commit();
  expect(await job.cancel({ group: 'a' })).toBe(true);
});

describe('a FIFO group', () => {
  const receive = ({ name: queueName }: Pick<Job, 'name'>) =>
    trunkline.receiveMessages({ queueName });

  it('starts no job, even if its running one finishes during the cancel', async () => {
    const job = await deploy({}, '.fifo');
    await job.sendBatch(numbers(1_100), inGroup('a'));
    const { receiptHandle } = await start(job);
    const started: unknown[] = [];
    const executor = stepping(async () => {
      await trunkline.deleteMessageBatchOrIgnore({
        queueName: job.name,
        receiptHandles: [receiptHandle],
      });
      started.push(...(await receive(job)));
    });
    expect(await job.cancel({ group: 'a' }, executor)).toBe(true);
    expect(started).toEqual([]);
  });

  it('keeps the jobs in front of a locked one', async () => {
    const job = await deploy({}, '.fifo');
    const ids = await job.sendBatch(numbers(600), inGroup('a'));
    await start(job);
    const holder = await lock(ids[300]);
    await expect(job.cancel({ group: 'a' })).rejects.toMatchObject(remaining);
    await holder.commit();
    expect(await receive(job)).toEqual([]);
    const front = numbers(301).map((value) => `${value} ${value === 0 ? 'running' : 'queued'}`);
    expect((await listed(job)).slice(0, 301)).toEqual(front);
  });
});

it.each(['ID', 'key'])('cancels a job by %s after meeting a lock five times', async (form) => {
  const job = await deploy();
  const id = await job.send(1, { key: 'k' });
  await start(job);
  const holder = await lock(id);
  const executor = stepping(async (statements) => statements === 5 && (await holder.commit()));
  expect(await job.cancel(form === 'ID' ? id : { key: 'k' }, executor)).toBe(true);
});
