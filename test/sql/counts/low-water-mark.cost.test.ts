import { describe, expect, it } from 'vitest';
import { advanceCommitHorizon, rescanLowWaterMarks } from '../../support/background-work.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import {
  bodiesOf,
  createQueue,
  paths,
  receive,
  receiveCallOn,
  receiveOne,
  send,
} from '../../support/standard-calls.ts';
import { useMovedTime } from './moved-time.ts';

const { database, pool, now, pass, traffic, visibleFromMs, advanceHorizonUntil } = useMovedTime();

describe('The low-water mark', () => {
  it('follows the messages that are consumed', async () => {
    const queueId = await createQueue(pool);
    const startMs = now().getTime();
    await advanceHorizonUntil(queueId, startMs + 1);
    const before = await visibleFromMs(pool, queueId);
    pass(60);
    await advanceHorizonUntil(queueId, before + 60_000);
  });

  it('stops at a message that is visible', async () => {
    const queueId = await createQueue(pool);
    await send(pool, queueId, ['waits'], { now: now() });
    const waitsSinceMs = now().getTime();
    const other = await createQueue(pool);
    for (let round = 1; round <= 5; round += 1) {
      pass(10);
      await send(pool, queueId, ['behind'], { now: now() });
      await advanceHorizonUntil(other, now().getTime());
      await advanceCommitHorizon(pool, now());
    }
    expect(await visibleFromMs(pool, queueId)).toBe(waitsSinceMs);
    expect(await receiveOne(pool, queueId, { now: now() })).toMatchObject({ body: 'waits' });
  });

  it('is not held back by a snapshot that only reads', async () => {
    const queueId = await createQueue(pool);
    await traffic(queueId);
    const reader = await openSession(database);
    await reader.query('begin isolation level repeatable read');
    await reader.query('select count(*) from trunkline.messages');
    await advanceHorizonUntil(queueId, now().getTime() + 1);
    await reader.query('commit');
  });

  it('is held back by a transaction that has written', async () => {
    const queueId = await createQueue(pool);
    await traffic(queueId);
    const writer = await openSession(database);
    await writer.query('begin');
    await send(writer, queueId, ['open'], { now: now() });
    const sentAtMs = now().getTime();
    for (let round = 1; round <= 5; round += 1) {
      pass(10);
      await traffic(queueId);
      await advanceCommitHorizon(pool, now());
    }
    expect(await visibleFromMs(pool, queueId)).toBeLessThanOrEqual(sentAtMs);
    await writer.query('rollback');
    await advanceHorizonUntil(queueId, sentAtMs + 10_000);
  });

  it.each(paths)('keeps the cost of a %s receive the same under an old snapshot', async (path) => {
    const queueId = await createQueue(pool);
    const reader = await openSession(database);
    await reader.query('begin isolation level repeatable read');
    await reader.query('select count(*) from trunkline.messages');
    const receiver = await openSession(database);

    async function pagesOfReceive(): Promise<number> {
      await send(pool, queueId, ['measured'], { now: now() });
      return await pagesOf(receiver, receiveCallOn(path, 10, 30, { now: '$2' }), [queueId, now()]);
    }

    async function consume(count: number): Promise<number> {
      for (let done = 0; done < count; done += 500) {
        pass(1);
        await traffic(queueId, 500);
      }
      // Each second of waiting for other transactions leaves a consumed message behind the mark.
      let startMs: number;
      do {
        startMs = now().getTime();
        await advanceHorizonUntil(queueId, startMs);
      } while (now().getTime() - startMs > 20_000);
      return await pagesOfReceive();
    }

    // A session's first calls read the catalogue.
    await consume(500);
    const few = await consume(500);
    const many = await consume(10_000);
    // Without the mark it is thousands: a page for each consumed message or two.
    expect(many).toBeLessThan(few + 500);
    await reader.query('commit');
  });

  it('is lowered by a rescan when it has passed a message', async () => {
    const queueId = await createQueue(pool);
    await traffic(queueId);
    await advanceHorizonUntil(queueId, now().getTime());
    // As a clock that was set back does.
    const before = new Date((await visibleFromMs(pool, queueId)) - 5_000);
    await send(pool, queueId, ['passed'], { now: before });
    expect(await receive(pool, queueId, { now: now() })).toEqual([]);
    expect(await rescanLowWaterMarks(pool)).toContain(queueId);
    expect(await bodiesOf(receive(pool, queueId, { now: now() }))).toEqual(['passed']);
    expect(await rescanLowWaterMarks(pool)).toEqual([]);
  });
});
