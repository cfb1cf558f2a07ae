import { expect, it } from 'vitest';
import { exclusively } from '../../../src/testing/exclusively.ts';
import { advanceTime } from '../../../src/testing/time.ts';
import { advanceCommitHorizon, foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openSession } from '../../support/sessions.ts';
import { call, createQueue, send } from '../../support/sql-api-calls.ts';
import { storeMany } from './reports.ts';

const database = useDatabase();
const { pool } = database;

/** Lets whole minutes pass without any maintenance. */
const skip = (minutes: number) =>
  exclusively(pool, 'trunkline', (client) => advanceTime(client, minutes * 60, 0));

const sample = (minutesAhead = 0) =>
  pool.query(
    `select trunkline._sample_statistics(null, -1, -1, clock_timestamp() + make_interval(mins => $1))`,
    [minutesAhead],
  );

const fill = (queue: string, count: number) =>
  pool.query(`select trunkline.send_message($1, 'x') from generate_series(1, $2)`, [queue, count]);

/** Receives messages, and passes each to a function. */
const handle = (queue: string, count: number, name: string, rest = '', on: Connection = pool) =>
  on.query(
    `select trunkline.${name}($1, receipt_handle${rest}) from trunkline.receive_message($1, $2::integer)`,
    [queue, count],
  );

const finish = (queue: string, count: number, on?: Connection) =>
  handle(queue, count, 'delete_message', '', on);

/** Returns the four counts and the share, for an objective of five minutes. */
async function objectiveOf(queue: string, endedMinutesAgo?: number): Promise<unknown[]> {
  const { rows } = await pool.query({
    text: `select on_time::integer, late::integer, failed::integer, overdue::integer, share_on_time
      from trunkline.queue_objective($1, '-infinity', now() - make_interval(mins => $2), '5 minutes')`,
    values: [queue, endedMinutesAgo],
    rowMode: 'array',
  });
  return rows[0] ?? [];
}

async function timedCount(queue: string, since = '-infinity'): Promise<number> {
  const [row] = await call<{ message_count: string }>(pool, 'queue_latency', {
    queue_name: queue,
    since,
  });
  return Number(row?.message_count);
}

async function withDeadLetters(): Promise<string> {
  const RedrivePolicy = { deadLetterTargetArn: await createQueue(pool), maxReceiveCount: 5 };
  return await createQueue(pool, { RedrivePolicy });
}

it('counts each message once, before and after maintenance', async () => {
  const queue = await withDeadLetters();
  expect(await objectiveOf(queue)).toEqual([0, 0, 0, 0, null]);
  await fill(queue, 5);
  await send(pool, queue, 'not due', { delay_seconds: 900 });
  await skip(10);
  await finish(queue, 2);
  await handle(queue, 1, 'dead_letter_message', `, 'Bad'`);
  await handle(queue, 2, 'fail_message', `, 'Down', 3600`);
  await fill(queue, 6);
  await finish(queue, 5);
  const canceled = await send(pool, queue, 'canceled');
  await pool.query('select trunkline.cancel_messages($1, array[$2::uuid])', [
    queue,
    canceled.message_id,
  ]);
  for (const step of [async () => {}, sample, () => foldAllCountDeltas(pool)]) {
    await step();
    expect(await objectiveOf(queue)).toEqual([5, 2, 1, 2, 0.5]);
  }
});

it('takes the time from the tag', async () => {
  const queue_name = await createQueue(pool);
  const tag = (value: string) =>
    call(pool, 'tag_queue', { queue_name, tags: { 'trunkline:finish-within': value } });
  await fill(queue_name, 1);
  await skip(10);
  await tag('9m');
  expect(await call(pool, 'queue_objective', { queue_name })).toMatchObject([{ overdue: '1' }]);
  expect(await call(pool, 'queue_objective', { queue_name, within: '11 min' })).toMatchObject([
    { overdue: '0' },
  ]);
  await tag('off');
  await expect(call(pool, 'queue_objective', { queue_name })).rejects.toThrow('has no objective');
});

it('counts an expired message as a miss, whether or not it has been removed', async () => {
  const queue = await createQueue(pool, { MessageRetentionPeriod: 600 });
  await fill(queue, 2);
  await skip(20);
  expect(await objectiveOf(queue)).toEqual([0, 0, 0, 2, 0]);
  await pool.query('select trunkline._expire_messages(100)');
  expect(await objectiveOf(queue)).toEqual([0, 0, 2, 0, 0]);
  await sample();
  expect(await objectiveOf(queue, 10)).toEqual([0, 0, 0, null, null]);
});

it('estimates the overdue messages of a large queue', async () => {
  const queue_name = await createQueue(pool);
  await storeMany(pool, queue_name, 12_000);
  const overdue = (within: string) => call(pool, 'queue_objective', { queue_name, within });
  expect(await overdue('0')).toMatchObject([{ overdue: '12000', is_estimate: true }]);
  expect(await overdue('1 day')).toMatchObject([{ overdue: '0' }]);
  await pool.query('truncate trunkline.messages');
  await call(pool, 'delete_queue', { queue_name });
});

