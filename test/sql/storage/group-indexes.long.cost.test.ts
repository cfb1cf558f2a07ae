import type { Client } from 'pg';
import { expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';

const database = useDatabase();

const groups = 20;

async function traffic(session: Client, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    await session.query(
      `select from trunkline.send_message_batch(
        'orders.fifo', array_fill('body'::text, array[$1::integer]), null, null,
        array(select number::text from generate_series(1, $1) as number),
        array(select gen_random_uuid()::text from generate_series(1, $1))
      )`,
      [groups],
    );
    await session.query(
      `select trunkline.delete_message_batch(
        'orders.fifo', array(select receipt_handle from trunkline.receive_message('orders.fifo', $1, 600))
      )`,
      [groups],
    );
    if (round % 10 === 0) {
      await advanceCommitHorizon(session);
    }
  }
}

/** A transaction in any database of the cluster can keep vacuum from removing rows or reusing index pages. */
async function waitForOlderTransactions(session: Client): Promise<void> {
  const { rows } = await session.query<{ id: string }>('select pg_current_xact_id()::xid as id');
  const findOlder = `select from pg_stat_activity
    where pid <> pg_backend_pid() and greatest(age(backend_xid), age(backend_xmin)) >= age($1::xid)`;
  await expect
    .poll(async () => (await session.query(findOlder, [onlyItem(rows).id])).rowCount, {
      timeout: 120_000,
    })
    .toBe(0);
}

/** The first vacuum deletes the empty index pages, and the second makes them available. */
async function vacuumTwice(session: Client): Promise<void> {
  for (let time = 1; time <= 2; time += 1) {
    await waitForOlderTransactions(session);
    await session.query('vacuum trunkline.message_groups');
  }
}

async function indexBytes(session: Client): Promise<number> {
  const { rows } = await session.query<{ bytes: number }>(
    `select pg_indexes_size('trunkline.message_groups')::integer as bytes`,
  );
  return onlyItem(rows).bytes;
}

it('reuses the index pages of message groups that an old snapshot has left behind', async () => {
  const [session, report] = [await openSession(database), await openSession(database)];
  await session.query('alter table trunkline.message_groups set (autovacuum_enabled = false)');
  await session.query(`select trunkline.create_queue('orders.fifo', '{"FifoQueue": "true"}')`);
  const initial = await indexBytes(session);
  const peaks: number[] = [];
  for (let snapshot = 1; snapshot <= 4; snapshot += 1) {
    await report.query('begin isolation level repeatable read');
    await report.query('select from trunkline.queues');
    await traffic(session, 200);
    await report.query('commit');
    peaks.push(await indexBytes(session));
    await vacuumTwice(session);
  }
  const [first = 0, , , last] = peaks;
  expect(first).toBeGreaterThan(10 * initial);
  // Without reuse, it would be four times as large.
  expect(last, peaks.join()).toBeLessThan(1.4 * first);
});
