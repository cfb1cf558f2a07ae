import { expect, it } from 'vitest';
import { expireMessages, foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
  send,
} from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

async function sendMany(queueName: string, count: number, delaySeconds = 0): Promise<void> {
  await pool.query(
    `select count(*)
    from trunkline.send_message_batch(
      $1, array_fill('x'::text, array[$2::integer]), delay_seconds => array_fill($3::integer, array[$2::integer])
    )`,
    [queueName, count, delaySeconds],
  );
}

async function metricsOf(maxQueues: number): Promise<{ queue_name: string }[]> {
  const { rows } = await pool.query<{ queue_name: string }>(
    `select queue_name, visible::integer, in_flight::integer, delayed::integer,
      sent::integer, deleted::integer, expired::integer, moved_in::integer, moved_out::integer, oldest_visible_age is not null as has_visible
    from trunkline._metrics_of_queues($1)`,
    [maxQueues],
  );
  return rows;
}

it('has the queues with most messages, then those used last, and then unused ones', async () => {
  const [few, many, none, unused] = [
    await createQueue(pool),
    await createQueue(pool, { FifoQueue: true, ContentBasedDeduplication: true }),
    await createQueue(pool),
    await createQueue(pool),
  ];
  await send(pool, few, 'a');
  for (const body of ['a', 'b', 'c']) {
    await send(pool, many, body, { message_group_id: body });
  }
  await send(pool, none, 'a');
  await deleteMessage(pool, none, (await receiveOne(pool, none)).receipt_handle);
  await foldAllCountDeltas(pool);
  const names = async (maxQueues: number) =>
    (await metricsOf(maxQueues)).map(({ queue_name }) => queue_name);
  expect(await names(10)).toEqual([many, few, none, unused]);
  expect(await names(2)).toEqual([many, few]);
  expect(await names(0)).toEqual([]);

  await call(pool, 'purge_queue', { queue_name: many });
  expect(await names(10)).toEqual([few, none, many, unused]);
  await sendMany(unused, 2);
  expect(await names(1)).toEqual([unused]);
  // This is how a forwarding queue is retired.
  await pool.query(
    `update trunkline.queues set account_id = '//' || account_id where name = any ($1)`,
    [[many, unused]],
  );
  expect(await names(10)).toEqual([few, none]);
});

it('leaves out an unused forwarding queue, which has the name of a queue elsewhere', async () => {
  const name = await createQueue(pool);
  await pool.query(`update trunkline.queues set forwards_to = 'shop' where name = $1`, [name]);
  expect((await metricsOf(10)).map(({ queue_name }) => queue_name)).not.toContain(name);
});

it('counts the messages of a new queue although maintenance has never run', async () => {
  const name = await createQueue(pool);
  await sendMany(name, 4);
  await sendMany(name, 2, 900);
  await receive(pool, name, { visibility_timeout: 900 });
  const figures = (await metricsOf(10)).find(({ queue_name }) => queue_name === name);
  expect(figures).toMatchObject({ sent: 6, visible: 3, in_flight: 1, delayed: 2 });
});

it('shows hidden messages as of the latest sample, and everything else as it is', async () => {
  const name = await createQueue(pool);
  await sendMany(name, 5);
  await sendMany(name, 2, 900);
  await receive(pool, name);
  await foldAllCountDeltas(pool);
  const figures = async () => (await metricsOf(10)).find(({ queue_name }) => queue_name === name);
  const before = { queue_name: name, sent: 7, has_visible: true, delayed: 2 };
  expect(await figures()).toMatchObject({ ...before, visible: 4, in_flight: 1 });

  await receive(pool, name, { max_number_of_messages: 4 });
  await sendMany(name, 1);
  await pool.query('select trunkline._sample_statistics()');
  expect(await figures()).toMatchObject({ ...before, sent: 8, visible: 1, in_flight: 5 });
});

it('never shows more hidden messages than the queue holds', async () => {
  const name = await createQueue(pool);
  await sendMany(name, 3);
  const received = await receive(pool, name, { max_number_of_messages: 3 });
  await foldAllCountDeltas(pool);
  for (const { receipt_handle } of received) {
    await deleteMessage(pool, name, receipt_handle);
  }
  const figures = (await metricsOf(10)).find(({ queue_name }) => queue_name === name);
  expect(figures).toMatchObject({ visible: 0, in_flight: 0, delayed: 0 });
});

