import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { openSession } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';

const database = useDatabase();
const { pool } = database;

const kinds = [
  {
    kind: 'standard',
    create: () => standard.createQueue(pool),
    send: (queueId: string) => standard.send(pool, queueId, ['body']),
    call: 'trunkline._receive_messages(trunkline._require_queue($1), 10, 0, 120000)',
    claim: '_move_messages',
  },
  {
    kind: 'FIFO',
    create: () => fifo.createFifoQueue(pool),
    send: (queueId: string) => fifo.send(pool, queueId, 'g', 'body'),
    call: 'trunkline._receive_fifo_messages(trunkline._require_queue($1), array[10], 0, 20000)',
    claim: '_move_fifo_dead_letters',
  },
];

it.each(kinds)(
  'a receive from a $kind queue without a policy calls none of the functions of dead letters',
  async ({ create, send, call, claim }) => {
    const [source, target] = [await create(), await create()];
    const session = await openSession(database);
    await session.query(`set track_functions = 'all'`);
    async function calledByTwoReceives(): Promise<string[]> {
      await send(source);
      await session.query('begin');
      await session.query(`select from ${call}`, [source]);
      await session.query(`select from ${call}`, [source]);
      const { rows } = await session.query<{ funcname: string }>(
        `select funcname
        from pg_stat_xact_user_functions
        where funcname ~ 'move|exhausted|lock_dead_letter'`,
      );
      await session.query('rollback');
      return rows.map(({ funcname }) => funcname);
    }
    expect(await calledByTwoReceives()).toEqual([]);
    await nameDeadLetterQueue(pool, source, target, 1);
    expect(await calledByTwoReceives()).toContain(claim);
  },
);

it("a Consumer's receive reads lanes only while a message that was given back is waiting", async () => {
  const session = await openSession(database);
  await session.query(
    `set track_functions = 'all';
    select trunkline.create_queue('jobs'), trunkline.create_queue('failed');
    select trunkline.send_message_batch('jobs', array['a', 'b', 'c', 'd'])`,
  );
  const receive = (limit: number) =>
    session.query(
      `select body, receipt_handle
      from trunkline._receive_messages_for_consumer('jobs', '{}', $1, $1, 30, 'single', false)
      where message_id is not null`,
      [limit],
    );
  const calls = `select coalesce(sum(calls), 0)::integer as claims
    from pg_stat_xact_user_functions where funcname = '_claim_from_lanes'`;

  await session.query('begin');
  const [first] = (await receive(1)).rows;
  // Without its place kept, the message would be received last.
  await session.query(`select trunkline._release_messages_for_consumer('jobs', $1, 0, true)`, [
    [first.receipt_handle],
  ]);
  const bodies = (await receive(3)).rows.map(({ body }) => body);
  expect(new Set(bodies).size).toBe(3);
  expect(bodies).toContain(first.body);
  expect((await session.query(calls)).rows).toEqual([{ claims: 1 }]);

  await session.query(`select trunkline.set_queue_attributes('jobs', $1::jsonb)`, [
    { RedrivePolicy: { deadLetterTargetArn: 'failed', maxReceiveCount: 3 } },
  ]);
  expect((await receive(3)).rows).toHaveLength(1);
  expect((await session.query(calls)).rows).toEqual([{ claims: 1 }]);
  await session.query('rollback');
});
