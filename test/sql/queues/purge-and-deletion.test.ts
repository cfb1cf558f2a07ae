import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { openSession } from '../../support/sessions.ts';
import {
  bodiesOf,
  changeVisibility,
  countMessages,
  countRows,
  createQueue,
  deleteMessages,
  deleteQueue,
  purgeQueue,
  receive,
  receiveOne,
  send,
} from '../../support/standard-calls.ts';

const database = useDatabase();
const { pool } = database;

const queueGone = { code: 'TQ001' };

async function change(queueId: string, receiptHandle: string | null, timeoutSeconds = 30) {
  return await changeVisibility(pool, queueId, [{ receiptHandle, timeoutSeconds }]);
}

/** A queue with one message in flight. */
async function queueInFlight(visibilityTimeoutSeconds = 3_600) {
  const queueId = await createQueue(pool);
  await send(pool, queueId, ['a']);
  const message = await receiveOne(pool, queueId, { visibilityTimeoutSeconds });
  return { queueId, ...message };
}

describe('A purge', () => {
  it('removes visible, delayed and in-flight messages', async () => {
    const { queueId } = await queueInFlight();
    await send(pool, queueId, ['visible', 'delayed'], { delaysSeconds: [0, 60] });
    const purgedId = await purgeQueue(pool, queueId);
    expect(await receive(pool, purgedId)).toEqual([]);
    expect(await countMessages(pool, purgedId)).toEqual({ visible: 0, inFlight: 0, delayed: 0 });
    await send(pool, purgedId, ['afterwards']);
    expect(await bodiesOf(receive(pool, purgedId))).toEqual(['afterwards']);
  });

  it('never returns a message whose send began before and commits after it', async () => {
    const queueId = await createQueue(pool);
    const sender = await openSession(database);
    await sender.query('begin');
    await send(sender, queueId, ['late']);
    const purgedId = await purgeQueue(pool, queueId);
    await sender.query('commit');
    expect(await countRows(pool, queueId)).toBe(1);
    expect(await receive(pool, purgedId)).toEqual([]);
    expect(await countMessages(pool, purgedId)).toEqual({ visible: 0, inFlight: 0, delayed: 0 });
    await expect(receive(pool, queueId)).rejects.toMatchObject(queueGone);
  });

  it('deletes nothing, without an error, by a handle from before the purge', async () => {
    const { queueId, receiptHandle } = await queueInFlight();
    const purgedId = await purgeQueue(pool, queueId);
    expect(await deleteMessages(pool, purgedId, [receiptHandle])).toEqual(['missing']);
    expect(await change(purgedId, receiptHandle)).toEqual(['missing']);
  });

  it('keeps the attributes of the queue', async () => {
    const queueId = await createQueue(pool, { visibility_timeout_seconds: 7 });
    const purgedId = await purgeQueue(pool, queueId);
    const { rows } = await pool.query('select * from trunkline.queues where id = $1', [purgedId]);
    expect(rows[0]).toMatchObject({ visibility_timeout_seconds: 7 });
  });

  it('refuses a purge within 60 seconds of the one before', async () => {
    const start = new Date('2030-01-01T00:00:00Z');
    const later = (seconds: number) => new Date(start.getTime() + seconds * 1000);
    const queueId = await purgeQueue(pool, await createQueue(pool), start);
    await expect(purgeQueue(pool, queueId, later(59))).rejects.toMatchObject({ code: 'TQ003' });
    await purgeQueue(pool, queueId, later(60));
  });

  it('ignores the cooldown of a purge that is dated over a minute ahead', async () => {
    const start = new Date('2030-01-01T00:00:00Z');
    const earlier = (seconds: number) => new Date(start.getTime() - seconds * 1000);
    const queueId = await purgeQueue(pool, await createQueue(pool), start);
    await expect(purgeQueue(pool, queueId, earlier(60))).rejects.toMatchObject({ code: 'TQ003' });
    const purgedId = await purgeQueue(pool, queueId, earlier(61));
    await expect(purgeQueue(pool, purgedId, earlier(60))).rejects.toMatchObject({ code: 'TQ003' });
  });

  it('purges once when two come at the same time', async () => {
    const queueId = await createQueue(pool);
    const first = await openSession(database);
    await first.query('begin');
    await purgeQueue(first, queueId);
    const second = purgeQueue(pool, queueId);
    const refused = expect(second).rejects.toMatchObject(queueGone);
    await untilStatementsWait(pool, '_purge_queue');
    await first.query('commit');
    await refused;
  });
});

describe('A deleted queue', () => {
  const calls: [string, (queueId: string) => Promise<unknown>][] = [
    ['send', (queueId) => send(pool, queueId, ['a'])],
    ['receive', (queueId) => receive(pool, queueId)],
    ['delete message', (queueId) => deleteMessages(pool, queueId, ['any'])],
    ['change visibility', (queueId) => change(queueId, 'any')],
    ['purge', (queueId) => purgeQueue(pool, queueId)],
    ['delete again', (queueId) => deleteQueue(pool, queueId)],
  ];

  it.each(calls)('does not exist for: %s', async (_name, call) => {
    const { queueId } = await queueInFlight();
    await deleteQueue(pool, queueId);
    await expect(call(queueId)).rejects.toMatchObject(queueGone);
  });

  it('exists again, unchanged, when its deletion is rolled back', async () => {
    const { queueId, receiptHandle } = await queueInFlight();
    const session = await openSession(database);
    await session.query('begin');
    await deleteQueue(session, queueId);
    await session.query('rollback');
    expect(await deleteMessages(pool, queueId, [receiptHandle])).toEqual(['deleted']);
  });

  it('is empty when it is created again, also after a late commit', async () => {
    const name = 'created-anew';
    const before = await createQueue(pool, {}, name);
    const sender = await openSession(database);
    await sender.query('begin');
    await send(sender, before, ['late']);
    await deleteQueue(pool, before);
    const after = await createQueue(pool, {}, name);
    await sender.query('commit');
    expect(await receive(pool, after)).toEqual([]);
    expect(await countMessages(pool, after)).toEqual({ visible: 0, inFlight: 0, delayed: 0 });
  });
});
