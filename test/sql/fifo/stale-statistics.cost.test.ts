import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createFifoQueue, receiveBodies, send } from '../../support/fifo-calls.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;

it('reads no other group, whatever the statistics say', async () => {
  const queueId = await createFifoQueue(pool);
  await pool.query(`alter table trunkline.messages set (autovacuum_enabled = false)`);
  // Older than all else, but not there yet when the statistics are made.
  const { rows: reserved } = await pool.query<{ id: string }>(
    `select nextval('trunkline.messages_id_seq') as id`,
  );
  await pool.query(
    `insert into trunkline.messages
      (queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, deduplication_id, body)
    select
      $1, nextval('trunkline.messages_id_seq'), clock_timestamp(), clock_timestamp(),
      gen_random_uuid(), 'sender', 'large', 'id-' || number, 'body'
    from generate_series(1, 100000) as number`,
    [queueId],
  );
  await pool.query(
    `insert into trunkline.message_groups (queue_id, group_id, head_id, visible_at)
    select queue_id, group_id, min(id), clock_timestamp() + interval '1 hour'
    from trunkline.messages
    where queue_id = $1
    group by queue_id, group_id`,
    [queueId],
  );
  await pool.query('vacuum (analyze) trunkline.messages');
  await send(pool, queueId, 'small', 'small');
  await pool.query(`update trunkline.messages set id = $2 where queue_id = $1 and body = 'small'`, [
    queueId,
    reserved[0]?.id,
  ]);
  await pool.query(
    `update trunkline.message_groups set head_id = $2 where queue_id = $1 and group_id = 'small'`,
    [queueId, reserved[0]?.id],
  );

  const session = await openSession(database);
  for (let round = 0; round < 10; round += 1) {
    await session.query('begin');
    const pages = await pagesOf(
      session,
      'trunkline._receive_fifo_messages(trunkline._require_queue($1), array[10], 30, 20000)',
      [queueId],
    );
    await session.query('rollback');
    // The first one reads the catalogues too.
    expect(pages).toBeLessThan(round === 0 ? 10_000 : 200);
  }
  expect(await receiveBodies(pool, queueId)).toEqual(['small']);
});

it.each([
  ['before', 0],
  ['during', 299],
])(
  'sends past no old version of a group, with statistics from %s an old snapshot',
  async (name, versionsAnalyzed) => {
    const queueName = `${name}.fifo`;
    const [writer, report] = [await openSession(database), await openSession(database)];
    await writer.query('alter table trunkline.message_groups set (autovacuum_enabled = false)');
    await writer.query('truncate trunkline.messages, trunkline.message_groups');
    await writer.query(`select trunkline.create_queue($1, '{"FifoQueue": "true"}')`, [queueName]);
    const sendToGroups = `trunkline.send_message_batch(
      $1, array_fill('body'::text, array[$2::integer]), null, null,
      array(select number::text from generate_series(1, $2) as number),
      array(select gen_random_uuid()::text from generate_series(1, $2))
    )`;
    await writer.query(`select from ${sendToGroups}`, [queueName, 100]);
    await report.query('begin isolation level repeatable read');
    await report.query('select from trunkline.queues');
    for (let version = 0; version < 300; version += 1) {
      if (version === versionsAnalyzed) {
        await writer.query('analyze trunkline.message_groups');
      }
      await writer.query('update trunkline.message_groups set changed_at = clock_timestamp()');
    }

    const sender = await openSession(database);
    // The first calls read the catalogs too.
    await sender.query(`select from ${sendToGroups}`, [queueName, 10]);
    const pages = await pagesOf(sender, sendToGroups, [queueName, 10]);
    await report.query('rollback');
    expect(pages).toBeLessThan(500);
  },
);

it.each([1, 10])(
  'reopens %s of many emptied groups, with statistics of empty tables',
  async (count) => {
    const queueName = `reopened-${count}.fifo`;
    const sender = await openSession(database);
    const tables = 'trunkline.messages, trunkline.message_groups, trunkline.deduplications';
    await sender.query(`truncate ${tables}`);
    await sender.query(`vacuum (analyze) ${tables}`);
    await sender.query(`select trunkline.create_queue($1, '{"FifoQueue": "true"}')`, [queueName]);
    const sendToGroups = `trunkline.send_message_batch(
    $1, array_fill('body'::text, array[$2::integer]), null, null,
    array(select ($3::integer + number)::text from generate_series(1, $2) as number),
    array(select gen_random_uuid()::text from generate_series(1, $2))
  )`;
    const emptyGroups = `with removed as (delete from trunkline.messages where group_id::integer <= $1)
    update trunkline.message_groups set emptied_at = clock_timestamp() where group_id::integer <= $1`;
    // The first two sends make the plans while the tables are small.
    await sender.query(`select from ${sendToGroups}`, [queueName, count, 0]);
    await sender.query(emptyGroups, [10]);
    await sender.query(`select from ${sendToGroups}`, [queueName, count, 0]);
    await pool.query(`select from ${sendToGroups}`, [queueName, 30_000, 10]);
    await pool.query(emptyGroups, [15_000]);

    expect(await pagesOf(sender, sendToGroups, [queueName, count, 9_000])).toBeLessThan(
      60 + 60 * count,
    );
    const { rows } = await pool.query(
      'select count(*)::integer from trunkline.message_groups where emptied_at is null and group_id::integer <= 15000',
    );
    expect(rows).toEqual([{ count }]);
  },
);
