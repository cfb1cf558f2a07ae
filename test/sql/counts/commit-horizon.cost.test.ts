import { describe, expect, it } from 'vitest';
import {
  advanceCommitHorizon,
  foldAllCountDeltas,
  foldCountDeltas,
  reapQueueTombstones,
} from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { serviceNamed } from '../../support/maintenance-services.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import {
  countMessages,
  countRows,
  createQueue,
  deleteQueue,
  paths,
  receive,
  receiveCallOn,
  send,
} from '../../support/standard-calls.ts';

const until = { timeout: 60_000, interval: 20 };

const database = useDatabase();
const { pool } = database;

interface Progress {
  version: string;
  hidden_sample: string;
}

async function progressOf(queueId: string): Promise<Progress | undefined> {
  const { rows } = await pool.query<Progress>(
    `select version, hidden_sample from trunkline.queue_progress
    where queue_id = $1 order by version desc limit 1`,
    [queueId],
  );
  return rows[0];
}

/** As after this time without traffic. */
async function letSamplesAge(queueId: string, seconds: number): Promise<void> {
  await pool.query(
    `update trunkline.queue_progress
    set sampled_at = sampled_at - make_interval(secs => $2), watched_until = watched_until - make_interval(secs => $2)
    where queue_id = $1`,
    [queueId, seconds],
  );
}

describe('A fold', () => {
  it('folds a bounded number of deltas at a time, and keeps counts exact', async () => {
    const queueId = await createQueue(pool);
    await foldCountDeltas(pool, queueId);
    for (let count = 0; count < 25; count += 1) {
      await send(pool, queueId, ['a']);
    }
    const folds: { folded: number; hasMore: boolean }[] = [];
    await expect
      .poll(async () => {
        const { rows } = await pool.query<{ folded: string; has_more: boolean }>(
          'select folded, has_more from trunkline._advance_commit_horizon(10)',
        );
        const [fold] = rows;
        if (Number(fold?.folded) > 0) {
          folds.push({ folded: Number(fold?.folded), hasMore: fold?.has_more ?? false });
        }
        expect(await countMessages(pool, queueId)).toMatchObject({ visible: 25 });
        return folds.reduce((sum, { folded }) => sum + folded, 0);
      }, until)
      .toBe(25);
    expect(folds).toEqual([
      { folded: 10, hasMore: true },
      { folded: 10, hasMore: true },
      { folded: 5, hasMore: false },
    ]);
  });

  it('keeps no totals of a queue that is gone, and removes messages that were committed late', async () => {
    const queueId = await createQueue(pool);
    const late = await openSession(database);
    await late.query('begin');
    await send(late, queueId, ['late']);
    const longAgo = new Date('2020-01-01T00:00:00Z');
    await deleteQueue(pool, queueId, longAgo);
    for (let round = 1; round <= 3; round += 1) {
      await reapQueueTombstones(pool, 10);
    }
    const { rows: tombstones } = await pool.query(
      'select from trunkline.queue_tombstones where queue_id = $1',
      [queueId],
    );
    expect(tombstones).toEqual([]);
    await late.query('commit');
    await foldCountDeltas(pool, queueId);
    expect(await progressOf(queueId)).toBeUndefined();
    await reapQueueTombstones(pool, 10);
    expect(await countRows(pool, queueId)).toBe(0);
  });
});

describe('A rescan', () => {
  it('waits while the commit horizon is advanced', async () => {
    const queueId = await createQueue(pool);
    await send(pool, queueId, ['passed']);
    await foldCountDeltas(pool, queueId);
    // As a clock that was set back leaves it.
    await pool.query(
      `update trunkline.queue_progress
      set visible_from = (select max(horizon_at) from trunkline.commit_horizon) where queue_id = $1`,
      [queueId],
    );
    await send(pool, queueId, ['another']);
    const advancing = await openSession(database);
    await advancing.query('begin');
    await advanceCommitHorizon(advancing);
    const lowered: string[] = [];
    const rescan = await serviceNamed(pool, 'rescan low-water marks', (id) => lowered.push(id));
    const run = rescan.runOnce();
    await expect
      .poll(async () => {
        const { rows } = await pool.query(
          `select from pg_stat_activity
          where datname = current_database() and wait_event_type = 'Lock' and query like '%rescan low-water marks%'`,
        );
        return rows.length;
      })
      .toBe(1);
    await advancing.query('commit');
    await run;
    expect(lowered).toEqual([queueId]);
  });
});

