import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openSession, openSessionAs } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;

async function createQueue(suffix = ''): Promise<string> {
  const name = randomUUID() + suffix;
  await pool.query('select trunkline.create_queue($1, $2)', [
    name,
    suffix ? { FifoQueue: 'true' } : {},
  ]);
  return name;
}

async function send(name: string, on: Connection = pool): Promise<void> {
  await on.query(
    `select trunkline.send_message($1, 'hello', message_group_id => $2, message_deduplication_id => $2)`,
    [name, name.endsWith('.fifo') ? randomUUID() : null],
  );
}

/** Starts after all earlier commits. `next` returns the names of the queues that changed since. */
async function follow(on: Connection = pool) {
  const reader = {
    cursor: null as string | null,
    async next(ignoredIds: string[] = []): Promise<string[]> {
      const { rows } = await on.query('select * from trunkline._find_commits($1, $2)', [
        reader.cursor,
        ignoredIds,
      ]);
      reader.cursor = rows[0].unseen;
      return (rows[0].queues ?? []).map(({ name }: { name: string }) => name);
    },
  };
  await reader.next();
  return reader;
}

it('reports each commit once, even if it has a lower id than earlier commits', async () => {
  const [late, early] = [await createQueue(), await createQueue()];
  const { next } = await follow();
  const session = await openSession(database);
  await session.query('begin; savepoint nested');
  await send(late, session);
  await send(early);
  expect(await next()).toEqual([early]);
  await pool.query(
    `insert into trunkline.count_deltas (queue_id, added, removed) select 0, 0, 0 from generate_series(1, 11000)`,
  );
  expect(await next()).toEqual([]);
  await session.query('commit');
  expect(await next()).toEqual([late]);
  expect(await next()).toEqual([]);
});

it('reports a commit whose delta was already folded', async () => {
  const name = await createQueue();
  const { next } = await follow();
  await send(name);
  await expect
    .poll(async () => {
      await pool.query('select trunkline._advance_commit_horizon()');
      return (await pool.query('select from trunkline.count_deltas limit 1')).rowCount;
    })
    .toBe(0);
  expect(await next()).toContain(name);
  expect(await next()).toEqual([]);
});

it.each([
  ['', 'delete_message($1, $2)', false],
  ['.fifo', 'delete_message($1, $2)', true],
  ['', 'change_message_visibility($1, $2, 0)', true],
  ['.fifo', 'change_message_visibility($1, $2, 0)', true],
  ['', 'change_message_visibility($1, $2, 60)', false],
])('in queue%s, reports %s: %s', async (suffix, call, isReported) => {
  const name = await createQueue(suffix);
  await send(name);
  const { rows } = await pool.query('select * from trunkline.receive_message($1)', [name]);
  const { next } = await follow();
  await pool.query(`select trunkline.${call}`, [name, rows[0].receipt_handle]);
  expect(await next()).toEqual(isReported ? [name] : []);
});

it('reports a resumed queue', async () => {
  const name = await createQueue();
  await pool.query('select trunkline.pause_queue($1)', [name]);
  const { next } = await follow();
  await pool.query('select trunkline.resume_queue($1)', [name]);
  expect(await next()).toEqual([name]);
});

it('omits ignored queues and those that the role may not receive from', async () => {
  const names = [await createQueue(), await createQueue(), await createQueue()];
  const role = `watcher_${randomUUID().slice(0, 8)}`;
  await pool.query(`create role ${role}`);
  onTestFinished(async () => void (await pool.query(`drop owned by ${role}; drop role ${role}`)));
  for (const [index, privilege] of ['receive', 'receive', 'send'].entries()) {
    await pool.query('select trunkline.grant_queues($1, $2, $3)', [
      role,
      names[index],
      [privilege],
    ]);
  }
  const { next } = await follow(await openSessionAs(database, role));
  await Promise.all(names.map((name) => send(name)));
  const { rows } = await pool.query('select id from trunkline.queues where name = $1', [names[1]]);
  expect(await next([rows[0].id])).toEqual([names[0]]);
});

