import { describe, expect, it } from 'vitest';
import {
  advanceCommitHorizon,
  foldAllCountDeltas,
  rescanLowWaterMarks,
} from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';
import { moveQueue, nextTransfer, transferAll } from '../../support/transfers.ts';
import { TenantQueue } from '../lanes/tenant-queue.ts';

/** After `repack (concurrently)`, a table is empty to the snapshots from before. Nothing lasting may follow from that. */

const database = useDatabase();
const { pool } = database;
const target = useDatabase().pool;

/** Makes a call that has to wait for the end of a rewrite. Before PostgreSQL 19, `alter table` has the same effect. */
async function acrossRewrite<Result>(
  table: string,
  call: (connection: Connection) => Promise<Result>,
): Promise<Result> {
  const { rows } = await pool.query('show server_version_num');
  const [reader, rewriter, caller] = await Promise.all([
    openParty(database),
    openParty(database),
    openParty(database),
  ]);
  await reader.begin();
  await reader.client.query(`lock table trunkline.${table} in access share mode`);
  await rewriter.client.query('set lock_timeout = 0');
  const rewritten = rewriter.client.query(
    Number(rows[0].server_version_num) >= 190_000
      ? `repack (concurrently) trunkline.${table}`
      : `alter table trunkline.${table} set unlogged; alter table trunkline.${table} set logged`,
  );
  // A repack first waits for other transactions.
  const waiting = `select from pg_locks where relation = $1::regclass and not granted
    and database = (select oid from pg_database where datname = current_database())`;
  await expect
    .poll(async () => (await pool.query(waiting, [`trunkline.${table}`])).rowCount, {
      timeout: 60_000,
    })
    .toBe(1);
  const called = call(caller.client);
  await caller.untilBlocked();
  await reader.commit();
  const [result] = await Promise.all([called, rewritten]);
  return result;
}

async function withStandardBacklog(): Promise<string> {
  const queueId = await standard.createQueue(pool);
  await standard.send(pool, queueId, ['waits']);
  return queueId;
}

async function withFifoBacklog(): Promise<string> {
  const queueId = await fifo.createFifoQueue(pool);
  await fifo.send(pool, queueId, 'a', 'waits');
  return queueId;
}

describe('A fold', () => {
  it.each([
    { table: 'messages', fill: withStandardBacklog, receive: standard.receive },
    { table: 'message_groups', fill: withFifoBacklog, receive: fifo.receive },
  ])('passes no message after a rewrite of $table', async ({ table, fill, receive }) => {
    await foldAllCountDeltas(pool);
    const queueId = await fill();
    // This proposes the horizon.
    await advanceCommitHorizon(pool);
    await acrossRewrite(table, foldAllCountDeltas);
    expect(await receive(pool, queueId)).toMatchObject([{ body: 'waits' }]);
  });

  it('does not wait for the groups of FIFO queues without traffic', async () => {
    await withFifoBacklog();
    await foldAllCountDeltas(pool);
    await withStandardBacklog();
    const [holder, folder] = [await openParty(database), await openParty(database)];
    await holder.begin();
    await holder.client.query('lock table trunkline.message_groups');
    await expect(foldAllCountDeltas(folder.client)).resolves.toBeUndefined();
  });
});

it('A rescan passes no message after a rewrite, when the retention has been raised', async () => {
  const queueId = await withStandardBacklog();
  await foldAllCountDeltas(pool);
  await pool.query(
    'update trunkline.queues set message_retention_seconds = message_retention_seconds + 1 where id = $1',
    [queueId],
  );
  await acrossRewrite('messages', rescanLowWaterMarks);
  expect(await standard.receive(pool, queueId)).toMatchObject([{ body: 'waits' }]);
});

it.each(['messages', 'queue_progress', 'count_deltas'])(
  'The statistics show a backlog after a rewrite of %s',
  async (table) => {
    const queueId = await withFifoBacklog();
    await foldAllCountDeltas(pool);
    await fifo.send(pool, queueId, 'a', 'unfolded');
    await pool.query('delete from trunkline.queue_statistics');
    await acrossRewrite(table, (caller) => caller.query('select trunkline._sample_statistics()'));
    const { rows } = await pool.query(
      `select
        visible::integer,
        visible_from <= (select min(visible_at) from trunkline.messages where queue_id = $1) as is_mark_before
      from trunkline.queue_statistics
      where queue_id = $1`,
      [queueId],
    );
    expect(rows).toEqual([{ visible: 2, is_mark_before: true }]);
  },
);

it('Skipping paused groups passes no other message after a rewrite', async () => {
  const queue = await TenantQueue.create(pool, null);
  await pool.query(`select trunkline.pause_group($1, 'paused')`, [queue.name]);
  await queue.send('waits', { group: 'other' });
  await foldAllCountDeltas(pool);
  const queueId = await queue.id();
  await acrossRewrite('messages', (caller) =>
    caller.query('select trunkline._skip_groups($1, 5000)', [queueId]),
  );
  expect(await queue.bodies()).toEqual(['waits']);
});

it.each([
  { type: 'standard', attributes: {}, name: 'limited' },
  {
    type: 'FIFO',
    attributes: { FifoQueue: true, ContentBasedDeduplication: true },
    name: 'limited.fifo',
  },
])('The limit of a $type queue holds after a rewrite', async ({ name, attributes }) => {
  await pool.query('select trunkline.create_queue($1, $2::jsonb)', [name, attributes]);
  await pool.query('select trunkline.set_queue_limits($1, max_in_flight => 4)', [name]);
  const queue = new TenantQueue(pool, name);
  for (const group of 'abcdefgh') {
    await queue.send(group, { group });
  }
  // After a few receives, the next one trusts its first count.
  for (let count = 0; count < 4; count += 1) {
    expect(await queue.bodies(1)).toHaveLength(1);
  }
  // Without a sample, the receive would begin by counting the messages in flight.
  await foldAllCountDeltas(pool);
  expect(await acrossRewrite('messages', (caller) => queue.bodies(10, 600, caller))).toEqual([]);
});

it('A FIFO message can be given back after a rewrite', async () => {
  const queueId = await withFifoBacklog();
  const changes = (await fifo.receive(pool, queueId)).map(({ receiptHandle }) => ({
    receiptHandle,
    timeoutSeconds: 0,
  }));
  await acrossRewrite('messages', (caller) => fifo.changeVisibility(caller, queueId, changes));
  expect(await fifo.receiveBodies(pool, queueId)).toEqual(['waits']);
});

it.each(['messages', 'message_groups', 'transfers'])(
  'A move does not end before its messages have arrived, after a rewrite of %s',
  async (table) => {
    const from = await withFifoBacklog();
    const to = await moveQueue(pool, target, from, new Date(Date.now() - 600_000));
    const endMove = async (connection: Connection): Promise<boolean> =>
      (await connection.query('select trunkline._end_move($1) as is_over', [from])).rows[0].is_over;
    // This closes the old place.
    await endMove(pool);
    if (table === 'transfers') {
      await nextTransfer(pool, from);
    }
    expect(await acrossRewrite(table, endMove)).toBe(false);
    await transferAll(pool, target, from);
    expect(await fifo.receiveBodies(target, to)).toEqual(['waits']);
  },
);
