import { readFile } from 'node:fs/promises';
import type { Client } from 'pg';
import { beforeAll, beforeEach, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { jobHarness } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { deploy, failNext } = jobHarness(database);
const size = runLength({ quick: 10_000, full: 200_000 });

type Deployed = Awaited<ReturnType<typeof deploy>>;

/** Each of these has `size` jobs in one place, and one job that is queued. */
let reminders: Deployed;
let finished: Deployed;
let failed: Deployed;
let small: Deployed;

beforeAll(async () => {
  [reminders, finished, failed] = [await deploy(), await deploy(), await deploy({ attempts: 1 })];
  small = await deploy();
  const fill = ({ name }: Deployed, count: number) =>
    pool.query(
      `select count(*) from trunkline.send_message_batch(
        $1, array_fill(to_json(repeat('x', 100))::text, array[$2::integer]), array_fill(30 * 86400, array[$2::integer])
      )`,
      [name, count],
    );
  await fill(reminders, size);
  await failed.send(0);
  await failNext(failed);
  // Real workers would take too long, so the rows are copied.
  await pool.query(
    `insert into trunkline.archive_entries (
      archive_id, id, archived_at, sent_at, receive_count, message_id, outcome, sender_id, body
    )
    select archive_id, n, now() - interval '1 second' * ($2 - n), now(), 1, gen_random_uuid(), 'deleted', '', repeat('1', 100)
    from trunkline.queues, generate_series(1, $2::integer) as n
    where name = $1`,
    [finished.name, size],
  );
  await pool.query(
    `insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, message_id, sender_id, dead_letter_source_arn, dead_lettered_at, body
    )
    select
      queue_id, nextval('trunkline.messages_id_seq'), now(), now(), gen_random_uuid(), '', dead_letter_source_arn, now(),
      repeat('1', 100)
    from trunkline.messages, generate_series(2, $1::integer)
    where dead_letter_source_arn is not null`,
    [size],
  );
  for (const job of [reminders, finished, failed, small]) {
    await job.send(1);
  }
  await pool.query(`
    create table public.exports as
    select message_id from trunkline.job_overview where job_name = '${finished.name}' limit 100;
    create table public.orders (id serial primary key, message_id uuid);
    insert into public.orders (message_id)
    select message_id from trunkline.job_overview where job_name = '${reminders.name}';
    create table public.first_orders (like public.orders including indexes);
    insert into public.first_orders select * from public.orders where id <= 500;
    grant select on public.exports, public.orders, public.first_orders to trunkline_messages;
    -- An application has many kinds of job, and the planner does not know which one has the large archive.
    alter table trunkline.archive_entries alter archive_id set (n_distinct = 20);
    analyze`);
}, 300_000);

let reader: Client;

beforeEach(async () => {
  reader = await openSessionAs(database, 'trunkline_messages');
});

/** The first run also reads the catalog. */
async function planOf(query: string): Promise<string> {
  await explain(reader, query);
  return await explain(reader, query);
}

async function pages({ name }: Deployed, condition = 'true'): Promise<number> {
  const query = `select * from trunkline.job_overview where job_name = '${name}' and ${condition}`;
  return pagesIn(await planOf(query));
}

const few = 100;

it('reads only the jobs of one name, even if others have failed', async () => {
  expect(await pages(small)).toBeLessThan(few);
  for (const large of [reminders, finished, failed]) {
    expect(await pages(large)).toBeGreaterThan(2 * few);
  }
});

it('reads only the places that a phase can be in', async () => {
  for (const condition of [`phase = 'running'`, `phase in ('queued', 'running', 'retrying')`]) {
    expect(await pages(finished, condition), condition).toBeLessThan(few);
    expect(await pages(failed, condition), condition).toBeLessThan(few);
  }
  expect(await pages(reminders, `phase in ('done', 'canceled', 'dead_lettered')`)).toBeLessThan(
    few,
  );
  expect(await pages(finished, `phase not in ('done', 'canceled')`)).toBeLessThan(few);
  expect(await pages(failed, `phase = 'done'`)).toBeLessThan(few);
});

it('reads only the period of finished_at', async () => {
  const newest = `(select max(archived_at) from trunkline.archive_entries)`;
  const { rows } = await pool.query(`select (${newest} - interval '100 seconds')::text as since`);
  const period = `finished_at > '${rows[0].since}' order by finished_at desc limit 50`;
  expect(await pages(finished, period)).toBeLessThan(few);
  expect(await pages(reminders, period)).toBeLessThan(few);
  expect(await pages(reminders, `finished_at > now() - interval '1 minute'`)).toBeLessThan(few);
});

it.each(['join', 'left join'])(
  "reads the jobs once for a %s with an application's table, and does not compare every pair",
  async (join) => {
    for (const [job, condition] of [
      [finished, 'true'],
      [finished, `phase = 'done'`],
      [reminders, `phase <> 'done'`],
      [reminders, `phase = 'queued'`],
      [failed, `phase = 'dead_lettered'`],
    ] as const) {
      const plan = await planOf(
        `select exports.*, phase from public.exports
        ${join} trunkline.job_overview as job
          on job.message_id = exports.message_id and job_name = '${job.name}' and ${condition}`,
      );
      expect(pagesIn(plan), plan).toBeLessThan((await pages(job, condition)) + few);
      // Each job is also compared with the names of three phases.
      const pairs = [...plan.matchAll(/Rows Removed by Join Filter: (\d+)/g)];
      const most = Math.max(0, ...pairs.map(([, rows]) => Number(rows)));
      expect(most, plan).toBeLessThan(3 * size);
    }
  },
);

it.each(['orders', 'first_orders'])(
  'does not compare every pair for a page of %s',
  async (table) => {
    for (const job of [finished, reminders, failed]) {
      const { rows } = await reader.query(
        `explain select own.id, phase from public.${table} as own
      left join trunkline.job_overview as job on job.message_id = own.message_id and job_name = '${job.name}'
      order by own.id desc limit 20`,
      );
      const plan = rows.map((row) => row['QUERY PLAN']).join('\n');
      expect(plan).toMatch(/(Hash|Merge) Cond: .*own\./);
      expect(plan).not.toMatch(/Join Filter: .*\bown\./);
    }
  },
);

it("does not read the archive for the guide's query", async () => {
  const guide = await readFile('docs/guides/job-recipes.md', 'utf8');
  const [query = ''] = /(?<=-- unfinished.sql\n)[^;]+/.exec(guide) ?? [];
  expect(pagesIn(await planOf(query.replace("'email'", `'${finished.name}'`)))).toBeLessThan(few);
});

it('lists the retrying jobs in one pass over the reminders', async () => {
  const session = await openSession(database);
  let total = 0;
  const executor = {
    async query(text: string, values: unknown[]) {
      const result = await session.query(text, values);
      total += pagesIn(await explain(session, text, values));
      return result;
    },
  };
  expect(await reminders.list({ phase: 'retrying' }, executor).next()).toMatchObject({
    done: true,
  });
  expect(total).toBeLessThan((await pages(reminders)) * 2 + few);

  total = 0;
  const id = await reminders.send(2);
  expect(await reminders.list({ id }, executor).next()).toMatchObject({ value: { value: 2 } });
  expect(total).toBeLessThan(few);
});

it('reads little for the first jobs of a list, and takes few steps for a whole one', async () => {
  const session = await openSession(database);
  const steps: number[] = [];
  const executor = {
    async query(text: string, values: unknown[]) {
      const result = await session.query(text, values);
      steps.push(JSON.parse(result.rows[0].result).examined);
      return result;
    },
  };
  let listed = 0;
  for await (const _ of reminders.list({}, executor)) {
    if (++listed === 20) {
      expect(steps).toEqual([50]);
    }
  }
  expect(listed).toBeGreaterThan(size);
  expect(steps.length).toBeLessThanOrEqual(Math.ceil(listed / 1_000) + 2);
});
