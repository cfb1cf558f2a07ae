import { expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, paths, receiveCallOn, send } from '../../support/standard-calls.ts';
import { createFullQueue, foldAt, holdMany, quota } from './full-queue.ts';
import { useMovedTime } from './moved-time.ts';

const { database, pool, now, pass } = useMovedTime();

/** The first calls of a session also read the catalog. */
async function leastPages(call: string, queueId: string): Promise<number> {
  const session = await openSession(database);
  const read = () => pagesOf(session, call, [queueId, now()]);
  return Math.min(await read(), await read(), await read());
}

it.each(paths)('does not count near the quota on the %s path', async (path) => {
  const { queueId } = await createFullQueue(pool, now());
  const receiveUnder = (limit: number) =>
    receiveCallOn(path, 1, 30, { inFlightLimit: `${limit}`, now: '$2' });
  pass(2);
  expect(await leastPages(receiveUnder(quota + 100), queueId)).toBeLessThan(100);
  pass(1);
  expect(await leastPages(receiveUnder(quota + 100), queueId)).toBeGreaterThan(300);
});

it('refuses a full queue without counting, while it is sampled and after it has become idle', async () => {
  const { queueId } = await createFullQueue(pool, now());
  await pool.query('analyze trunkline.messages');
  // The last fold comes between two samples, and changes none of their figures.
  pass(1);
  await send(pool, queueId, ['last'], { now: now() });
  await foldAt(pool, now());

  // EXPLAIN reports nothing about a receive that fails.
  const headroom = `trunkline._counted_headroom($1, ${quota}, $2)`;
  for (const seconds of [1, 2, 2, 2, 2, 2, 2, 2, 600]) {
    pass(seconds);
    await advanceCommitHorizon(pool, now());
    const { rows } = await pool.query(`select ${headroom} as room`, [queueId, now()]);
    expect(rows).toEqual([{ room: 0 }]);
    expect(await leastPages(headroom, queueId)).toBeLessThan(30);
  }
});

it('stops sampling a full queue that is idle', async () => {
  await createFullQueue(pool, now());
  for (let runs = 0; runs < 6; runs += 1) {
    pass(2);
    await advanceCommitHorizon(pool, now());
  }
  const { rows } = await pool.query('select trunkline._is_in_use($1)', [now()]);
  expect(rows).toEqual([{ _is_in_use: false }]);
});

it('does not read the deltas that maintenance has left', async () => {
  const queueId = await createQueue(pool);
  await send(pool, queueId, Array(10).fill('body'), { now: now() });
  await holdMany(pool, queueId, 1_100, now());
  await foldAt(pool, now());
  await pool.query(
    'insert into trunkline.count_deltas (queue_id, added, removed) select $1, 0, 0 from generate_series(1, 100000)',
    [queueId],
  );
  await pool.query('analyze trunkline.count_deltas');
  const call = receiveCallOn('short', 1, 30, { inFlightLimit: `${quota}`, now: '$2' });
  for (const seconds of [5, 60]) {
    pass(seconds);
    expect(await leastPages(call, queueId)).toBeLessThan(300);
  }
});
