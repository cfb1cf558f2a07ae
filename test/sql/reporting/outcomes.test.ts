import { expect, it } from 'vitest';
import { foldAllCountDeltas, reapQueueTombstones } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import { call, createQueue, receiveOne, send } from '../../support/sql-api-calls.ts';
import { createPair, transferAll } from '../../support/transfers.ts';
import { outcomesOf, sample } from './reports.ts';

// The cases that outcomes-model.integration.test.ts does not reach.

const database = useDatabase();
const { pool } = database;
const otherPool = useDatabase().pool;

let nowMs = Date.UTC(2040, 0);

function nextMinute(): Date {
  nowMs += 60_000;
  return new Date(nowMs);
}

it('counts a send that commits after its queue was purged, sampled and reaped', async () => {
  const name = await createQueue(pool);
  await send(pool, name, 'early');
  await foldAllCountDeltas(pool);
  const sender = await openParty(database);
  await sender.begin();
  await send(sender.client, name, 'late');
  await call(pool, 'purge_queue', { queue_name: name });
  await sample(pool, nextMinute());
  for (let round = 0; round < 3; round += 1) {
    await reapQueueTombstones(pool, 100, nextMinute());
    await pool.query('select trunkline._reap_statistics(100, $1)', [nextMinute()]);
  }
  expect(await outcomesOf(pool, name)).toMatchObject({ sent: 1 });
  await sender.commit();
  await foldAllCountDeltas(pool);
  await sample(pool, nextMinute());
  expect(await outcomesOf(pool, name)).toMatchObject({ sent: 2 });
});

it('forgets a former queue once the commit horizon is an hour past its end', async () => {
  await call(pool, 'delete_queue', { queue_name: await createQueue(pool) });
  await send(pool, await createQueue(pool), 'traffic');
  await foldAllCountDeltas(pool);
  await sample(pool, nextMinute());
  const countAfterReaping = async () => {
    await pool.query('select trunkline._reap_statistics(100)');
    return (await pool.query('table trunkline.former_queues')).rowCount;
  };
  expect(await countAfterReaping()).toBeGreaterThan(0);
  await pool.query(`update trunkline.former_queues set ended_at = ended_at - interval '2 hours'`);
  expect(await countAfterReaping()).toBe(0);
});

it('counts nothing twice when servers sample different minutes at once', async () => {
  const name = await createQueue(pool);
  for (let round = 0; round < 10; round += 1) {
    await send(pool, name, 'a');
    const minute = nextMinute().getTime();
    await Promise.all([-1, 0, -1, 0].map((offset) => sample(pool, new Date(minute + offset))));
    nextMinute();
  }
  await sample(pool, nextMinute());
  expect(await outcomesOf(pool, name)).toMatchObject({ sent: 10 });
});

it.each(['failed', 'timed_out'])(
  'samples a queue in which nothing changes but the count %s',
  async (column) => {
    const name = await createQueue(pool);
    await send(pool, name, 'a');
    const totals: number[] = [];
    for (let round = 0; round < 4; round += 1) {
      const { receipt_handle } = await receiveOne(pool, name, {
        visibility_timeout: column === 'failed' ? 600 : 0,
      });
      if (column === 'failed') {
        const failure = { receipt_handle, error: 'no', retry_in_seconds: 0 };
        await call(pool, 'fail_message', { queue_name: name, ...failure });
      }
      await foldAllCountDeltas(pool);
      await sample(pool, nextMinute());
      const { rows } = await pool.query<{ total: number }>(
        `select sum(${column})::integer as total from trunkline.queue_history where queue_name = $1`,
        [name],
      );
      totals.push(...rows.map(({ total }) => total));
    }
    // A timeout is counted by the receive that follows it.
    expect(totals).toEqual(column === 'failed' ? [1, 2, 3, 4] : [0, 1, 2, 3]);
  },
);

it('refuses to sample from a snapshot that lacks the latest samples', async () => {
  const name = await createQueue(pool);
  await sample(pool, nextMinute());
  await send(pool, name, 'a');
  const late = await openParty(database);
  await late.begin('repeatable read');
  await late.client.query('select');
  await sample(pool, nextMinute());
  await expect(sample(late.client, nextMinute())).rejects.toMatchObject({ code: '40001' });
  await late.rollback();
});

it('moves the count of dead letters to another database with them, and sends nothing there', async () => {
  const { from, to } = await createPair(pool, otherPool, fifo.createFifoQueue);
  const origin = await fifo.createFifoQueue(pool);
  await nameDeadLetterQueue(pool, origin, from, 1);
  await fifo.send(pool, origin, 'a', '1');
  await fifo.receive(pool, origin, { visibilityTimeoutSeconds: 0 });
  await fifo.receive(pool, origin);
  const countsIn = async (connection: Connection, queueId: string) => {
    const { rows } = await connection.query(
      'select trunkline._dead_letters_by_source($1) as counts',
      [queueId],
    );
    return Object.values(rows[0].counts);
  };
  expect(await countsIn(pool, from)).toEqual([1]);
  await transferAll(pool, otherPool, from);
  expect([await countsIn(pool, from), await countsIn(otherPool, to)]).toEqual([[], [1]]);
  await sample(otherPool, nextMinute());
  const { rows } = await otherPool.query('select visible, sent from trunkline.queue_history');
  expect(rows).toEqual([{ visible: '1', sent: '0' }]);
});

it('counts nothing twice when forwarding gives a queue another account', async () => {
  const name = await createQueue(pool);
  await send(pool, name, 'a');
  await sample(pool, nextMinute());
  await pool.query(`update trunkline.queues set forwards_to = 'other' where name = $1`, [name]);
  // The first call retires the queue, and the second deletes it.
  for (let call = 0; call < 2; call += 1) {
    await pool.query(
      'select trunkline._remove_route(id, xmin) from trunkline.queues where name = $1',
      [name],
    );
    await sample(pool, nextMinute());
    expect(await outcomesOf(pool, name)).toMatchObject({ sent: 1 });
  }
});
