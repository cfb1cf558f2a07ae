import type { Client } from 'pg';
import { beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { failNext, redrivePolicy, statusOf } from './status-calls.ts';

const database = useDatabase();
const { pool } = database;

const ids: Record<string, string> = {};
const value = async (query: string) =>
  Object.values((await pool.query(query)).rows[0])[0] as string;

/** Counts the pages of a call after one that has read the catalog, and undoes both. */
async function pages(session: Client, call: string): Promise<number> {
  let count = 0;
  for (let round = 0; round < 2; round += 1) {
    await session.query('begin');
    count = await pagesOf(session, call);
    await session.query('rollback');
  }
  return count;
}

const sendKeyed = `trunkline.send_keyed_message('orders', 'key', 'a', 'replace', 900)`;
const replaceKeyed = (times: number) =>
  pool.query(
    `do $$ begin for n in 1..${times} loop perform ${sendKeyed}; commit; end loop; end $$`,
  );

// At full length, the messages take about 5,000 pages, and so does the archive.
const archived = runLength({ quick: 30_000, full: 50_000 });
const waiting = runLength({ quick: 20_000, full: 40_000 });

beforeAll(async () => {
  await pool.query(`
    alter table trunkline.messages set (autovacuum_enabled = false);
    alter table trunkline.archive_entries set (autovacuum_enabled = false);
    analyze trunkline.messages, trunkline.archive_entries, trunkline.message_locations;
    select trunkline.create_queue('dead'), trunkline.create_queue('small'), trunkline.create_queue('other');
    select trunkline.create_queue('orders', '${JSON.stringify(redrivePolicy('dead', 1))}');
    select trunkline.set_archive_retention(name, 864000) from unnest('{orders,dead,small,other}'::text[]) as name;
    insert into trunkline.queues (account_id, name) select '000000000000', 'idle-' || n from generate_series(1, 10000) as n;
    analyze trunkline.queues;
    select count(*) from trunkline.queues, trunkline.send_message(name, 'a'::text) where name like 'idle-%'`);
  const sendOne = (queue = 'orders', delay = 0) =>
    value(
      `select message_id from trunkline.send_message('${queue}', 'a', delay_seconds => ${delay})`,
    );
  ids['gone'] = await sendOne();
  await pool.query(`select trunkline.purge_queue('orders')`);
  await pool.query(`
    insert into trunkline.archive_entries
      (archive_id, id, archived_at, sent_at, receive_count, message_id, outcome, sender_id, body, processing_time)
    select
      archive_id, nextval('trunkline.messages_id_seq'), now() - (${archived} - n) * interval '10 s', now(), 1,
      gen_random_uuid(), 'deleted', '', repeat('x', 300), '1 s'
    from generate_series(1, ${archived}) as n, trunkline.queues
    where name in ('orders', 'other')
    order by n;
    select count(*) from trunkline.send_message_batch('dead', array_fill(repeat('x', 200), '{${waiting / 2}}'))`);
  ids['dead_lettered'] = await sendOne();
  await failNext(pool, 'orders', 'no');
  await pool.query(
    `select count(*) from trunkline.send_message_batch('orders', array_fill(repeat('x', 200), '{${waiting}}'))`,
  );
  ids['visible'] = await sendOne();
  ids['discarded'] = await sendOne();
  await pool.query(`select trunkline.discard_messages('orders', '{${ids['discarded']}}'::uuid[])`);
  await pool.query(
    `select trunkline.discard_messages('small', '{${await sendOne('small')}}'::uuid[])`,
  );
  await replaceKeyed(299);
  ids['delayed'] = await value(`select message_id from ${sendKeyed}`);
});

describe.each(['empty', 'current'])('with %s statistics', (statistics) => {
  beforeAll(async () => {
    if (statistics === 'current') {
      await pool.query('analyze');
    }
  });

  it.each(['visible', 'delayed', 'dead_lettered', 'discarded', 'gone'])(
    'finds a message that is %s in a few pages',
    async (state) => {
      const id = ids[state] as string;
      const session = await openSession(database);
      expect((await statusOf(pool, 'orders', id)).state).toBe(state);
      expect(
        await pages(session, `* from trunkline.message_status('orders', '${id}')`),
      ).toBeLessThan(40);
      expect(await pages(session, `* from trunkline._search_all_queues('${id}')`)).toBeLessThan(80);
      const calls = ['discard_messages', 'expedite_messages', 'replay_messages'].map(
        (name) => `${name}('orders', '{${id}}'::uuid[])`,
      );
      for (const call of [
        ...calls,
        `redrive_messages('dead', '{${id}}'::uuid[])`,
        `search_messages('orders', '{"id": "${id}"}')`,
        `search_messages('orders', '{"id": "${id}", "state": "archived"}')`,
      ]) {
        expect(await pages(session, `* from trunkline.${call}`), call).toBeLessThan(120);
      }
    },
  );

  it.each([
    ['archived_messages', 'trunkline_messages'],
    ['archive_timings', 'trunkline_report'],
  ])('reads only the period that a query of %s asks for', async (view, role) => {
    const session = await openSessionAs(database, role);
    const p95 = `percentile_disc(0.95) within group (order by processing_time) from trunkline.${view}`;
    const lastHour = `archived_at > now() - interval '1 hour'`;
    const earlierHour = `archived_at between now() - interval '73 hours' and now() - interval '72 hours'`;
    for (const period of [lastHour, earlierHour]) {
      expect(await pages(session, `${p95} where queue_name = 'orders' and ${period}`)).toBeLessThan(
        80,
      );
      expect(await pages(session, `${p95} where ${period} group by queue_name`)).toBeLessThan(600);
    }
    expect(await pages(session, `${p95} where queue_name = 'small'`)).toBeLessThan(40);
  });
});

it('scans only the rows from before the upgrade in a database that had received transfers', async () => {
  await pool.query(`
    select count(*) from trunkline.send_message_batch('orders', array_fill('x'::text, '{5000}'), array_fill(900, '{5000}'));
    update trunkline.settings set unlocated_until_id = 5`);
  const session = await openSession(database);
  for (const call of [
    `message_status('orders', '${ids['gone']}')`,
    `discard_messages('orders', '{${ids['gone']}}'::uuid[])`,
    `search_messages('orders', '{"id": "${ids['gone']}"}')`,
  ]) {
    expect(await pages(session, `* from trunkline.${call}`), call).toBeLessThan(80);
  }
});

it('finds a replaced message in a few pages under an old snapshot, and reaps its locations', async () => {
  const reader = await openSession(database);
  await reader.query('begin isolation level repeatable read; select from trunkline.queues limit 1');
  await replaceKeyed(1_000);
  await pool.query(
    `select trunkline._reap_message_locations(5000, null, now() + interval '6 minutes')`,
  );
  expect(await value('select count(*) from trunkline.message_locations')).toBe('2');
  const session = await openSession(database);
  // The index entries of reaped locations stay while the snapshot does, but the newest comes first.
  expect(
    await pages(session, `* from trunkline.message_status('orders', '${ids['delayed']}')`),
  ).toBeLessThan(40);
});
