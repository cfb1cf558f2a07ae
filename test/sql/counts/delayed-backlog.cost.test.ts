import { randomUUID } from 'node:crypto';
import type { Client } from 'pg';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, paths, receive, receiveCallOn, send } from '../../support/standard-calls.ts';
import { divideMaxCountedHidden } from './counted-hidden.ts';

/**
 * Whether more messages may be in flight, in queues with many delayed ones: what a receive reads, in pages of the
 * buffer cache, and what it returns.
 */

const database = useDatabase();
const { pool } = database;

interface Hidden {
  delayed: number;
  inFlight: number;
}

/** Adds delayed messages, and those in flight behind them in the order of visible_at; in one group on a FIFO queue. */
async function hide(queueId: string, { delayed, inFlight }: Hidden): Promise<void> {
  await pool.query(
    `insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, message_id, sender_id, body, receive_count, group_id, deduplication_id
    )
    select
      queue.id, nextval('trunkline.messages_id_seq'),
      clock_timestamp() + case when number <= $2 then interval '10 minutes' else '1 hour' end,
      clock_timestamp(), gen_random_uuid(), 'sender', 'body', case when number <= $2 then 0 else 1 end,
      case when queue.is_fifo then 'hidden' end, case when queue.is_fifo then 'id ' || number end
    from generate_series(1, $2::integer + $3::integer) as number
    cross join trunkline.queues as queue
    where queue.id = $1`,
    [queueId, delayed, inFlight],
  );
}

/** Returns the time of the sample. Receives run at that time, because a sample is only good for a few seconds. */
async function sample(queueId: string, { delayed, inFlight }: Hidden): Promise<Date> {
  const { rows } = await pool.query(
    `insert into trunkline.queue_progress (queue_id, in_flight_sample, hidden_sample, sampled_at)
    values ($1, $2, $3, date_trunc('second', clock_timestamp() + interval '1 second'))
    returning sampled_at`,
    [queueId, inFlight, delayed + inFlight],
  );
  return rows[0].sampled_at;
}

const kinds = [
  {
    name: 'a standard queue',
    createQueue: () => createQueue(pool),
    async send(queueId: string) {
      await send(pool, queueId, Array(100).fill('body'));
    },
    receiveCalls: paths.map((path) => ({
      path,
      call: receiveCallOn(path, 10, 30, { inFlightLimit: '20000', now: '$2' }),
    })),
  },
  {
    name: 'a FIFO queue',
    createQueue: () => fifo.createFifoQueue(pool),
    async send(queueId: string) {
      const messages = Array.from({ length: 100 }, () => ({
        group: randomUUID(),
        deduplicationId: randomUUID(),
      }));
      await fifo.sendAll(pool, queueId, messages);
    },
    receiveCalls: [
      {
        path: 'FIFO',
        call: 'trunkline._receive_fifo_messages(trunkline._require_queue($1), array[10], 30, 20000, p_now => $2)',
      },
    ],
  },
];

async function pagesOfReceive(
  session: Client,
  call: string,
  queueId: string,
  now?: Date,
): Promise<number> {
  const plan = await explain(session, `select ${call}`, [queueId, now]);
  expect(plan).toMatch(/rows=10(\.00)? /);
  return pagesIn(plan);
}

it.each(kinds)(
  'reads no hidden message in a receive from $name where a sample suffices',
  async (kind) => {
    const queueId = await kind.createQueue();
    await kind.send(queueId);
    const hidden = { delayed: 50_000, inFlight: 3_000 };
    await hide(queueId, hidden);
    const now = await sample(queueId, hidden);
    const session = await openSession(database);
    for (const { path, call } of kind.receiveCalls) {
      // The first one reads the catalogues too.
      await pagesOfReceive(session, call, queueId, now);
      expect(await pagesOfReceive(session, call, queueId, now), path).toBeLessThan(500);
    }
  },
);

it('trusts a sample that is above half of the limit', async () => {
  const queueId = await createQueue(pool);
  await send(pool, queueId, Array(30).fill('body'));
  const hidden = { delayed: 0, inFlight: 15_000 };
  await hide(queueId, hidden);
  const now = await sample(queueId, hidden);
  const session = await openSession(database);
  const call = receiveCallOn('short', 10, 30, { inFlightLimit: '20000', now: '$2' });
  await pagesOfReceive(session, call, queueId, now);
  expect(await pagesOfReceive(session, call, queueId, now)).toBeLessThan(250);
});