describe('The sample of messages in flight', () => {
  it('does not write the sample again while it is the same', async () => {
    const queueId = await createQueue(pool);
    await send(pool, queueId, ['a', 'b', 'c']);
    await receive(pool, queueId, { limit: 2, visibilityTimeoutSeconds: 600 });
    await foldCountDeltas(pool, queueId);
    await letSamplesAge(queueId, 3);
    const before = await progressOf(queueId);
    expect(before).toMatchObject({ hidden_sample: '2' });
    await advanceCommitHorizon(pool);
    expect(await progressOf(queueId)).toEqual(before);
    await receive(pool, queueId, { limit: 1, visibilityTimeoutSeconds: 600 });
    await advanceCommitHorizon(pool);
    expect(await progressOf(queueId)).toMatchObject({ hidden_sample: '3' });
  });

  it.each(paths)(
    'saves %s receives the count, also in a queue that is only received from',
    async (path) => {
      const receiveCall = receiveCallOn(path, 1, 600);
      const queueId = await createQueue(pool);
      await send(pool, queueId, Array(6_000).fill('a'));
      await receive(pool, queueId, { limit: 5_000, visibilityTimeoutSeconds: 600 });
      await foldCountDeltas(pool, queueId);
      await letSamplesAge(queueId, 60);
      const session = await openSession(database);
      await session.query('set plan_cache_mode = force_generic_plan');
      await pagesOf(session, receiveCall, [queueId]);
      await advanceCommitHorizon(pool);

      // Nobody has looked at the queue for a minute. The receive counts, and has it looked at again.
      await letSamplesAge(queueId, 60);
      const counted = await pagesOf(session, receiveCall, [queueId]);
      for (let round = 1; round <= 3; round += 1) {
        await expect
          .poll(async () => {
            await advanceCommitHorizon(pool);
            return await pagesOf(session, receiveCall, [queueId]);
          }, until)
          .toBeLessThan(counted / 5);
        await letSamplesAge(queueId, 3);
      }
    },
  );
});

it('reads as much beside ten thousand idle queues as beside none', async () => {
  // The samples of the earlier tests' queues would otherwise become due between the measurements.
  await foldAllCountDeltas(pool);
  await pool.query(`update trunkline.queue_progress set watched_until = '-infinity'`);
  const queueId = await createQueue(pool);
  const session = await openSession(database);
  async function measure(): Promise<number> {
    await foldCountDeltas(pool, queueId);
    await send(pool, queueId, ['a']);
    await pagesOf(session, 'trunkline._advance_commit_horizon()');
    await send(pool, queueId, ['a']);
    // Otherwise the machine's speed would decide in which call the session first plans and takes a sample.
    await letSamplesAge(queueId, 3);
    return await pagesOf(session, 'trunkline._advance_commit_horizon()');
  }
  await measure();
  const alone = await measure();
  await pool.query(
    `with made as (
      insert into trunkline.queues (account_id, name)
      select '000000000000', 'idle-' || number from generate_series(1, 10000) as number
      returning id
    )
    insert into trunkline.queue_progress (queue_id, in_flight_sample, hidden_sample, sampled_at)
    select made.id, 0, 0, clock_timestamp() - interval '30 seconds' from made`,
  );
  await pool.query('analyze trunkline.queue_progress, trunkline.queues');
  // New statistics invalidate cached plans, and planning reads the catalog.
  await measure();
  expect(await measure()).toBeLessThan(alone + 40);
});
