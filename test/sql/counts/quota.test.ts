import { expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { openSession } from '../../support/sessions.ts';
import {
  changeVisibility,
  createQueue,
  deleteMessages,
  receive,
  send,
} from '../../support/standard-calls.ts';
import { createFullQueue, foldAt, quota } from './full-queue.ts';
import { useMovedTime } from './moved-time.ts';

const { database, pool, now, pass } = useMovedTime();

/** Returns the number of messages that a receive gets, or its error's code. */
function take(queueId: string): Promise<number | string> {
  const options = { limit: 1_000, visibilityTimeoutSeconds: 3_600, inFlightLimit: quota };
  return receive(pool, queueId, { ...options, now: now() }).then(
    (messages) => messages.length,
    (error) => error.code,
  );
}

it('finds the room of deletes that were folded just before maintenance paused', async () => {
  const { queueId, handles } = await createFullQueue(pool, now());
  await deleteMessages(pool, queueId, handles);
  // No sample is due yet.
  pass(1);
  await foldAt(pool, now());
  expect(await take(queueId)).toBe('TQ002');
  pass(13);
  await advanceCommitHorizon(pool, now());
  expect(await take(queueId)).toBe(100);
});

it('does not let an open transaction lift the quota', async () => {
  const { queueId, handles } = await createFullQueue(pool, now());
  const open = await openSession(database);
  const otherId = await createQueue(pool);
  await open.query('begin');
  await send(open, otherId, ['holds the fold back'], { now: now() });
  await deleteMessages(pool, queueId, handles.slice(0, 30));
  const taken = [];
  for (let samples = 0; samples < 3; samples += 1) {
    pass(2);
    await advanceCommitHorizon(pool, now());
    taken.push(await take(queueId));
  }
  expect(taken).toEqual([30, 'TQ002', 'TQ002']);
  await open.query('rollback');
});

it('finds the room of a changed visibility within two intervals, without maintenance', async () => {
  const { queueId, handles } = await createFullQueue(pool, now());
  const [first = null, second = null] = handles;
  pass(20);
  // Such a timeout is too long to need a delta.
  await changeVisibility(pool, queueId, [{ receiptHandle: first, timeoutSeconds: 60 }], now());
  expect(await take(queueId)).toBe('TQ002');
  pass(60);
  expect(await take(queueId)).toBe(1);

  await foldAt(pool, now());
  await changeVisibility(pool, queueId, [{ receiptHandle: second, timeoutSeconds: 0 }], now());
  pass(2.5);
  expect(await take(queueId)).toBe(1);
});
