import { expect, it } from 'vitest';
import { listMessageGroups } from '../../../src/admin/console/messages/message-groups.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import type { Queue } from '../../../src/postgres/stores/queue-store.ts';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openSessionAs } from '../../support/sessions.ts';
import { call, createQueue, receive, receiveOne, send } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import { pass } from './passing-time.ts';

const database = useDatabase();
const { pool } = database;
const fifo = { FifoQueue: true, ContentBasedDeduplication: true };

async function stuckGroup(queue: string): Promise<string | null> {
  const statement = 'select stuck_group_id from trunkline.queue_backlog where queue_name = $1';
  return (await pool.query(statement, [queue])).rows[0].stuck_group_id;
}

async function firstMessages(queue: string, reader: Connection = pool) {
  const { rows } = await reader.query(
    `select
      message_group_id as "group", first_message_id as id, first_receive_count as receives, first_error as error,
      stuck_since is not null as "isStuck"
    from trunkline.message_group_backlog
    where queue_name = $1
    order by message_group_id`,
    [queue],
  );
  return rows;
}

async function addGroups(queue: string, prefix: string, count: number): Promise<void> {
  await pool.query(
    `select trunkline.send_message_batch($1, array_agg($2::text || n), message_group_ids => array_agg($2::text || n))
    from generate_series(1, $3) as n`,
    [queue, prefix, count],
  );
}

async function failGroups(queue: string, count: number, times: number, retryIn = 0): Promise<void> {
  for (let time = 0; time < times; time += 1) {
    await pool.query(
      `select trunkline.fail_message($1, receipt_handle, 'boom', $3::integer)
      from trunkline.receive_message($1, $2::integer)`,
      [queue, count, retryIn],
    );
  }
}

async function storedQueue(name: string): Promise<Queue> {
  const statement = 'select id, is_fifo as "isFifo" from trunkline.queues where name = $1';
  return (await pool.query(statement, [name])).rows[0];
}

async function detailOf(queue: string): Promise<string | undefined> {
  const statement = `select detail from trunkline.queue_problems where queue_name = $1 and problem = 'stuck_group'`;
  return (await pool.query(statement, [queue])).rows[0]?.detail;
}

it.each([
  { error: undefined, stuck: [null, null, 'g'] },
  { error: 'Failed', stuck: ['g', 'g', 'g'] },
])(
  'reports a group until its message is dead-lettered (error: $error)',
  async ({ error, stuck }) => {
    const dead = await createQueue(pool, fifo);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
    const queue = await createQueue(pool, {
      ...fifo,
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 3 },
    });
    await send(pool, queue, 'a', { message_group_id: 'g' });
    for (const expected of stuck) {
      const { receipt_handle } = await receiveOne(pool, queue, { visibility_timeout: 0 });
      if (error) {
        await call(pool, 'record_message_error', { queue_name: queue, receipt_handle, error });
      }
      expect(await stuckGroup(queue)).toBe(expected);
    }
    await receive(pool, queue);
    await receiveOne(pool, dead);
    expect([await stuckGroup(queue), await stuckGroup(dead)]).toEqual([null, null]);
    expect(await firstMessages(dead)).toMatchObject([{ error: null, isStuck: false }]);
  },
);

it('shows a group between its attempts, and its error only to a role that may peek', async () => {
  const queue = await createQueue(pool, fifo);
  const { message_id: id } = await send(pool, queue, 'a', { message_group_id: 'g' });
  await failGroups(queue, 1, 3);
  const shown = { group: 'g', id, receives: 3, error: 'boom', isStuck: true };
  const role = await temporaryRole(pool);
  await pool.query(`grant trunkline_report to ${role}`);
  const reader = await openSessionAs(database, role);
  expect(await firstMessages(queue, reader)).toEqual([{ ...shown, error: null }]);
  const direct = await reader.query(
    'select trunkline._report_first_error($1, $2, 0, $3) as error',
    [(await storedQueue(queue)).id, 'g', id],
  );
  expect(direct.rows).toEqual([{ error: null }]);

  // A superuser refreshes the view as its owner, who may not peek.
  await pool.query(`
    create materialized view public.errors as
    select first_error from trunkline.message_group_backlog where queue_name = '${queue}';
    alter materialized view public.errors owner to ${role};
    refresh materialized view public.errors`);
  expect((await pool.query('table public.errors')).rows).toEqual([{ first_error: null }]);

  await pool.query(`select trunkline.grant_queues($1, $2, '{peek}')`, [role, queue]);
  expect(await firstMessages(queue, reader)).toEqual([shown]);
});

it('does not blame a backlog on a retry that waits its turn', async () => {
  const queue = await createQueue(pool, fifo);
  await addGroups(queue, 'group', 30);
  await failGroups(queue, 1, 1);
  await pass(pool, 30);
  expect(await detailOf(queue)).toBeUndefined();
  await pool.query(
    `select trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1, 25)`,
    [queue],
  );
  expect(await detailOf(queue)).toMatch(/"group1"/);
});

it('has the same stuck groups in the view, queue_problems and the console', async () => {
  const queue = await createQueue(pool, fifo);
  await addGroups(queue, 'due', 15);
  await failGroups(queue, 15, 2);
  expect(await detailOf(queue)).toBeUndefined();
  await addGroups(queue, 'later', 2);
  await addGroups(queue, 'prompt', 1);
  await addGroups(queue, 'healthy', 30);
  // The groups that fail for the third time go to the end of the line.
  await failGroups(queue, 15, 1);
  await failGroups(queue, 2, 1, 600);
  await failGroups(queue, 1, 1);
  await call(pool, 'pause_group', { queue_name: queue, message_group_id: 'due1' });

  expect(await detailOf(queue)).toMatch(/"due\d+".* 3 times\. In all, 16 groups are stuck\.$/);
  const stuck = (await firstMessages(queue)).filter(({ isStuck }) => isStuck);
  expect(stuck).toHaveLength(16);
  const page = await listMessageGroups(new StatementRunner(pool), await storedQueue(queue), {
    search: '',
    limit: 16,
  });
  const listed = page.map((group) => ({
    group: group.messageGroupId,
    id: group.firstMessageId,
    receives: group.firstReceiveCount,
    error: group.lastError,
    isStuck: group.stuckSince !== null,
  }));
  expect(new Set(listed)).toEqual(new Set(stuck));

  await addGroups(queue, 'more', 1_000);
  expect(await detailOf(queue)).toMatch(/In all, at least 16 groups/);
});
