import type { ClientBase } from 'pg';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';

const database = useDatabase();

/** Each test has a transaction that it never commits, so it can fold without a commit horizon. */
async function begin() {
  const session = await openSession(database);
  await session.query('begin');
  const queueName = await createQueue(session);
  await send(session, queueName, 'handled');
  await deleteMessage(session, queueName, (await receiveOne(session, queueName)).receipt_handle);
  const { rows } = await session.query('select max(id) as id from trunkline.count_deltas');
  const fold = `select trunkline._fold_count_deltas(0, ${rows[0].id}, clock_timestamp(), clock_timestamp())`;
  return { session, queueName, fold };
}

const sample = `select trunkline._sample_in_flight(sampled_at + interval '2 seconds') from trunkline.queue_progress`;

async function searchesOf(session: ClientBase, statement: string): Promise<number> {
  const count = `select sum(pg_stat_get_xact_numscans(indexrelid))::integer as scans
    from pg_index where indrelid = 'trunkline.messages'::regclass`;
  const before = (await session.query(count)).rows[0].scans;
  await session.query(statement);
  return (await session.query(count)).rows[0].scans - before;
}

async function progressIn(session: ClientBase) {
  return (await session.query('table trunkline.queue_progress')).rows[0];
}

it('searches an empty queue once for a fold, and not at all for a sample', async () => {
  const { session, fold } = await begin();
  expect([await searchesOf(session, fold), await searchesOf(session, sample)]).toEqual([1, 0]);
  const progress = await progressIn(session);
  expect(progress).toMatchObject({
    hidden_sample: '0',
    last_received_at: expect.any(Date),
    priority_from: [progress.visible_from, progress.visible_from],
  });
});

it.each([0, 25])(
  'finds a message that follows the fold and %i more that are gone',
  async (gone) => {
    const { session, queueName, fold } = await begin();
    for (let count = 0; count < gone; count += 1) {
      await send(session, queueName, 'handled');
      await deleteMessage(
        session,
        queueName,
        (await receiveOne(session, queueName)).receipt_handle,
      );
    }
    await send(session, queueName, 'delayed', { delay_seconds: 900 });
    await session.query(fold);
    expect(await progressIn(session)).toMatchObject({ hidden_sample: '1' });
  },
);

it('samples a queue that has been filled or emptied since its fold', async () => {
  const { session, queueName, fold } = await begin();
  await session.query(fold);
  await send(session, queueName, 'running');
  const { receipt_handle } = await receiveOne(session, queueName, { visibility_timeout: 900 });
  await session.query(sample);
  expect(await progressIn(session)).toMatchObject({ in_flight_sample: '1' });
  await deleteMessage(session, queueName, receipt_handle);
  await session.query(sample);
  expect(await progressIn(session)).toMatchObject({ in_flight_sample: '0' });
});
