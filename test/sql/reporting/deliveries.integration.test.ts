import { describe, expect, it } from 'vitest';
import { expireMessages, foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import { call, createQueue, receive, send } from '../../support/sql-api-calls.ts';
import { priorityOf } from '../lanes/tenant-queue.ts';
import { pass } from './passing-time.ts';

/** Timeouts, the age of the oldest message, and timings. */

const database = useDatabase();
const { pool } = database;

const kinds = [
  { kind: 'standard', attributes: {} },
  { kind: 'FIFO', attributes: { FifoQueue: true, ContentBasedDeduplication: true } },
];

async function scalar(query: string, ...values: unknown[]) {
  return Object.values((await pool.query(query, values)).rows[0])[0];
}

const timeoutsOf = (queue: string) =>
  scalar(
    'select sum(timed_out)::integer from trunkline.queue_history where queue_name = $1',
    queue,
  );

const minutesOf = (queue: string) =>
  scalar(
    'select round(extract(epoch from oldest_message_age) / 60)::integer from trunkline.queue_backlog where queue_name = $1',
    queue,
  );

async function timingsOf(queue: string, since = '-infinity', until = 'infinity') {
  const { rows } = await pool.query(
    `select key, case when key = 'message_count' then value::float8 else extract(epoch from value::interval)::float8 end as value
    from trunkline.queue_timings($1, $2, $3) as timings, json_each_text(to_json(timings))`,
    [queue, since, until],
  );
  return Object.fromEntries(rows.map(({ key, value }) => [key, value]));
}

const about = (seconds: number) =>
  expect.toSatisfy((value: number) => Math.abs(value / seconds - 1) < 0.1, `about ${seconds}`);

const fill = (queue: string, count: number) =>
  pool.query(
    'select trunkline.send_message($1, n::text, message_group_id => n::text) from generate_series(1, $2) as n',
    [queue, count],
  );

const take = async (queue: string, count: number) =>
  (await receive(pool, queue, { max_number_of_messages: count })).map(
    (each) => each.receipt_handle,
  );

const remove = (queue: string, handles: string[]) =>
  pool.query('select trunkline.delete_message_batch($1, $2)', [queue, handles]);

describe.each(kinds)('A $kind queue', ({ attributes }) => {
  async function withDeadLetters(maxReceiveCount: number) {
    const dead = await createQueue(pool, attributes);
    const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount };
    return { dead, queue: await createQueue(pool, { ...attributes, RedrivePolicy }) };
  }

  it('counts the deliveries that got no response, also the last one before a dead letter', async () => {
    const { queue, dead } = await withDeadLetters(2);
    await fill(queue, 6);
    const [deleted = '', failed, released] = await take(queue, 6);
    await remove(queue, [deleted]);
    await call(pool, 'fail_message', { queue_name: queue, receipt_handle: failed, error: 'x' });
    await call(pool, 'release_message', { queue_name: queue, receipt_handle: released });
    await pass(pool, 60);
    expect(await take(queue, 10)).toHaveLength(5);
    await pass(pool, 60);
    expect(await timeoutsOf(queue)).toBe(3);
    expect(await take(queue, 10)).toHaveLength(1);
    await take(dead, 10);
    await pass(pool, 60);
    expect([await timeoutsOf(queue), await timeoutsOf(dead)]).toEqual([8, 0]);
  });

  it('ages a message through its redeliveries, and anew as a dead letter', async () => {
    const { queue, dead } = await withDeadLetters(2);
    expect(await minutesOf(queue)).toBeNull();
    await fill(queue, 1);
    for (const minutes of [10, 20]) {
      await pass(pool, 600);
      await take(queue, 1);
      expect(await minutesOf(queue)).toBe(minutes);
    }
    await pass(pool, 60);
    await take(queue, 1);
    expect([await minutesOf(queue), await minutesOf(dead)]).toEqual([null, 0]);
    await pass(pool, 120);
    const handles = await take(dead, 1);
    expect(await minutesOf(dead)).toBe(2);
    await remove(dead, handles);
    await foldAllCountDeltas(pool);
    expect(await timingsOf(dead)).toMatchObject({ message_count: 1, waiting_p50: about(120) });
  });

  it('has the percentiles of waiting, without the delay, and of processing', async () => {
    const queue = await createQueue(pool, {
      ...attributes,
      DelaySeconds: 900,
      VisibilityTimeout: 43_200,
    });
    await fill(queue, 100);
    await pass(pool, 900 + 200);
    const early = await take(queue, 90);
    await pass(pool, 100);
    await remove(queue, early.slice(1));
    await remove(queue, early.slice(0, 1));
    await pass(pool, 700);
    const late = await take(queue, 10);
    await pass(pool, 400);
    await remove(queue, late.slice(2));
    await pass(pool, 7_000);
    await remove(queue, late.slice(0, 2));
    await foldAllCountDeltas(pool);
    expect(await timingsOf(queue)).toEqual({
      message_count: 100,
      waiting_p50: about(200),
      waiting_p95: about(1_000),
      waiting_p99: about(1_000),
      processing_p50: about(100),
      processing_p95: about(400),
      processing_p99: about(7_400),
    });
    const anHourAgo = new Date(Date.now() - 3_600_000).toISOString();
    expect(await timingsOf(queue, anHourAgo)).toMatchObject({ message_count: 2 });
    expect(await timingsOf(queue, '-infinity', anHourAgo)).toMatchObject({ message_count: 98 });
  });
});

