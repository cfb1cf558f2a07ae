import { describe, expect, it } from 'vitest';
import { foldAllCountDeltas, foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;

let lastQueue = 0;

describe.each([
  { name: 'a standard queue', attributes: {}, setup: 'select $1::text' },
  { name: 'a FIFO queue', attributes: { FifoQueue: 'true' }, setup: 'select $1::text' },
  {
    name: 'a queue with limits',
    attributes: {},
    setup: 'select trunkline.set_queue_limits($1, 100, 1000)',
  },
  {
    name: 'a queue with noisy groups',
    attributes: {},
    setup: 'update trunkline.queues set has_noisy_groups = true where name = $1',
  },
])('A message that is given back to $name', ({ attributes, setup }) => {
  async function open() {
    lastQueue += 1;
    const isFifo = 'FifoQueue' in attributes;
    const queue = `queue-${lastQueue}${isFifo ? '.fifo' : ''}`;
    await pool.query('select trunkline.create_queue($1, $2)', [queue, attributes]);
    await pool.query(setup, [queue]);
    await pool.query(
      `select trunkline.send_message(
        $1, number::text, message_group_id => number::text, message_deduplication_id => case when $2 then number::text end
      )
      from generate_series(10, 39) as number`,
      [queue, isFifo],
    );
    const receive = async (count: number, on: Pick<typeof pool, 'query'> = pool) => {
      const { rows } = await on.query(
        'select * from trunkline.receive_message($1, $2) order by body',
        [queue, count],
      );
      return {
        bodies: rows.map(({ body }) => Number(body)),
        handles: rows.map((row) => row.receipt_handle),
        rows,
      };
    };
    const giveBack = async (handles: string[]) =>
      (
        await pool.query(
          "select trunkline._release_messages_for_consumer($1, $2, 0, true) -> 'released' as count",
          [queue, handles],
        )
      ).rows[0].count;
    return { queue, receive, giveBack };
  }

  it('comes before the backlog, without having used an attempt, however far the marks have moved', async () => {
    const { queue, receive, giveBack } = await open();
    const { rows } = await pool.query('select id from trunkline.queues where name = $1', [queue]);
    const { handles } = await receive(3);
    await foldCountDeltas(pool, rows[0].id);
    expect([await giveBack(handles), await giveBack(handles)]).toEqual([3, 0]);
    await foldCountDeltas(pool, rows[0].id);
    const again = await receive(5);
    expect(again.bodies).toEqual([10, 11, 12, 13, 14]);
    expect(again.rows.map((row) => row.receive_count)).toEqual(Array(5).fill(1));
  });

  it('does not wait for maintenance that is left open', async () => {
    const { receive, giveBack } = await open();
    const session = await openSession(database);
    await session.query(
      `begin; select pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'))`,
    );
    expect(await giveBack((await receive(1)).handles)).toBe(1);
    await session.query('rollback');
    await foldAllCountDeltas(pool);
    expect((await receive(1)).bodies).toEqual([10]);
  });

  it('keeps that place for one receive only', async () => {
    const { queue, receive, giveBack } = await open();
    await giveBack((await receive(1)).handles);
    await pool.query('select trunkline.change_message_visibility($1, $2, 0)', [
      queue,
      (await receive(1)).handles[0],
    ]);
    expect((await receive(1)).bodies).toEqual([11]);
  });

  it('holds up no receive while another has it, and keeps its place after a rollback', async () => {
    const { receive, giveBack } = await open();
    await giveBack((await receive(1)).handles);
    const session = await openSession(database);
    await session.query('begin');
    expect((await receive(1, session as never)).bodies).toEqual([10]);
    expect((await receive(1)).bodies).toEqual([11]);
    await session.query('rollback');
    expect((await receive(1)).bodies).toEqual([10]);
  });
});
