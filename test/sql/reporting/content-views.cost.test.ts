import { beforeAll, expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;

const reasons =
  'select queue_name, reason, message_count::integer from trunkline.dead_letter_reasons';

beforeAll(async () => {
  await pool.query(`
    select trunkline.create_queue('idle-' || number) from generate_series(1, 300) as number;
    select trunkline.create_queue('dead');
    select trunkline.create_queue('busy', '{"RedrivePolicy": {"deadLetterTargetArn": "dead", "maxReceiveCount": 2}}');
    select from trunkline.send_message_batch('busy', array_fill(repeat('x', 1000), '{5000}'))`);
});

it('finds the reasons for dead letters without reading the other queues', async () => {
  await foldAllCountDeltas(pool);
  await pool.query('analyze');
  const session = await openSession(database);
  async function expectCount(count: number): Promise<void> {
    expect((await session.query(reasons)).rows).toEqual([
      { queue_name: 'dead', reason: 'Disk full', message_count: count },
    ]);
    // Each queue can cost a page, whereas the busy one's messages fill over 700.
    expect(pagesIn(await explain(session, reasons))).toBeLessThan(400);
  }

  await pool.query(`select trunkline.dead_letter_message('busy', receipt_handle, 'Disk full')
    from trunkline.receive_message('busy', 2)`);
  await expectCount(2);
  await foldAllCountDeltas(pool);
  await expectCount(2);
  await pool.query(
    `select trunkline.delete_message('dead', receipt_handle) from trunkline.receive_message('dead')`,
  );
  await expectCount(1);
});

it("reports on one queue without reading the others' deltas", async () => {
  await pool.query(
    `insert into trunkline.count_deltas (queue_id, added, removed)
    select id, 1, 0 from trunkline.queues, generate_series(1, 10000) where name = 'busy';
    analyze trunkline.count_deltas`,
  );
  const session = await openSession(database);
  const statement = `${reasons} where queue_name = 'idle-1'`;
  expect((await session.query(statement)).rows).toEqual([]);
  expect(pagesIn(await explain(session, statement))).toBeLessThan(30);
});

it('reads the grants of current_user once, and not at all for an ordinary reader', async () => {
  const role = await temporaryRole(pool);
  await pool.query(`select trunkline.grant_queues($1, 'idle-*', '{peek}')`, [role]);
  const statement = 'select body from trunkline.queue_messages';
  const reader = await openSessionAs(database, role);
  expect(await explain(reader, statement)).toMatch(/ on queue_grants .*never executed/);

  await pool.query(`
    create function public.plan() returns setof text language plpgsql security definer
      as $$ begin return query explain analyze ${statement}; end $$;
    alter function public.plan owner to ${role}`);
  const { rows } = await pool.query(`select string_agg(line, e'\\n') as plan from plan() as line`);
  expect(rows[0].plan).toMatch(/ on queue_grants .*loops=1\)/);
});