it('never reports a past outage as a success, also once the history is hourly', async () => {
  const queues = [];
  for (let count = 0; count < 5; count++) {
    queues.push(await withDeadLetters());
  }
  const [healthy = '', retrying = '', paused = '', stalled = '', unsampled = ''] = queues;
  await fill(retrying, 2);
  await handle(retrying, 2, 'fail_message', `, 'Down', 3600`);
  await send(pool, paused, 'x', { message_group_id: 'acme' });
  await call(pool, 'pause_group', { queue_name: paused, message_group_id: 'acme' });
  await skip(10);
  await fill(paused, 1);
  await fill(healthy, 5);
  await finish(healthy, 3);
  await handle(healthy, 1, 'dead_letter_message', `, 'Bad'`);
  await sample();
  await skip(1);
  // Nothing that happens after the period shows these messages.
  for (const queue_name of [healthy, retrying, paused]) {
    await call(pool, 'purge_queue', { queue_name });
  }
  expect(await objectiveOf(healthy, 1)).toEqual([3, 0, 1, 0, 0.75]);
  const [lastMinute] = (
    await pool.query(`select date_trunc('minute', max(sampled_at)) + '1 minute' as until
      from trunkline.queue_statistics`)
  ).rows;
  const overdueThen = async (queue_name: string) =>
    await call(pool, 'queue_objective', { queue_name, ...lastMinute, within: '5 minutes' });
  expect(await overdueThen(healthy)).toMatchObject([{ overdue: '0', share_on_time: 0.75 }]);
  expect(await overdueThen(retrying)).toMatchObject([{ overdue: null }]);
  expect(await overdueThen(paused)).toMatchObject([{ overdue: null }]);

  await fill(stalled, 4);
  await finish(stalled, 1);
  await fill(unsampled, 1);
  await finish(unsampled, 1);
  await sample();
  // The workers stop, and maintenance with them.
  await fill(unsampled, 1);
  await skip(240);
  const expectOutages = async (minutesAgo: number) => {
    expect(await objectiveOf(healthy, minutesAgo)).toEqual([3, 0, 1, 0, 0.75]);
    expect(await objectiveOf(stalled, minutesAgo)).toEqual([1, 0, 0, 3, 0.25]);
    expect(await objectiveOf(unsampled, minutesAgo)).toEqual([1, 0, 0, null, null]);
  };
  await expectOutages(120);
  await finish(unsampled, 1);
  await sample();
  await expectOutages(120);
  await skip(3 * 1_440);
  await pool.query('select trunkline._reap_statistics(5000), trunkline._reap_timings(5000)');
  await expectOutages(3 * 1_440 + 120);
});

it('notices an outage that stopped maintenance and ended soon after the period', async () => {
  const [recovered, failing] = [await createQueue(pool), await withDeadLetters()];
  await fill(recovered, 2);
  await finish(recovered, 2);
  await sample();
  await fill(recovered, 1);
  await fill(failing, 1);
  await skip(20);
  await finish(recovered, 1);
  await handle(failing, 1, 'dead_letter_message', `, 'Too late'`);
  await sample();
  await skip(40);
  await fill(recovered, 1);
  await finish(recovered, 1);
  await sample();
  // The outage now lasts from 23:45 until 00:05, and the last sample is from 00:45.
  const { rows } = await pool.query(
    `select date_trunc('day', now(), 'UTC') - interval '4 days' as until,
      extract(epoch from now() - date_trunc('day', now(), 'UTC'))::float8 / 60 as minutes`,
  );
  const [{ until, minutes }] = rows;
  await skip(4 * 1_440 + minutes - 45);
  const untilMidnight = (queue_name: string) =>
    call(pool, 'queue_objective', { queue_name, since: '-infinity', until, within: '5 minutes' });
  for (const limit of [0, 5_000]) {
    await pool.query('select trunkline._reap_statistics($1), trunkline._reap_timings($1)', [limit]);
    expect(await untilMidnight(recovered)).toMatchObject([{ on_time: '2', overdue: null }]);
    expect(await untilMidnight(failing)).toMatchObject([{ overdue: null }]);
  }
});

it('has no share for a period with deletes from before 3.0.0', async () => {
  const queue = await createQueue(pool);
  await fill(queue, 2);
  await finish(queue, 1);
  await foldAllCountDeltas(pool);
  await pool.query('update trunkline.timing_statistics set latency = null where queue_name = $1', [
    queue,
  ]);
  await finish(queue, 1);
  expect(await objectiveOf(queue)).toEqual([null, null, 0, 0, null]);
});

it('keeps the timings of a queue that is purged before they are folded', async () => {
  const queue_name = await createQueue(pool);
  await fill(queue_name, 3);
  await finish(queue_name, 2);
  await call(pool, 'purge_queue', { queue_name });
  await foldAllCountDeltas(pool);
  expect(await timedCount(queue_name)).toBe(2);
});

it('times each delete once, in the minute of its commit, while a transaction is open', async () => {
  const queue = await createQueue(pool);
  const fifo = await createQueue(pool, { FifoQueue: true, ContentBasedDeduplication: true });
  await fill(queue, 7);
  await send(pool, fifo, 'x', { message_group_id: 'a' });
  await skip(1);
  const slow = await openSession(database);
  await slow.query('begin; savepoint handler');
  await finish(queue, 1, slow);
  await slow.query('release handler');
  await finish(queue, 2);
  await finish(fifo, 1);
  const importer = await openSession(database);
  await importer.query('begin');
  await send(importer, await createQueue(pool), 'row');

  await advanceCommitHorizon(pool);
  await sample();
  expect([await timedCount(queue), await timedCount(fifo)]).toEqual([2, 1]);
  await slow.query('commit');
  await pool.query(
    `select trunkline.delete_message_batch($1, array_agg(receipt_handle)) from trunkline.receive_message($1, 3)`,
    [queue],
  );
  expect(await objectiveOf(queue)).toEqual([6, 0, 0, 0, 1]);
  await sample(2);
  expect(await timedCount(queue, new Date(Date.now() + 61_000).toISOString())).toBe(4);

  await finish(queue, 1);
  await importer.query('commit');
  await foldAllCountDeltas(pool);
  expect([await timedCount(queue), await timedCount(fifo)]).toEqual([7, 1]);
});
