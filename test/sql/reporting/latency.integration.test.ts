import { expect, it } from 'vitest';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
  send,
} from '../../support/sql-api-calls.ts';
import { hours } from '../rules/queue.ts';
import { rulesIn } from '../rules/rule.ts';
import { deletes, deleting } from '../rules/ways.ts';
import { pass } from './passing-time.ts';

const database = useDatabase();
const { pool } = database;
const rule = rulesIn(database);
const { deploy, failNext } = jobHarness(database);

const about = (seconds: number) =>
  expect.toSatisfy((value: number) => Math.abs(value / seconds - 1) < 0.05, `about ${seconds}`);

async function latencyOf(queue: string, within: string | null = null, since = '-infinity') {
  await foldAllCountDeltas(pool);
  const { rows } = await pool.query(
    `select message_count::integer as count, share_within as share,
      date_part('epoch', p50) as p50, date_part('epoch', p95) as p95, date_part('epoch', p99) as p99
    from trunkline.queue_latency($1, $2, within => $3)`,
    [queue, since, within],
  );
  return rows[0];
}

const fill = (queue: string, count: number) =>
  pool.query(`select trunkline.send_message($1, 'x') from generate_series(1, $2)`, [queue, count]);

async function finish(queue: string, count = 1): Promise<void> {
  const messages = await receive(pool, queue, { max_number_of_messages: count });
  expect(messages).toHaveLength(count);
  await call(pool, 'delete_message_batch', {
    queue_name: queue,
    receipt_handles: messages.map((message) => message.receipt_handle),
  });
}

const unknown = { p50: null, p95: null, p99: null, share: null };

rule('The latency has all attempts, but not the delay', deletes, deleting, async (queue, way) => {
  await queue.send('a', { delay: queue.isFifo ? 0 : 9 * hours });
  await queue.pass(queue.isFifo ? 0 : 9 * hours);
  await queue.send('b');
  await queue.pass(hours);
  await queue.handles(hours);
  await queue.pass(2 * hours);
  const handles = await queue.handles(2 * hours);
  await queue.pass(hours);
  expect(await queue.accepts(way, handles)).toBe(true);
  expect(await latencyOf(queue.name)).toMatchObject({
    count: 2,
    p50: about(4 * hours),
    p99: about(4 * hours),
  });
});

it('has the percentiles of a period, and the share within a time', async () => {
  const queue = await createQueue(pool);
  expect(await latencyOf(queue, '1 hour')).toEqual({ count: 0, ...unknown });
  await fill(queue, 100);
  for (const [seconds, count] of [
    [280, 90],
    [40, 8],
    [9_680, 2],
  ] as const) {
    await pass(pool, seconds);
    await finish(queue, count);
  }
  expect(await latencyOf(queue)).toEqual({
    count: 100,
    p50: about(280),
    p95: about(320),
    p99: about(10_000),
    share: null,
  });
  const shares = [];
  for (const within of ['0', '5 minutes', '1 hour', '1 year']) {
    shares.push((await latencyOf(queue, within)).share);
  }
  expect(shares).toEqual([0, 0.9, 0.98, 1]);
  const anHourAgo = new Date(Date.now() - 3_600_000).toISOString();
  expect(await latencyOf(queue, '1 hour', anHourAgo)).toMatchObject({ count: 2, share: 0 });
});

it('includes a backoff, a postponement and both kinds of pause', async () => {
  const queue_name = await createQueue(pool, { DelaySeconds: 900 });
  const group = { queue_name, message_group_id: 'acme' };
  const take = async () => ({
    queue_name,
    receipt_handle: (await receiveOne(pool, queue_name)).receipt_handle,
  });
  await send(pool, queue_name, 'x', { message_group_id: 'acme' });
  await call(pool, 'pause_group', group);
  await pass(pool, 900 + 1_000);
  await call(pool, 'resume_group', group);
  await call(pool, 'release_message', { ...(await take()), delay_seconds: 1_000 });
  await pass(pool, 1_000);
  await call(pool, 'fail_message', { ...(await take()), error: 'x', retry_in_seconds: 1_000 });
  await call(pool, 'pause_queue', { queue_name });
  await pass(pool, 2_000);
  await call(pool, 'resume_queue', { queue_name });
  await finish(queue_name);
  expect(await latencyOf(queue_name)).toMatchObject({ count: 1, p50: about(4_000) });
});

it('counts from the due time of a failed job that a newer one has replaced', async () => {
  const job = await deploy();
  await job.send({}, { key: 'a' });
  await failNext(job);
  await pass(pool, 1_000);
  await job.send({}, { key: 'a' });
  await pass(pool, 1_000);
  await finish(job.name);
  expect(await latencyOf(job.name)).toMatchObject({ count: 1, p50: about(2_000) });
});

it('starts again in a dead-letter queue, and leaves the message out of its source', async () => {
  const dead = await createQueue(pool);
  const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount: 1 };
  const queue = await createQueue(pool, { RedrivePolicy });
  await fill(queue, 1);
  await receiveOne(pool, queue);
  await pass(pool, 5_000);
  await receive(pool, queue);
  await pass(pool, 1_000);
  await finish(dead);
  expect(await latencyOf(queue)).toMatchObject({ count: 0 });
  expect(await latencyOf(dead)).toMatchObject({ count: 1, p50: about(1_000) });
});

it('has no figures for what 2.0.0 has deleted, also in an hour that has later deletes', async () => {
  const queue = await createQueue(pool);
  await fill(queue, 6);
  await pass(pool, 1_000);
  await finish(queue, 2);
  await foldAllCountDeltas(pool);
  await pool.query('update trunkline.timing_statistics set latency = null where queue_name = $1', [
    queue,
  ]);
  expect(await latencyOf(queue, '1 hour')).toEqual({ count: null, ...unknown });

  // These were deleted before the upgrade, but are folded after it.
  await finish(queue, 3);
  await pool.query('update trunkline.count_deltas set timings = timings[:][1:2]');
  expect(await latencyOf(queue, '1 hour')).toEqual({ count: null, ...unknown });

  await deleteMessage(pool, queue, (await receiveOne(pool, queue)).receipt_handle);
  await pass(pool, 3 * 86_400);
  await pool.query('select trunkline._reap_timings(5000)');
  expect(await latencyOf(queue, '1 hour')).toMatchObject({ count: 1, p50: about(1_000), share: 1 });
  const { rows } = await pool.query(
    `select message_count::integer, date_part('epoch', waiting_p50) as waiting
    from trunkline.queue_timings($1, '-infinity')`,
    [queue],
  );
  expect(rows).toEqual([{ message_count: 6, waiting: about(1_000) }]);
});
