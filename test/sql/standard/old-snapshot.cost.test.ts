import type { Client } from 'pg';
import { beforeEach, describe, expect, it } from 'vitest';
import { foldCountDeltas, timeOfFreshSample } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, purgeQueue, receiveCallOn } from '../../support/standard-calls.ts';

/** What statements read while a report keeps every dead row and index entry where it is. */

const database = useDatabase();
const { pool } = database;

const nameOfQueue = '(trunkline._require_queue($1)).name';
const receiveCalls = {
  short: receiveCallOn('short', 10, 30),
  general: receiveCallOn('general', 10, 30),
  sql: `trunkline.receive_message(${nameOfQueue}, 10, 30)`,
  poll: `trunkline._receive_messages_for_consumer(${nameOfQueue}, null, 10, 10, 30, 'single', false)`,
};

let session: Client;

beforeEach(async () => {
  session = await openSession(database);
  const report = await openSession(database);
  await report.query('begin isolation level repeatable read');
  await report.query('select from trunkline.queues');
});

/** Returns statements for a `do` block, which is far cheaper than thousands of calls. */
function traffic(queueId: string): string {
  const name = `(trunkline._require_queue(${queueId})).name`;
  // The message is hidden for no time, so that no entries are left in the future, which every count passes.
  return `perform trunkline.send_message(${name}, 'traffic');
    commit;
    perform trunkline.delete_message(${name}, receipt_handle) from trunkline.receive_message(${name}, 10, 0);
    commit;`;
}

async function versionOfProgress(queueId: string): Promise<string | undefined> {
  const { rows } = await pool.query<{ version: string }>(
    'select max(version) as version from trunkline.queue_progress where queue_id = $1',
    [queueId],
  );
  return rows[0]?.version;
}

describe('Under an old snapshot', () => {
  it('finds the totals of a queue as fast after a thousand changes of it', async () => {
    const queueId = await createQueue(pool);
    const statements = {
      ...receiveCalls,
      count: 'trunkline._queue_counts($1)',
      totals: 'trunkline._queue_totals($1)',
      checkDueMessages: 'trunkline._check_due_messages(array[$1::bigint])',
    };

    async function measure() {
      await foldCountDeltas(pool, queueId);
      const pages: Record<string, number> = {};
      for (const [name, call] of Object.entries(statements)) {
        const calls: number[] = [];
        for (let round = 1; round <= 4; round += 1) {
          calls.push(await pagesOf(session, call, [queueId]));
        }
        // The first call reads the catalogue, and so does one after an autovacuum.
        pages[name] = Math.min(...calls);
      }
      const advances: number[] = [];
      while (advances.length < 4) {
        await pool.query(`do $$ begin ${traffic(queueId)} end $$`);
        const version = await versionOfProgress(queueId);
        const read = await pagesOf(session, 'trunkline._advance_commit_horizon()');
        // One that finds nothing to fold reads less: while a transaction, of any database, is writing.
        if ((await versionOfProgress(queueId)) !== version) {
          advances.push(read);
        }
      }
      // Now and then one samples what is in flight.
      pages['advance the commit horizon'] = Math.min(...advances);
      return pages;
    }

    async function change(times: number): Promise<void> {
      await pool.query(`do $$ declare v_changed integer := 0; begin
        while v_changed < ${times} loop
          ${traffic(queueId)}
          v_changed := v_changed + (select count(folded) from trunkline._advance_commit_horizon());
          commit;
        end loop;
      end $$`);
    }

    await change(20);
    const few = await measure();
    await change(1_000);
    const many = await measure();
    for (const [name, pages] of Object.entries(few)) {
      expect(many[name], `${name}, ${pages} pages at first`).toBeLessThan(2 * pages + 50);
    }
  });

  it('passes no message that had a priority and is gone', async () => {
    const queueId = await createQueue(pool);
    const urgent = (level: number, count: number) =>
      pool.query(
        `select from trunkline.send_message_batch(
          ${nameOfQueue}, array_fill('body'::text, $3), message_attributes => array_fill($2::jsonb, $3)
        )`,
        [
          queueId,
          { 'Trunkline.Priority': { DataType: 'Number', StringValue: `${level}` } },
          [count],
        ],
      );
    async function expectFlat(): Promise<void> {
      await foldCountDeltas(pool, queueId);
      await foldCountDeltas(pool, queueId);
      const now = await timeOfFreshSample(pool, queueId);
      const pagesOfReceive = async (call: string): Promise<number> => {
        await session.query('begin');
        const pages = await pagesOf(session, call, [queueId, now]);
        await session.query('rollback');
        return pages;
      };
      const pages = [];
      for (const path of ['general', 'short'] as const) {
        const call = receiveCallOn(path, 1, 30, { now: '$2' });
        await pagesOfReceive(call);
        pages.push(await pagesOfReceive(call));
      }
      const [general = 0, short] = pages;
      expect(short).toBeLessThan(general + 30);
    }
    const consume = () =>
      pool.query('delete from trunkline.messages where queue_id = $1 and precedence = 1', [
        queueId,
      ]);

    await urgent(1, 20_000);
    await consume();
    await expectFlat();

    // A message that waits in another lane holds back only its own mark.
    await urgent(2, 1);
    await urgent(1, 20_000);
    await consume();
    await expectFlat();
  });

  it('removes the contents of a purged queue at the same cost to the last batch', async () => {
    const queueId = await createQueue(pool);
    await pool.query(
      `insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
      select
        $1, nextval('trunkline.messages_id_seq'), clock_timestamp(), clock_timestamp(), gen_random_uuid(), 'sender', 'body'
      from generate_series(1, 40000)`,
      [queueId],
    );
    await purgeQueue(pool, queueId);
    const clear = (limit: number) => pagesOf(session, `trunkline._reap_queue_tombstones(${limit})`);
    await clear(100);
    const early = await clear(100);
    for (let removed = 200; removed < 38_000; removed += 2_000) {
      await clear(2_000);
    }
    expect(await clear(100)).toBeLessThan(early + 20);
  });
});
