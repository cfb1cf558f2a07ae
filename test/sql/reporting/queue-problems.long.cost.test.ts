import { expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { pass } from './passing-time.ts';
import { storeMany } from './reports.ts';

const database = useDatabase();
const { pool } = database;

/** The first run reads the catalog. */
async function pagesFor(statement: string): Promise<number> {
  const session = await openSession(database);
  await session.query(statement);
  return pagesIn(await explain(session, statement));
}

it('finds the oldest message without reading those that were deleted before the last sample', async () => {
  const name = await createQueue(pool);
  await storeMany(pool, name, 30_000);
  const report = await openSession(database);
  await report.query('begin isolation level repeatable read; select from trunkline.queues');
  await pool.query(
    `select trunkline._remove_messages(min(queue_id), array_agg(ctid), 'discarded')
    from (select queue_id, ctid from trunkline.messages order by id limit 20000) as oldest`,
  );
  await pool.query(`update trunkline.messages set visible_at = clock_timestamp()`);
  await foldAllCountDeltas(pool);
  await pool.query('select trunkline._sample_statistics()');
  expect(await pagesFor('select oldest_message_age from trunkline.queue_backlog')).toBeLessThan(40);
  await report.query('rollback');
  await pool.query('select trunkline.delete_queue($1)', [name]);
});

it('judges 10,000 queues, of which 1,000 hold messages, in under 60,000 pages', async () => {
  const template = await createQueue(pool);
  await pool.query(
    `insert into trunkline.queues overriding system value
    select (jsonb_populate_record(queue, jsonb_build_object('id', nextval('trunkline.queues_id_seq'), 'name', 'queue-' || n))).*
    from trunkline.queues as queue, generate_series(1, 10000) as n
    where name = $1`,
    [template],
  );
  await pool.query(
    `select trunkline.send_message('queue-' || n * 10, 'a') from generate_series(1, 1000) as n`,
  );
  await pass(pool, 600);
  const all = 'select problem, count(*)::integer from trunkline.queue_problems group by 1';
  expect((await pool.query(all)).rows).toEqual([{ problem: 'unattended', count: 1_000 }]);
  expect(await pagesFor(all)).toBeLessThan(60_000);
}, 120_000);
