import { beforeAll, expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, receiveOne } from '../../support/sql-api-calls.ts';
import { sample, storeMany } from './reports.ts';

const database = useDatabase();
const { pool } = database;

// A lower limit lets a small queue be sampled.
beforeAll(async () => {
  await pool.query(
    'create or replace function trunkline._max_counted_hidden() returns bigint immutable return 25000',
  );
});

/** Applies `changes` to the messages of a new queue, and samples them. */
async function createSampledQueue(count: number, changes: string): Promise<string> {
  const name = await createQueue(pool);
  await storeMany(pool, name, count);
  await pool.query(
    `update trunkline.messages set ${changes} where queue_id = (select id from trunkline.queues where name = $1)`,
    [name],
  );
  await pool.query('vacuum analyze trunkline.messages');
  await foldAllCountDeltas(pool);
  return name;
}

/** Returns a function that counts the pages of a queue's row, with the clock stopped after its last receive. */
async function measureAfter(seconds: number, name: string) {
  const session = await openSession(database);
  const { rows } = await session.query(
    `select (coalesce(max(last_received_at), max(sampled_at)) + make_interval(secs => $2))::text as now
    from trunkline.queue_progress where queue_id = (select id from trunkline.queues where name = $1)`,
    [name, seconds],
  );
  await session.query(
    `create or replace function trunkline._clock() returns timestamptz language plpgsql stable
    as $$ begin return '${rows[0].now}'; end $$`,
  );
  return async (columns: string, view = 'queue_backlog'): Promise<number> => {
    const query = `select ${columns} from trunkline.${view} where queue_name = $1`;
    const read = async (): Promise<number> => pagesIn(await explain(session, query, [name]));
    // The first run also reads the catalog.
    return Math.min(await read(), await read(), await read());
  };
}

it('reads the messages in flight once for busy consumers, and twice for slow ones', async () => {
  const name = await createSampledQueue(
    20_000,
    `receive_count = 1, receipt_nonce = 'held', received_at = now(),
    visible_at = now() + case when id % 1000 = 0 then interval '-10 minutes' else '1 hour' end`,
  );
  const busy = await measureAfter(1, name);
  const pass = await busy('in_flight');
  expect(pass).toBeGreaterThan(300);
  expect(await busy('*')).toBeLessThan(pass + 150);
  expect(await busy('last_received_at, unattended_for')).toBeLessThan(40);

  const slow = await measureAfter(30, name);
  expect(await slow('*')).toBeLessThan(2 * pass + 150);
  expect(await slow('unattended_for')).toBeLessThan(40);
  expect(await slow('*', 'queue_problems')).toBeLessThan(150);
});

it('leaves the last receive to the samples while consumers hang, and misses none when they end', async () => {
  const name = await createSampledQueue(
    21_000,
    `receive_count = 1, receipt_nonce = 'held', received_at = now() - interval '5 minutes',
    visible_at = now() + case when id % 1000 = 0 then interval '-10 minutes' else '1 hour' end`,
  );
  /** Places the last sample and the end of the sampling, in seconds after the old receives. */
  const setProgress = (sampled: number, watched: number) =>
    pool.query(
      `update trunkline.queue_progress
      set sampled_at = last_received_at + make_interval(secs => $2), watched_until = last_received_at + make_interval(secs => $3)
      where queue_id = (select id from trunkline.queues where name = $1)`,
      [name, sampled, watched],
    );
  await setProgress(300, 310);
  const hung = await measureAfter(301, name);
  const pass = await hung('in_flight');
  expect(await hung('*')).toBeLessThan(pass + 150);
  expect(await hung('*', 'queue_problems')).toBeLessThan(150);

  // The queue is being sampled, so this receive leaves no delta.
  const { first_received_at } = await receiveOne(pool, name);
  for (const [sampled, watched] of [
    [300, 300.5],
    [290, 310],
  ] as const) {
    await setProgress(sampled, watched);
    const { rows } = await pool.query(
      'select last_received_at from trunkline.queue_backlog where queue_name = $1',
      [name],
    );
    expect(rows).toEqual([{ last_received_at: first_received_at }]);
  }
});

it('finds a receive whose message was visible again long before it committed', async () => {
  const name = await createSampledQueue(
    21_000,
    `receive_count = 1, receipt_nonce = 'held', received_at = now() - interval '5 minutes',
    visible_at = now() + interval '1 hour'`,
  );
  const ofQueue = 'queue_id = (select id from trunkline.queues where name = $1)';
  const find =
    'select trunkline._last_received_at(id, $2) as at from trunkline.queues where name = $1';
  const { rows } = await pool.query(
    `update trunkline.messages set received_at = now() - interval '1 minute', visible_at = now() - interval '59 seconds'
    where ${ofQueue} and id = (select min(id) from trunkline.messages where ${ofQueue})
    returning received_at as at`,
    [name],
  );
  const stale = new Date(Date.now() + 5_000);
  expect((await pool.query(find, [name, stale])).rows).toEqual(rows);
  await pool.query(
    `update trunkline.queue_progress set watched_until = $2::timestamptz + interval '10 seconds' where ${ofQueue}`,
    [name, stale],
  );
  await pool.query('select trunkline._sample_in_flight($1)', [stale]);
  expect((await pool.query(find, [name, stale])).rows).toEqual(rows);
});

it('reads no delayed message if the sample has none in flight', async () => {
  const name = await createSampledQueue(30_000, `visible_at = now() + interval '15 minutes'`);
  const pagesFor = await measureAfter(1, name);
  expect(await pagesFor('*')).toBeLessThan(150);
});

it.each([
  ['retrying', 'true'],
  ['delayed, but for one in flight', 'id % 30000 = 0'],
])('reads no hidden message for the age if they are %s', async (_, isInFlight) => {
  const name = await createSampledQueue(
    30_000,
    `received_at = case when ${isInFlight} then now() end, visible_at = now() + interval '15 minutes'`,
  );
  // There is only one sample a minute.
  await pool.query('delete from trunkline.queue_statistics');
  await sample(pool, new Date());
  const pagesFor = await measureAfter(60, name);
  expect(await pagesFor('*')).toBeLessThan(150);
});