it('counts timeouts once with priorities, in one delta without them, and at expiry', async () => {
  const queue = await createQueue(pool, { MessageRetentionPeriod: 600 });
  await fill(queue, 3);
  await take(queue, 3);
  await pass(pool, 60);
  await take(queue, 3);
  expect(
    (await pool.query('select timed_out from trunkline.count_deltas where timed_out > 0')).rows,
  ).toEqual([{ timed_out: 3 }]);
  await send(pool, queue, 'urgent', { message_attributes: JSON.stringify(priorityOf(1)) });
  await pass(pool, 60);
  expect(await take(queue, 10)).toHaveLength(4);
  await pass(pool, 600);
  expect(await timeoutsOf(queue)).toBe(6);
  await expireMessages(pool, 100);
  await pass(pool, 60);
  expect(await timeoutsOf(queue)).toBe(10);
});

it('finds the oldest message behind delayed ones, and one that commits after a sample', async () => {
  const queue = await createQueue(pool, { VisibilityTimeout: 600 });
  await pool.query(
    `select trunkline.send_message_batch($1, array_fill('a'::text, '{600}'), delay_seconds => array_fill(900, '{600}'))`,
    [queue],
  );
  expect(await minutesOf(queue)).toBeNull();
  await fill(queue, 1);
  await pass(pool, 120);
  await take(queue, 1);
  expect(await minutesOf(queue)).toBe(2);

  const [late, sender] = [await createQueue(pool), await openParty(database)];
  await sender.begin();
  await send(sender.client, late, 'late');
  await send(pool, late, 'early');
  await pool.query(
    `select trunkline._sample_statistics(null, -1, -1, now() + interval '1 minute')`,
  );
  await sender.commit();
  await take(late, 2);
  await pool.query(
    `update trunkline.messages set sent_at = sent_at - interval '3 minutes' where body = 'late'`,
  );
  expect(await minutesOf(late)).toBe(3);
});

it('keeps timeouts and timings by the hour, beyond the queue, for as long as the history', async () => {
  const queue = await createQueue(pool);
  for (let round = 0; round < 3; round += 1) {
    await fill(queue, 2);
    await take(queue, 2);
    await pass(pool, 60);
    await remove(queue, await take(queue, 2));
    await pass(pool, 60);
  }
  await call(pool, 'delete_queue', { queue_name: queue });
  const before = await timingsOf(queue);
  const reapAfter = async (days: number) => {
    await pass(pool, days * 86_400);
    await pool.query('select trunkline._reap_statistics(5000), trunkline._reap_timings(5000)');
    return await scalar(
      'select count(*)::integer from trunkline.timing_statistics where queue_name = $1',
      queue,
    );
  };
  expect(await reapAfter(3)).toBeOneOf([1, 2]);
  expect(await timingsOf(queue)).toEqual({ ...before, message_count: 6 });
  expect(await timeoutsOf(queue)).toBe(6);
  expect(await reapAfter(88)).toBe(0);
  expect(await timingsOf(queue)).toMatchObject({ message_count: 0, waiting_p50: null });
});

it('lets a join pass a null ID and the queue of another account', async () => {
  const queue = await createQueue(pool);
  await pool.query(`update trunkline.queues set account_id = '111111111111' where name = $1`, [
    queue,
  ]);
  const own = await createQueue(pool);
  const { rows } = await pool.query(
    `select status.state, tenant.visible
    from (select) as job
    left join trunkline.message_status($1, null::uuid) as status on true
    left join trunkline.group_backlog($2) as tenant on true`,
    [own, queue],
  );
  expect(rows).toEqual([{ state: null, visible: null }]);
});
