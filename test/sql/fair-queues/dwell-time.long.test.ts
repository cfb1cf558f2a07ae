import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue } from '../../support/dead-letters.ts';
import { createQueue, deleteMessages, receive } from '../../support/standard-calls.ts';
import { findNoisyGroups, noisyGroups, sendMany } from './fair-calls.ts';

/**
 * How long messages of a quiet tenant wait beside a noisy one. Time is moved by hand: each second the quiet tenant
 * sends one message, and consumers receive ten times ten messages.
 */

const database = useDatabase();
const { pool } = database;

const startMs = Date.UTC(2040, 0);
const receivesPerSecond = 10;

interface Course {
  isFair: boolean;
  backlog: number;
  seconds: number;
}

async function createSubject(hasDeadLetterQueue: boolean): Promise<string> {
  const queueId = await createQueue(pool);
  if (hasDeadLetterQueue) {
    await nameDeadLetterQueue(pool, queueId, await createQueue(pool), 3);
  }
  return queueId;
}

/** Returns the dwell time of each message of the quiet tenant in receives. Infinity: it was not received. */
async function dwellTimes(
  queueId: string,
  { isFair, backlog, seconds }: Course,
): Promise<number[]> {
  const at = (second: number) => new Date(startMs + second * 1_000);
  if (backlog > 0) {
    await sendMany(pool, queueId, 'noisy', backlog, { now: at(-60) });
  }
  const sentAtReceive = new Map<string, number>();
  const dwells = new Map<string, number>();
  let receives = 0;
  for (let second = 0; second < seconds; second += 1) {
    const body = `quiet ${second}`;
    await sendMany(pool, queueId, 'quiet', 1, { body, now: at(second) });
    sentAtReceive.set(body, receives);
    dwells.set(body, Number.POSITIVE_INFINITY);
    if (isFair && second % 2 === 1) {
      await findNoisyGroups(pool, queueId, at(second));
    }
    for (let time = 0; time < receivesPerSecond; time += 1) {
      receives += 1;
      const received = await receive(pool, queueId, { now: at(second + 0.5) });
      for (const message of received) {
        const sentAt = sentAtReceive.get(message.body);
        if (sentAt !== undefined) {
          dwells.set(message.body, receives - sentAt);
        }
      }
      await deleteMessages(
        pool,
        queueId,
        received.map(({ receiptHandle }) => receiptHandle),
      );
    }
  }
  return [...dwells.values()];
}

/** Until the noisy tenant is found, at the second run of the background work. */
const untilFound = 2;

describe.each([
  { kind: 'without a dead-letter queue', hasDeadLetterQueue: false },
  { kind: 'with a dead-letter queue', hasDeadLetterQueue: true },
])('On a queue $kind', { timeout: 120_000 }, ({ hasDeadLetterQueue }) => {
  it('a message of a quiet tenant waits no longer than without the backlog of another', async () => {
    const alone = await dwellTimes(await createSubject(hasDeadLetterQueue), {
      isFair: true,
      backlog: 0,
      seconds: 20,
    });
    expect(Math.max(...alone)).toBe(1);

    const queueId = await createSubject(hasDeadLetterQueue);
    const beside = await dwellTimes(queueId, { isFair: true, backlog: 50_000, seconds: 60 });
    expect(Math.max(...beside.slice(untilFound))).toBeLessThanOrEqual(2 * Math.max(...alone));
    expect(Math.max(...beside)).toBeLessThanOrEqual(untilFound * receivesPerSecond);
    expect(await noisyGroups(pool, queueId)).toEqual(['noisy']);
  });

  it('it waits behind the whole backlog when nobody finds the noisy tenant', async () => {
    const queueId = await createSubject(hasDeadLetterQueue);
    const course = { isFair: false, backlog: 5_000, seconds: 40 };
    expect(Math.min(...(await dwellTimes(queueId, course)))).toBe(Number.POSITIVE_INFINITY);
  });

  it('consumers get as many messages as ever when only those of the noisy tenant are left', async () => {
    const queueId = await createSubject(hasDeadLetterQueue);
    await sendMany(pool, queueId, 'noisy', 995, { now: new Date(startMs) });
    await sendMany(pool, queueId, 'quiet', 5, { now: new Date(startMs) });
    const now = new Date(startMs + 1_000);
    await findNoisyGroups(pool, queueId, now);
    expect(await noisyGroups(pool, queueId)).toEqual(['noisy']);
    for (let time = 1; time <= 100; time += 1) {
      const received = await receive(pool, queueId, { now });
      expect(received).toHaveLength(10);
      const quiet = received.filter(({ body }) => body === 'quiet');
      expect(quiet).toHaveLength(time === 1 ? 5 : 0);
    }
    expect(await receive(pool, queueId, { now })).toEqual([]);
  });
});
