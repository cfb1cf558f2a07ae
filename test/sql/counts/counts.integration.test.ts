import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import {
  countMessages,
  createQueue,
  deleteMessages,
  receive,
  send,
} from '../../support/standard-calls.ts';
import { advancedWithinMs, useMovedTime } from './moved-time.ts';

const { pool, now, pass } = useMovedTime();

/** For tests on the clock of the database, which the time of the others is far ahead of. */
const clockDatabase = useDatabase();

describe('Counts', () => {
  it('keeps counts exact at every moment of sends, deletes, rollbacks and folds', async () => {
    const { pool } = clockDatabase;
    const queueId = await createQueue(pool);
    const untilMs = performance.now() + 2_500;
    const isOver = () => performance.now() > untilMs && comparisons > 20;

    async function work(worker: number): Promise<void> {
      const session = await openSession(clockDatabase);
      for (let round = worker; !isOver(); round += 1) {
        await session.query('begin');
        await send(session, queueId, Array((round % 9) + 1).fill('a'), {
          delaysSeconds: Array((round % 9) + 1).fill(round % 4 === 0 ? 900 : 0),
        });
        const received = await receive(session, queueId, { visibilityTimeoutSeconds: 600 });
        const handles = received.slice(0, 5).map(({ receiptHandle }) => receiptHandle);
        await deleteMessages(session, queueId, handles);
        await session.query(round % 3 === 0 ? 'rollback' : 'commit');
      }
    }

    async function advanceHorizonOften(): Promise<void> {
      while (!isOver()) {
        await advanceCommitHorizon(pool);
        await sleep(5);
      }
    }

    let comparisons = 0;
    async function compare(): Promise<void> {
      // One statement, so one snapshot.
      const { rows } = await pool.query<Record<'counted' | 'stored', Record<string, number>>>(
        `with instant as materialized (select clock_timestamp() as at)
        select
          (
            select jsonb_build_object('visible', visible, 'in_flight', in_flight, 'delayed', delayed)
            from trunkline._queue_counts($1, instant.at)
          ) as counted,
          (
            select jsonb_build_object(
              'visible', count(*) filter (where visible_at <= instant.at),
              'in_flight', count(*) filter (where visible_at > instant.at and receive_count > 0),
              'delayed', count(*) filter (where visible_at > instant.at and receive_count = 0)
            )
            from trunkline.messages
            where queue_id = $1
          ) as stored
        from instant`,
        [queueId],
      );
      expect(rows[0]?.counted).toEqual(rows[0]?.stored);
      comparisons += 1;
    }

    async function compareOften(): Promise<void> {
      while (!isOver()) {
        await compare();
      }
    }

    const workers = Array.from({ length: 6 }, (_, worker) => work(worker));
    await Promise.all([...workers, advanceHorizonOften(), advanceHorizonOften(), compareOften()]);
    for (let round = 0; round < 5; round += 1) {
      await advanceCommitHorizon(pool);
      await compare();
    }
    expect(comparisons).toBeGreaterThan(20);
  });

  it('folds the deltas of a queue into one row', async () => {
    const queueId = await createQueue(pool);
    await send(pool, queueId, ['a', 'b', 'c'], { now: now() });
    await expect
      .poll(
        async () => {
          pass(1);
          await advanceCommitHorizon(pool, now());
          const { rows } = await pool.query(
            'select from trunkline.count_deltas where queue_id = $1',
            [queueId],
          );
          return rows.length;
        },
        { timeout: advancedWithinMs, interval: 5 },
      )
      .toBe(0);
    expect(await countMessages(pool, queueId, now())).toMatchObject({ visible: 3 });
  });
});
