import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Job } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { call } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, start, failNext } = jobHarness(database);

type Totals = { firstSentAt?: Date | undefined; totalAttempts?: number | undefined };

async function totalsIn(view: string, id: string): Promise<Totals> {
  const { rows } = await pool.query<Totals>(
    `select first_sent_at as "firstSentAt", total_attempts as "totalAttempts"
    from trunkline.${view} where message_id = $1`,
    [id],
  );
  return onlyItem(rows);
}

/** Moves a message's send into the past, so that no later time can equal it. */
async function backdate(id: string): Promise<Date> {
  const { rows } = await pool.query<{ sent_at: Date }>(
    `update trunkline.messages set sent_at = date_trunc('second', sent_at) - interval '1 minute'
    where message_id = $1 returning sent_at`,
    [id],
  );
  return onlyItem(rows).sent_at;
}

/** Returns a job that has failed for good twice, and waits after its second retry. */
async function retriedTwice(suffix = '', options = {}) {
  const job = await deploy({ attempts: 1, ...options }, suffix);
  const id = await job.send('a', suffix ? { messageGroupId: 'g' } : {});
  const firstSentAt = await backdate(id);
  for (const totalAttempts of [1, 2]) {
    await failNext(job);
    const totals = { firstSentAt, totalAttempts };
    expect(await job.status(id)).toMatchObject({
      phase: 'dead_lettered',
      receiveCount: 1,
      ...totals,
    });
    await job.retry(id);
    expect(await job.status(id)).toMatchObject({ phase: 'queued', receiveCount: 0, ...totals });
    expect(await totalsIn('queue_messages', id)).toEqual(totals);
  }
  return { job, id, firstSentAt };
}

async function succeed(job: Job<unknown>): Promise<void> {
  const { receiptHandle } = await start(job);
  await trunkline.deleteMessage({ queueName: job.name, receiptHandle });
}

describe('the totals of a retried job', () => {
  const deleteWith = (statement: string) => async (job: Job<unknown>) =>
    pool.query(statement, [job.name, [(await start(job)).receiptHandle]]);
  const general = (isAutocommit: boolean) =>
    `select trunkline._delete_messages(trunkline._find_queue($1, 'any'), $2, ${isAutocommit})`;

  const endings: Record<string, (job: Job<unknown>, id: string) => Promise<unknown>> = {
    'the short path of a delete': succeed,
    'the general path': deleteWith(general(false)),
    "the server's path": deleteWith(general(true)),
    'a cancel': async (job, id) => (await start(job)) && job.cancel(id),
    'a discard': async (job, id) => (await failNext(job)) && job.discard(id),
  };

  async function expectArchived({
    job,
    id,
    firstSentAt,
  }: Awaited<ReturnType<typeof retriedTwice>>) {
    const totals = { firstSentAt, totalAttempts: 3 };
    const status = await job.status(id);
    expect(status).toMatchObject({ receiveCount: 1, ...totals });
    expect(Number(status.sentAt)).toBeGreaterThan(Number(firstSentAt));
    expect(await totalsIn('archived_messages', id)).toEqual(totals);
    expect(await totalsIn('archive_timings', id)).toEqual(totals);
  }

  it.each(Object.entries(endings))('reach the archive through %s', async (_, end) => {
    const retried = await retriedTwice();
    await end(retried.job, retried.id);
    await expectArchived(retried);
  });

  it.each([
    ['in a FIFO queue', '.fifo', {}],
    ['with a hook', '', { onFailed() {} }],
  ])('survive a failure %s, which restarts its retention', async (_, suffix, options) => {
    const retried = await retriedTwice(suffix, options);
    await succeed(retried.job);
    await expectArchived(retried);
  });

  it('start afresh under the new ID of a redrive or a replay', async () => {
    const { job, id } = await retriedTwice();
    const expectFresh = async () => {
      const { rows } = await pool.query(
        `select first_sent_at = sent_at as is_first, total_attempts
        from trunkline.queue_messages where queue_name = $1`,
        [job.name],
      );
      expect(rows).toEqual([{ is_first: true, total_attempts: 0 }]);
    };
    await job.cancel(id);
    await pool.query('select trunkline.replay_messages($1, array[$2::uuid])', [job.name, id]);
    await expectFresh();
    await job.clear({ phase: 'queued' });

    const failed = await job.send('b');
    await failNext(job);
    await job.retry(failed);
    await failNext(job);
    const { deadLetterQueueName } = await job.status(failed);
    await pool.query('select trunkline.redrive_messages($1, array[$2::uuid])', [
      deadLetterQueueName,
      failed,
    ]);
    await expectFresh();
  });
});

describe('another send of the key', () => {
  async function retriedWithKey() {
    const job = await deploy({ attempts: 1 });
    const id = await job.send('a', { key: 'k' });
    const firstSentAt = await backdate(id);
    await failNext(job);
    await job.retry(id);
    return { job, id, totals: { firstSentAt, totalAttempts: 1 } };
  }

  it.each(['keep', 'replace'])('keeps the first send, with %s', async (on_conflict) => {
    const job = await deploy();
    const id = await job.send('a', { key: 'k' });
    const firstSentAt = await backdate(id);
    await call(pool, 'send_keyed_message', {
      queue_name: job.name,
      message_key: 'k',
      message_body: '"b"',
      on_conflict,
    });
    expect(await job.status(id)).toMatchObject({ firstSentAt, totalAttempts: 0 });
  });

  it.each([false, true])(
    'passes the totals to a copy only if that replaces the job (%s)',
    async (runs) => {
      const { job, id, totals } = await retriedWithKey();
      // A send copies a job that has been due for a while, and leaves the original to receives.
      await pool.query(
        `update trunkline.message_keys set first_sent_at = first_sent_at - interval '1 s'`,
      );
      await pool.query(
        `update trunkline.messages set visible_at = visible_at - interval '1 s' where message_id = $1`,
        [id],
      );
      const session = await openSession(database);
      await session.query('begin');
      await job.send('b', { key: 'k' }, session);
      if (runs) {
        await succeed(job);
      }
      await session.query('commit');
      const { rows } = await pool.query(
        'select sent_at, first_sent_at, total_attempts from trunkline.queue_messages where queue_name = $1',
        [job.name],
      );
      const { sent_at, first_sent_at, total_attempts } = onlyItem(rows);
      expect({ firstSentAt: first_sent_at, totalAttempts: total_attempts }).toEqual(
        runs ? { firstSentAt: sent_at, totalAttempts: 0 } : totals,
      );
    },
  );
});

it('reads the totals in the statement of the status, and none for a message that is gone', async () => {
  const job = await deploy();
  const id = await job.send('a');
  const session = await openSession(database);
  await session.query('begin');
  let statements = 0;
  const counted = {
    query(text: string, values: readonly unknown[]) {
      statements += 1;
      return session.query(text, [...values]);
    },
  };
  expect(await job.status(id, counted)).toMatchObject({ totalAttempts: 0 });
  expect(statements).toBe(1);
  expect(await job.status(randomUUID(), counted)).toMatchObject({
    firstSentAt: undefined,
    totalAttempts: undefined,
  });
});