it.each(kinds)(
  'counts a part of the hidden messages in a receive from $name without a sample',
  async (kind) => {
    const session = await openSession(database);
    const queueId = await kind.createQueue();
    await kind.send(queueId);
    async function pagesAfter(delayed: number): Promise<Record<string, number>> {
      await hide(queueId, { delayed, inFlight: 0 });
      await pool.query('vacuum (analyze) trunkline.messages');
      const pages: Record<string, number> = {};
      for (const { path, call } of kind.receiveCalls) {
        await pagesOfReceive(session, call, queueId);
        pages[path] = await pagesOfReceive(session, call, queueId);
      }
      return pages;
    }
    // The count ends after 40,000 hidden messages.
    const few = await pagesAfter(40_000);
    const many = await pagesAfter(runLength({ quick: 50_000, full: 120_000 }));
    for (const [path, pages] of Object.entries(few)) {
      expect(many[path], path).toBeLessThan(1.2 * pages);
    }
  },
);

it.each(kinds.flatMap((kind) => kind.receiveCalls.map((receiving) => ({ ...kind, ...receiving }))))(
  'polls $name that is idle on the $path path without counting, until it delivers',
  async (kind) => {
    const queueId = await kind.createQueue();
    await hide(queueId, { delayed: 20_000, inFlight: 0 });
    await pool.query(
      `insert into trunkline.queue_progress (queue_id, in_flight_sample, hidden_sample, sampled_at, watched_until)
    values ($1, 0, 20000, now() - interval '1 hour', now() - interval '59 minutes')`,
      [queueId],
    );
    const session = await openSession(database);
    const poll = async () =>
      pagesIn(await explain(session, `select ${kind.call}`, [queueId, null]));
    await poll();
    expect(await poll()).toBeLessThan(50);

    await kind.send(queueId);
    await pool.query('delete from trunkline.count_deltas where queue_id = $1', [queueId]);
    await pagesOfReceive(session, kind.call, queueId);
    await hide(queueId, { delayed: 0, inFlight: 19_987 });
    expect((await session.query(`select ${kind.call}`, [queueId, null])).rowCount).toBe(3);
  },
);

it('uses a sample where it cannot count all hidden messages', async () => {
  const queueId = await createQueue(pool);
  const hidden = { delayed: 30_000, inFlight: 9_990 };
  await hide(queueId, hidden);
  await send(
    pool,
    queueId,
    Array.from({ length: 50 }, () => 'body'),
  );
  const now = await sample(queueId, hidden);
  expect(await receive(pool, queueId, { limit: 50, inFlightLimit: 10_000, now })).toHaveLength(10);
});

it('counts all hidden messages for a low limit', async () => {
  const queueId = await createQueue(pool);
  await hide(queueId, { delayed: 40_000, inFlight: 90 });
  await send(
    pool,
    queueId,
    Array.from({ length: 50 }, () => 'body'),
  );
  expect(await receive(pool, queueId, { limit: 50, inFlightLimit: 100 })).toHaveLength(10);
});

it('tells how many messages wait without counting hidden ones by the ten thousand', async () => {
  // The samples would also count the messages of the other tests.
  await pool.query('truncate trunkline.messages');
  const queueId = await createQueue(pool);
  const divisor = runLength({ quick: 10, full: 1 });
  await divideMaxCountedHidden(pool, divisor);
  const hidden = { delayed: 140_000 / divisor, inFlight: 20_000 / divisor };
  await hide(queueId, hidden);
  await pool.query(
    'insert into trunkline.count_deltas (queue_id, added, removed) values ($1, $2, 0)',
    [queueId, hidden.delayed + hidden.inFlight],
  );
  await send(pool, queueId, ['a', 'b']);
  const session = await openSession(database);
  const count = async () => {
    const statement = 'select * from trunkline._queue_counts($1)';
    const { rows } = await session.query(statement, [queueId]);
    return { counts: rows[0], pages: pagesIn(await explain(session, statement, [queueId])) };
  };
  const exact = { visible: '2', in_flight: `${hidden.inFlight}`, delayed: `${hidden.delayed}` };
  expect((await count()).counts).toEqual(exact);
  // Twice, because a sample is needed again though nothing changed.
  for (const later of ['1 minute', '2 minutes']) {
    await pool.query('select trunkline._sample_statistics(p_now => clock_timestamp() + $1)', [
      later,
    ]);
  }
  await pool.query(
    `update trunkline.queue_statistics set sampled_at = sampled_at - interval '2 minutes' where queue_id = $1`,
    [queueId],
  );
  // An earlier sample does not count.
  await pool.query(
    `insert into trunkline.queue_progress (queue_id, in_flight_sample, hidden_sample, sampled_at)
    values ($1, 0, $2, clock_timestamp() - interval '90 seconds')`,
    [queueId, 155_000 / divisor],
  );
  const sampled = await count();
  expect(sampled.counts).toEqual(exact);
  expect(sampled.pages).toBeLessThan(50);
  // What was removed since the sample is not counted.
  await pool.query(
    'insert into trunkline.count_deltas (queue_id, added, removed) values ($1, 0, $2)',
    [queueId, 5_000],
  );
  expect((await count()).counts).toEqual({
    ...exact,
    visible: '0',
    delayed: `${hidden.delayed - 4_998}`,
  });
});