it('bounds the cursor however many ids are rolled back', async () => {
  const reader = await follow();
  await pool.query(
    `insert into trunkline.count_deltas (queue_id, added, removed)
    select 0 * nextval('trunkline.count_deltas_id_seq'), 0, 0 from generate_series(1, 500)`,
  );
  await reader.next();
  expect(reader.cursor?.match(/\[/g)).toHaveLength(101);
});

it('recovers from a cursor that is ahead of the database', async () => {
  const name = await createQueue();
  const reader = await follow();
  reader.cursor = '{[1000000000,)}';
  await send(name);
  expect(await reader.next()).toContain(name);
});

describe('Beside an open transaction with 20,000 deltas', () => {
  /** Appends the deltas of that many single sends, which would take much longer. */
  async function openBulkSender(name: string, count = 20_000) {
    const session = await openSession(database);
    await session.query('begin');
    await send(name, session);
    await session.query(
      `insert into trunkline.count_deltas (queue_id, added, removed)
      select id, 0, 0 from trunkline.queues, generate_series(2, $2) where name = $1`,
      [name, count],
    );
    return session;
  }

  /** Returns a reader whose `measure` also counts the index entries that a call reads. */
  async function followAndCount() {
    const session = await openSession(database);
    const { next } = await follow(session);
    const count = async () =>
      (
        await session.query(
          `select pg_stat_get_xact_tuples_returned('trunkline.count_deltas_id_idx'::regclass)::integer as count`,
        )
      ).rows[0].count;
    async function measure() {
      await session.query('begin');
      const before = await count();
      const names = await next();
      const entries = (await count()) - before;
      await session.query('commit');
      return { names, entries };
    }
    return { next, measure };
  }

  it('does not read them again when other transactions commit', async () => {
    const [bulk, other] = [await createQueue(), await createQueue()];
    const { next, measure } = await followAndCount();
    const session = await openBulkSender(bulk);
    expect((await measure()).entries).toBeLessThanOrEqual(10_000);
    // A transaction of another test file may count as an owner, and cause one more read when it ends.
    await expect.poll(measure).toEqual({ names: [], entries: 0 });
    await expect.poll(() => send(other).then(measure)).toEqual({ names: [other], entries: 1 });
    await session.query('commit');
    expect(await next()).toEqual([bulk]);
    expect(await measure()).toEqual({ names: [], entries: 0 });
  });

  it('reports each transaction whose ids lie among them', async () => {
    const names = [await createQueue(), await createQueue(), await createQueue()];
    const { next, measure } = await followAndCount();
    const sessions = [];
    for (const [index, name] of names.entries()) {
      sessions.push(await openBulkSender(name, index === 1 ? 1 : 2_000));
    }
    await expect.poll(measure).toEqual({ names: [], entries: 0 });
    for (const index of [1, 2, 0]) {
      await sessions[index]?.query('commit');
      expect(await next()).toEqual([names[index]]);
    }
  });

  it('returns to a plain cursor after a rollback', async () => {
    const name = await createQueue();
    const reader = await follow();
    const session = await openBulkSender(name);
    await reader.next();
    await session.query('rollback');
    await send(name);
    expect(await reader.next()).toEqual([name]);
    await expect
      .poll(async () => {
        await pool.query('select trunkline._advance_commit_horizon()');
        await reader.next();
        return reader.cursor;
      })
      .toMatch(/^{\[\d+,\)}$/);
  });
});

it('waits for a commit without holding table locks', async () => {
  const name = await createQueue();
  const { cursor } = await follow();
  const session = await openSession(database);
  const waiting = session.query(`call trunkline._wait_for_commits($1, '{}', '1 hour', null)`, [
    cursor,
  ]);
  waiting.catch(() => {});
  const sleeper = `select from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'`;
  await expect.poll(async () => (await pool.query(sleeper)).rowCount).toBe(1);
  await pool.query('begin; lock table trunkline.commit_horizon, trunkline.count_deltas; commit');
  await send(name);
  expect((await waiting).rows[0].queues).toMatchObject([{ name }]);
});
