import { expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { storeMany } from './reports.ts';

const database = useDatabase();
const { pool } = database;

/** The first run reads the catalog. */
async function pagesFor(statement: string): Promise<number> {
  const session = await openSession(database);
  await session.query(statement);
  return pagesIn(await explain(session, statement));
}

it('finds a few dead letters among many, and the last receive, without reading the queues', async () => {
  const deadLetterTargetArn = await createQueue(pool);
  const name = await createQueue(pool, {
    RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
  });
  await storeMany(pool, deadLetterTargetArn, 15_000);
  await storeMany(pool, name, 30_000);
  await pool.query(
    `select trunkline.fail_message($1, receipt_handle, 'x') from trunkline.receive_message($1, 5)`,
    [name],
  );
  await storeMany(pool, deadLetterTargetArn, 15_000);
  await foldAllCountDeltas(pool);
  // Otherwise the receive is so recent that the view looks no further.
  await pool.query(
    `update trunkline.queue_progress set last_received_at = now() - interval '1 hour'`,
  );
  const statement = `select dead_letters, last_received_at from trunkline.queue_backlog where queue_name = '${name}'`;
  expect((await pool.query(statement)).rows).toMatchObject([{ dead_letters: '5' }]);
  expect(await pagesFor(statement)).toBeLessThan(50);
});

it('merges and sums the history of a queue without reading that of others', async () => {
  await pool.query(`
    insert into trunkline.hourly_statistics
    select '000000000000', 'queue-' || queue, now() - hour * interval '1 hour', 0, 0, 0, 1, 1, '1 hour', '(1,1,0,0,0,0)'
    from generate_series(100, 159) as hour, generate_series(1, 1000) as queue;
    insert into trunkline.queue_statistics (
      account_id, queue_name, sampled_at, queue_id, visible, in_flight, delayed, added_total, removed_total, visible_from,
      outcomes
    )
    select
      '000000000000', 'queue-' || queue, date_trunc('hour', now(), 'UTC') - interval '3 days' + minute * interval '1 minute',
      1000 + queue, 0, 0, 0, minute, minute, '-infinity', '(1,1,0,0,0,0)'
    from generate_series(0, 59) as minute, generate_series(1, 1000) as queue;
    analyze trunkline.hourly_statistics, trunkline.queue_statistics;
  `);
  expect(await pagesFor('select trunkline._reap_statistics(2000)')).toBeLessThan(20_000);
  const sum = `select sum(sent) from trunkline.queue_history where account_id = '000000000000' and queue_name = 'queue-1'`;
  expect((await pool.query(sum)).rows).toEqual([{ sum: '120' }]);
  expect(await pagesFor(sum)).toBeLessThan(300);
});

it('fetches the timings of a large delete once when it folds them', async () => {
  const name = await createQueue(pool);
  await storeMany(pool, name, 1_000);
  await pool.query(
    `select trunkline.delete_message_batch($1, array_agg(receipt_handle))
    from trunkline.receive_message($1, 1000)`,
    [name],
  );
  const { rows } = await pool.query(
    'select id from trunkline.count_deltas where cardinality(timings) = 3000',
  );
  const fold = `select trunkline._fold_timings(${rows[0].id} - 1, ${rows[0].id}, now())`;
  expect(await pagesFor(fold)).toBeLessThan(100);
});

it('does not fetch the timings again that a sample has stored', async () => {
  const name = await createQueue(pool);
  await storeMany(pool, name, 30_000);
  for (let batch = 0; batch < 30; batch++) {
    await pool.query(
      `select trunkline.delete_message_batch($1, array_agg(receipt_handle))
      from trunkline.receive_message($1, 1000)`,
      [name],
    );
  }
  const read = 'select trunkline._new_timings(0, 1000000, now())';
  const before = await pagesFor(read);
  await pool.query('select trunkline._sample_timings(now())');
  expect(await pagesFor(read)).toBeLessThan(before / 4);
});
