import { expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const size = runLength({ quick: 1_000, full: 10_000 });
const { pool } = database;

it.each([
  { FifoQueue: false, hasRandomIds: false },
  { FifoQueue: false, hasRandomIds: true },
  { FifoQueue: true, hasRandomIds: false },
])(
  'finds and erases a hundredth at a constant cost per message with %o',
  async ({ FifoQueue, hasRandomIds }) => {
    const session = await openSession(database);
    const pagesPerMessage = async (count: number) => {
      const queue = await createQueue(
        pool,
        FifoQueue ? { FifoQueue, ContentBasedDeduplication: true } : {},
      );
      await pool.query('select trunkline.set_archive_retention($1, 3600)', [queue]);
      await pool.query(
        `select count(*) from trunkline.discard_messages($1, array(
        select message_id
        from (select array_agg(n::text) as bodies, array_agg((n % 100)::text) as groups from generate_series(1, $2) as n) as given,
          trunkline.send_message_batch($1, bodies, message_group_ids => groups) with ordinality
        where ordinality <= $2 / 2
      ))`,
        [queue, count],
      );
      for (const table of hasRandomIds ? ['messages', 'archive_entries'] : []) {
        await pool.query(`update trunkline.${table} set message_id = gen_random_uuid()`);
        await pool.query(`vacuum trunkline.${table}`);
      }
      const pages = await pagesOf(
        session,
        `1 from trunkline._find_queue($1, 'manage') as queue,
        trunkline.erase_messages($1, (trunkline._search_everywhere(queue, '{"group": "7"}')).message_ids)`,
        [queue],
      );
      const { rows } = await pool.query(
        `select details from trunkline.queue_events where queue_name = $1 and action = 'erase_messages'`,
        [queue],
      );
      expect(rows).toEqual([{ details: { message_count: count / 100 } }]);
      return pages / count;
    };
    await pagesPerMessage(100);
    const few = await pagesPerMessage(size);
    const many = await pagesPerMessage(10 * size);
    expect(many).toBeLessThan(1.5 * few);
    // A scan for each ID would read several pages per stored message.
    expect(many).toBeLessThan(1);
  },
);

it('erases one message without reading the backlog', async () => {
  const session = await openSession(database);
  const queue = await createQueue(pool);
  const eraseOne = async () => {
    const { rows } = await pool.query(`select trunkline.send($1, 'a') as id`, [queue]);
    return await pagesOf(session, 'trunkline.erase_messages($1, $2::uuid[])', [
      queue,
      [rows[0].id],
    ]);
  };
  await eraseOne();
  const alone = await eraseOne();
  await pool.query(
    `select count(*) from trunkline.send_message_batch($1, array_fill('a'::text, array[$2::integer]))`,
    [queue, 20 * size],
  );
  await eraseOne();
  expect(await eraseOne()).toBeLessThan(alone + 50);
});

it('erases by a pattern without reading the dead letters and archives of other queues', async () => {
  const session = await openSession(database);
  const fail = (count: number) =>
    pool.query(`
      select count(*) from trunkline.send_message_batch('mail', array_fill(repeat('a', 200), array[${count}]));
      select trunkline.dead_letter_message('mail', receipt_handle, 'no')
      from generate_series(1, ${count}) as n, trunkline.receive_message('mail', least(n, 1))`);
  const erase = async () => {
    await foldAllCountDeltas(pool);
    return await pagesOf(session, `trunkline.erase_matching('{"text": "ada"}', 'shop*')`);
  };
  await pool.query(`
    select trunkline.create_queue('shop'), trunkline.create_queue('failed-mail');
    select trunkline.create_queue('mail', '{"RedrivePolicy": {"deadLetterTargetArn": "failed-mail", "maxReceiveCount": 1}}');
    select trunkline.set_archive_retention('mail', 3600), trunkline.purge_queue('mail')`);
  await fail(1);
  await erase();
  const alone = await erase();
  await fail(size);
  await pool.query(
    `select count(*) from trunkline.discard_messages('mail', array(
      select message_id from trunkline.send_message_batch('mail', array_fill(repeat('a', 200), array[$1::integer]))
    ))`,
    [2 * size],
  );
  expect(await erase()).toBeLessThan(alone + 20);
});

it('plans an erasure by a filter once, however many queues it covers', async () => {
  const session = await openSession(database);
  await session.query(`set track_functions = 'all'`);
  const countPlans = async (prefix: string, count: number) => {
    await pool.query(
      `select trunkline.create_queue($1 || n), trunkline.send($1 || n, '{"customer": 42}')
      from generate_series(1, $2::integer) as n`,
      [prefix, count],
    );
    await session.query('select pg_stat_force_next_flush()');
    await session.query('begin');
    const erased = await session.query(
      `select from trunkline.erase_matching('{"json": {"customer": 42}}', $1)`,
      [`${prefix}*`],
    );
    expect(erased.rowCount).toBe(count);
    // The planner compiles the filter's path.
    const { rows } = await session.query(
      `select pg_stat_get_xact_function_calls('trunkline._containment_path'::regproc)::integer as calls`,
    );
    await session.query('commit');
    return rows[0].calls;
  };
  const few = await countPlans('few-', 2);
  expect(few).toBeGreaterThan(0);
  expect(await countPlans('many-', 30)).toBeLessThanOrEqual(few);
});