it('tells by what way messages came and went', async () => {
  const dead = await createQueue(pool);
  const name = await createQueue(pool, {
    RedrivePolicy: {
      deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${dead}`,
      maxReceiveCount: 5,
    },
  });
  await sendMany(name, 5);
  await deleteMessage(pool, name, (await receiveOne(pool, name)).receipt_handle);
  const { receipt_handle } = await receiveOne(pool, name);
  await call(pool, 'dead_letter_message', { queue_name: name, receipt_handle, reason: null });
  const { rows } = await pool.query("select clock_timestamp() + interval '30 days' as later");
  await expireMessages(pool, 100, rows[0]?.later);

  const figures = async () => {
    const all = await metricsOf(100);
    return [name, dead].map((one) => all.find(({ queue_name }) => queue_name === one));
  };
  await foldAllCountDeltas(pool);
  expect(await figures()).toMatchObject([
    { sent: 5, deleted: 1, expired: 3, moved_in: 0, moved_out: 1 },
    { sent: 0, deleted: 0, expired: 1, moved_in: 1, moved_out: 0 },
  ]);
  // Also what is not folded yet.
  await sendMany(name, 1);
  await expireMessages(pool, 100, rows[0]?.later);
  expect(await figures()).toMatchObject([{ sent: 6, expired: 4 }, {}]);
});

it.each([
  'select * from trunkline._metrics_of_queues(1)',
  // What the console shows.
  `select * from trunkline._list_queue_figures('000000000000', '', null, 1)`,
])('reads as many pages at any backlog, hidden messages included: %s', async (statement) => {
  const pagesWith = async (count: number) => {
    const name = await createQueue(pool);
    await sendMany(name, count);
    await sendMany(name, count, 900);
    await foldAllCountDeltas(pool);
    // The first run of a session reads the catalogue, too.
    await explain(pool, statement);
    return pagesIn(await explain(pool, statement));
  };
  const small = await pagesWith(100);
  expect(await pagesWith(runLength({ quick: 5_000, full: 20_000 }))).toBeLessThan(small + 20);
});

it('counts hidden messages only once maintenance has stopped', async () => {
  const name = await createQueue(pool);
  await sendMany(name, 2);
  await sendMany(name, 10_000, 900);
  const received = await receive(pool, name, { max_number_of_messages: 2 });
  await foldAllCountDeltas(pool);
  for (const [index, { receipt_handle }] of received.entries()) {
    await pool.query(`select trunkline.fail_message($1, $2, 'No.', $3::integer)`, [
      name,
      receipt_handle,
      600 * index,
    ]);
  }
  async function scrape(sinceMaintenance: string) {
    await pool.query(`select trunkline._record_server_maintenance('0', now() - $1::interval)`, [
      sinceMaintenance,
    ]);
    const statement = 'select trunkline._report_queue_metrics(100) as metrics';
    const { queues } = (await pool.query(statement)).rows[0].metrics;
    const figures = queues.find((queue: { queue_name: string }) => queue.queue_name === name);
    return { ...figures, pages: pagesIn(await explain(pool, statement)) };
  }
  const [sampled, counted] = [await scrape('60 seconds'), await scrape('100 seconds')];
  expect(sampled).toMatchObject({ visible: 0, in_flight: 2, retrying: 0, delayed: 10_000 });
  expect(counted).toMatchObject({ visible: 1, in_flight: 1, retrying: 1, delayed: 10_000 });
  expect(sampled.pages).toBeLessThan(counted.pages - 200);
});

it('looks up neither every queue with unfolded changes nor a large backlog before maintenance has run', async () => {
  await pool.query('delete from trunkline.maintenance_state');
  await sendMany(await createQueue(pool), 150_001, 900);
  await pool.query(`
    select trunkline.create_queue('busy-' || number), trunkline.send('busy-' || number, 'a')
    from generate_series(1, 300) as number`);
  const statement = 'select * from trunkline._metrics_of_queues(1)';
  await explain(pool, statement);
  expect(pagesIn(await explain(pool, statement))).toBeLessThan(300);
});
