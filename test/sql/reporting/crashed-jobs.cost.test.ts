import { expect, it } from 'vitest';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { receive } from '../../support/sql-api-calls.ts';
import { pass } from './passing-time.ts';

const database = useDatabase();
const { pool } = database;

it("judges a job's crash without reading the messages that it deleted in the hour before", async () => {
  const { name } = await jobHarness(database).deploy();
  const send = (count: number) =>
    pool.query(
      'select count(*) from trunkline.send_message_batch($1, array(select generate_series(1, $2)::text))',
      [name, count],
    );
  await send(20_000);
  await pass(pool, 1);
  await pool.query(
    `update trunkline.messages set visible_at = now() - interval '11 minutes' - random() * interval '10 minutes'`,
  );
  const report = await openSession(database);
  await report.query('begin isolation level repeatable read; select pg_current_snapshot()');
  await pool.query(
    `select trunkline._remove_messages(min(queue_id), array_agg(ctid), null) from trunkline.messages`,
  );
  await pass(pool, 1);
  await pass(pool, 600);
  await send(5);
  await pass(pool, 60);
  await receive(pool, name, { max_number_of_messages: 5, visibility_timeout: 0 });
  await receive(pool, name, { max_number_of_messages: 5, visibility_timeout: 600 });

  const problems = 'select problem from trunkline.queue_problems';
  const session = await openSession(database);
  expect((await session.query(problems)).rows).toEqual([]);
  expect(pagesIn(await explain(session, problems))).toBeLessThan(1_000);
  await report.query('rollback');
});
