import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;
const reminders = runLength({ quick: 20_000, full: 1_000_000 });

beforeAll(async () => {
  await pool.query(
    `select trunkline.create_queue('jobs', '{"MessageRetentionPeriod": 315360000}')`,
  );
  for (let sent = 0; sent < reminders; sent += 20_000) {
    await pool.query(`select count(*) from trunkline.send_message_batch(
      'jobs', array_fill('reminder'::text, '{20000}'),
      array(select (86400 * (1 + 6 * random()))::bigint from generate_series(1, 20000))
    )`);
  }
  await pool.query(
    `select trunkline.send_message('jobs', 'due', message_group_id => n::text) from generate_series(1, 20) as n`,
  );
  await pool.query('vacuum (analyze) trunkline.messages');
}, 600_000);

/** The first run also reads the catalogs, so it is undone. */
async function pagesOfStatement(statement: string, setup = ''): Promise<number> {
  const session = await openSession(database);
  await session.query(`begin; ${setup}; ${statement}; rollback; begin; ${setup}`);
  const pages = pagesIn(await explain(session, statement));
  await session.query('rollback');
  return pages;
}

it.each(['max_in_flight => null', 'max_in_flight => 5', 'max_in_flight_per_group => 1'])(
  'receives without reading the reminders, before any maintenance, with %s',
  async (limit) => {
    const setup = `select trunkline.set_queue_limits('jobs', ${limit})`;
    expect(await pagesOfStatement(`select trunkline.receive_message('jobs')`, setup)).toBeLessThan(
      200,
    );
  },
);

it('reports the backlog without reading the reminders', async () => {
  await pool.query('select trunkline._sample_statistics()');
  const backlog = `select * from trunkline.queue_backlog where queue_name = 'jobs'`;
  expect((await pool.query(backlog)).rows).toMatchObject([
    { visible: '20', delayed: String(reminders) },
  ]);
  expect(await pagesOfStatement(backlog)).toBeLessThan(3_000);
  expect(await pagesOfStatement('select * from trunkline.queue_problems')).toBeLessThan(3_000);
});

it('counts the reminders in the index', async () => {
  const count = 'select trunkline._count_hidden_messages(id, now()) from trunkline.queues';
  expect(await pagesOfStatement(count)).toBeLessThan(reminders / 100);
});

it('finds late messages whose retry comes after thousands of reminders', async () => {
  await pool.query(`select trunkline.tag_queue('jobs', '{"trunkline:finish-within": "5m"}');
    select trunkline.send_message_batch('jobs', array_fill('soon'::text, '{3000}'), array_fill(1800::bigint, '{3000}'));
    select trunkline.fail_message('jobs', receipt_handle, 'down', retry_in_seconds => 3600)
    from trunkline.receive_message('jobs', 2);
    select trunkline.delete_message('jobs', receipt_handle) from trunkline.receive_message('jobs', 18);
    update trunkline.messages set sent_at = sent_at - interval '10 minutes' where body = 'due'`);
  await pool.query(`select trunkline._sample_statistics(p_now => now() + interval '1 minute')`);
  const late = `select * from trunkline.queue_problems where problem = 'behind'`;
  expect(await pagesOfStatement(late)).toBeLessThan(3_000);
  for (let left = 2; left > 0; left -= 1) {
    expect((await pool.query(late)).rows).toMatchObject([{ severity: 'problem' }]);
    await pool.query(`select trunkline.cancel_messages('jobs', array[oldest.message_id::text])
      from trunkline.queues, trunkline._find_oldest_due(queues, now()) as oldest`);
  }
  expect((await pool.query(late)).rows).toEqual([]);
});
