import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

const keep = (queue: string) => `trunkline.send_keyed_message('${queue}', 'hot', 'a', 'keep', 900)`;
const replace = (queue: string) => keep(queue).replace('keep', 'replace');
const cancel = (queue: string) => `trunkline.cancel_keyed_message('${queue}', 'hot')`;

/** Returns a function that measures a send, a keep, a replace, a cancel and a cancel that finds nothing. */
async function meter(queue: string) {
  const session = await openSession(database);
  return async () => {
    const runs: number[] = [];
    // The cheapest run has no planning and no page split.
    for (let run = 0; run < 4; run++) {
      let pages = 0;
      for (const call of [keep, keep, replace, cancel, cancel]) {
        pages += await pagesOf(session, call(queue));
      }
      runs.push(pages);
    }
    return Math.min(...runs);
  };
}

it('uses a hot key at a flat cost under an old snapshot', async () => {
  const queue = await createQueue(pool);
  await pool.query('analyze');
  const measure = await meter(queue);
  const old = await openParty(database);
  await old.begin('repeatable read');
  await old.client.query('select from trunkline.queues');
  const repeat = (times: number, calls: string[]) =>
    pool.query(`do $$ begin
      set synchronous_commit = off;
      for round in 1..${times} loop ${calls.map((call) => `perform ${call}; commit;`).join(' ')} end loop;
    end $$`);
  const cycle = [keep(queue), keep(queue), replace(queue), cancel(queue), cancel(queue)];
  await repeat(300, cycle);
  const early = await measure();
  await repeat(1_500, cycle);
  await repeat(3_000, [replace(queue)]);
  expect(await measure()).toBeLessThan(early * 1.3);
});

it('copies an overdue message at a flat cost under an old snapshot', async () => {
  const queue = await createQueue(pool);
  const session = await openSession(database);
  // The statement's pages then include those of the merge.
  await session.query(`create function overdue() returns void language plpgsql as $$ begin
    set constraints all immediate;
    perform ${keep(queue)};
  end $$`);
  await session.query(`select trunkline.send_keyed_message('${queue}', 'hot', 'a')`);
  await session.query(`select pg_sleep(0.5); analyze`);
  const old = await openParty(database);
  await old.begin('repeatable read');
  await old.client.query('select from trunkline.queues');
  async function measureAfter(sends: number): Promise<number> {
    await session.query(`do $$ begin
      set synchronous_commit = off;
      for round in 1..${sends} loop perform ${keep(queue)}; commit; end loop;
    end $$`);
    const runs: number[] = [];
    for (let run = 0; run < 4; run++) {
      runs.push(await pagesOf(session, 'overdue()'));
    }
    return Math.min(...runs);
  }
  const early = await measureAfter(300);
  expect(await measureAfter(3_000)).toBeLessThan(early * 1.3);
});

it('finds a key among many with statistics of an empty table', async () => {
  const queue = await createQueue(pool);
  await pool.query('truncate trunkline.messages, trunkline.message_keys; analyze');
  const measure = await meter(queue);
  const fill = (count: number) =>
    pool.query(
      `select count(*) from generate_series(1, $2) as n, trunkline.send_keyed_message($1, random() || '-' || n, 'a')`,
      [queue, count],
    );
  await measure();
  await fill(500);
  const early = await measure();
  await fill(10_000);
  expect(await measure()).toBeLessThan(early * 1.5);
});
