import type { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { finishReceive } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import {
  nameDeadLetterQueue,
  type StoredMessage,
  storedIn,
  totalsOf,
} from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { runLength } from '../../support/run-length.ts';
import { type Connection, openSession } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';
import { requireDefined } from '../../support/values.ts';

/** Many receivers at once, the background beside them, and what happens to a dead-letter queue meanwhile. */

const database = useDatabase();
const { pool } = database;

interface Kind {
  name: string;
  isFifo: boolean;
  create(): Promise<string>;
  send(connection: Connection, queueId: string, bodies: readonly string[]): Promise<unknown>;
  /** As a server does it. */
  receive: string;
}

const kinds: Kind[] = [
  {
    name: 'standard',
    isFifo: false,
    create: () => standard.createQueue(pool),
    send: standard.send,
    receive: '_receive_messages(trunkline._require_queue($1), $2, 0, 120000)',
  },
  {
    name: 'FIFO',
    isFifo: true,
    create: () => fifo.createFifoQueue(pool),
    send: (connection, queueId, bodies) =>
      fifo.sendAll(
        connection,
        queueId,
        bodies.map((body) => ({ group: groupOf(body), deduplicationId: body })),
      ),
    receive:
      '_receive_fifo_messages(trunkline._require_queue($1), array[$2]::integer[], 0, 20000, p_is_autocommit => true)',
  },
];

function groupOf(body: string): string {
  return requireDefined(body.split(' ')[0]);
}

/** Bodies in ten groups, each with its number in the group. */
function numbered(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `g${index % 10} ${Math.floor(index / 10)}`);
}

interface Receive {
  queueId: string;
  body: string;
  receiveCount: number;
}

/** Several sessions do the same at once, until something else is done if there is something. */
async function withSessions(
  count: number,
  work: (session: Client, isStopped: () => boolean) => Promise<void>,
  until?: () => Promise<void>,
): Promise<void> {
  const sessions = await Promise.all(Array.from({ length: count }, () => openSession(database)));
  let isStopped = false;
  const stop = () => {
    isStopped = true;
  };
  await Promise.all([
    ...sessions.map(async (session) => {
      // A receive waits for no lock, so that nothing waits for long.
      await session.query(`set lock_timeout = '5s'`);
      await work(session, () => isStopped);
    }),
    until?.().finally(stop),
  ]);
}

/** Sends and receives, so that messages move all the time. Returns what was sent and received. */
async function keepMoving(
  kind: Kind,
  source: string,
  until: (received: readonly Receive[]) => Promise<void>,
): Promise<{ bodies: string[]; all: Receive[] }> {
  const [bodies, all]: [string[], Receive[]] = [[], []];
  await withSessions(
    4,
    async (session, isStopped) => {
      while (!isStopped()) {
        const body = `g${bodies.length % 10} ${bodies.length}`;
        bodies.push(body);
        await kind.send(pool, source, [body]);
        if (bodies.length % 5 === 0) {
          await finishReceive(session, source);
        }
        all.push(...(await receiveOnce(session, kind, source, 2)).received);
      }
    },
    () => until(all),
  );
  return { bodies, all };
}

async function receiveOnce(
  session: Client,
  { receive }: Kind,
  queueId: string,
  limit: number,
): Promise<{ received: Receive[]; hasMoved: boolean }> {
  const { rows } = await session.query<{ body: string | null; receive_count: number }>(
    `select body, receive_count from trunkline.${receive}`,
    [queueId, limit],
  );
  const received = rows.flatMap(({ body, receive_count }) =>
    body === null ? [] : [{ queueId, body, receiveCount: receive_count }],
  );
  return { received, hasMoved: received.length < rows.length };
}

async function readClock(): Promise<Date> {
  const { rows } = await pool.query<{ at: Date }>('select clock_timestamp() as at');
  return requireDefined(rows[0]).at;
}

async function countMovedAfter(queueId: string, at: Date): Promise<number> {
  const { rowCount } = await pool.query(
    `select from trunkline.messages where queue_id = $1 and visible_at > $2::timestamptz + interval '1 ms'`,
    [queueId, at],
  );
  return rowCount ?? 0;
}

/** Each body that was sent is stored once. */
function expectAllOnce(stored: readonly StoredMessage[], bodies: readonly string[]): void {
  expect(stored.map(({ body }) => body).sort()).toEqual([...bodies].sort());
}

function expectInOrder(stored: readonly StoredMessage[]): void {
  const numbers = new Map<string, number>();
  for (const { body } of stored) {
    const number = Number(body.split(' ')[1]);
    expect(number).toBeGreaterThan(numbers.get(groupOf(body)) ?? -1);
    numbers.set(groupOf(body), number);
  }
}

describe.each(kinds)('A $name queue', { timeout: 60_000 }, (kind) => {
  it('gives each message twice, moves it once, and keeps the order, with six receivers', async () => {
    const [source, target] = [await kind.create(), await kind.create()];
    await nameDeadLetterQueue(pool, source, target, 2);
    const count = runLength({ quick: 150, full: 400 });
    const bodies = numbered(count);
    await kind.send(pool, source, bodies);
    const all: Receive[] = [];
    await withSessions(6, async (session) => {
      for (let idle = 0; idle < 20;) {
        await finishReceive(session, source);
        const { received, hasMoved } = await receiveOnce(session, kind, source, 7);
        all.push(...received);
        idle = received.length > 0 || hasMoved ? 0 : idle + 1;
      }
    });
    const counts = all.map(({ body, receiveCount }) => `${body}: ${receiveCount}`);
    expect(counts.sort()).toEqual(bodies.flatMap((body) => [`${body}: 1`, `${body}: 2`]).sort());
    const stored = await storedIn(pool, target);
    expectAllOnce(stored, bodies);
    if (kind.isFifo) {
      expectInOrder(stored);
    }
    expect(await storedIn(pool, source)).toEqual([]);
    expect(await totalsOf(pool, source)).toEqual({ added: count, removed: count });
    expect(await totalsOf(pool, target)).toEqual({ added: count, removed: 0 });
  });

  it('moves to and fro without a deadlock when two queues name each other', async () => {
    const [a, b] = [await kind.create(), await kind.create()];
    await nameDeadLetterQueue(pool, a, b, 1);
    await nameDeadLetterQueue(pool, b, a, 1);
    const bodies = numbered(60);
    await kind.send(pool, a, bodies.slice(0, 30));
    await kind.send(pool, b, bodies.slice(30));
    const all: Receive[] = [];
    const rounds = runLength({ quick: 20, full: 60 });
    await withSessions(6, async (session) => {
      for (let round = 0; round < rounds; round += 1) {
        // An application keeps its locks in both queues until it commits, also those of a send.
        const isTransaction = round % 3 === 0;
        if (isTransaction) {
          const body = `g${bodies.length % 10} ${bodies.length}`;
          bodies.push(body);
          await session.query('begin');
          await kind.send(session, round % 2 === 0 ? a : b, [body]);
        } else {
          await finishReceive(session, round % 2 === 0 ? a : b);
        }
        for (const queueId of round % 2 === 0 ? [a, b] : [b, a]) {
          const { received } = await receiveOnce(session, kind, queueId, 5);
          all.push(...received);
        }
        if (isTransaction) {
          await session.query('commit');
        }
      }
    });
    // Once in each queue, and then in the other.
    for (const body of bodies) {
      const of = all
        .filter((receive) => receive.body === body)
        .sort((one, other) => one.receiveCount - other.receiveCount);
      expect(of.map(({ receiveCount }) => receiveCount)).toEqual(of.map((_, index) => index + 1));
      of.slice(1).forEach(({ queueId }, index) => {
        expect(queueId, `${body}, receive ${index + 2}`).not.toBe(of[index]?.queueId);
      });
    }
    expect(all.length).toBeGreaterThan(10 * rounds);
    const stored = await storedIn(pool, a, b);
    expectAllOnce(stored, bodies);
    const totals = [await totalsOf(pool, a), await totalsOf(pool, b)];
    const counted = totals.reduce((sum, { added, removed }) => sum + added - removed, 0);
    expect(counted).toBe(bodies.length);
    const { rows } = await pool.query<{ count: string }>(
      'select count(*) from trunkline.messages where queue_id = $1',
      [a],
    );
    expect(Number(requireDefined(rows[0]).count)).toBe(
      requireDefined(totals[0]).added - requireDefined(totals[0]).removed,
    );
  });

  it('moves nothing into what was purged before, and loses nothing', async () => {
    const [source, target] = [await kind.create(), await kind.create()];
    await nameDeadLetterQueue(pool, source, target, 1);
    const purged: { queueId: string; at: Date }[] = [];
    let current = target;
    const { bodies } = await keepMoving(kind, source, async () => {
      while (purged.length < runLength({ quick: 12, full: 40 })) {
        await expect
          .poll(async () => (await storedIn(pool, current)).length, {
            interval: 1,
            timeout: 60_000,
          })
          .toBeGreaterThan(0);
        const { rows } = await pool.query<{ id: string }>(
          'select trunkline._purge_queue($1, clock_timestamp() + make_interval(mins => $2)) as id',
          [current, 2 * purged.length],
        );
        purged.push({ queueId: current, at: await readClock() });
        current = requireDefined(rows[0]).id;
      }
    });
    const everywhere = [source, current, ...purged.map(({ queueId }) => queueId)];
    const stored = await storedIn(pool, ...everywhere);
    expectAllOnce(stored, bodies);
    for (const { queueId, at } of purged) {
      expect(await countMovedAfter(queueId, at)).toBe(0);
    }
  });

  it('keeps and gives its messages again once the dead-letter queue is deleted', async () => {
    const [source, target] = [await kind.create(), await kind.create()];
    await nameDeadLetterQueue(pool, source, target, 1);
    let deletedAt = new Date(0);
    let receivedBefore = 0;
    const { bodies, all } = await keepMoving(kind, source, async (received) => {
      const options = { interval: 5, timeout: 60_000 };
      await expect
        .poll(async () => (await storedIn(pool, target)).length, options)
        .toBeGreaterThan(50);
      await standard.deleteQueue(pool, target);
      deletedAt = await readClock();
      receivedBefore = received.length;
      await expect.poll(() => received.length - receivedBefore, options).toBeGreaterThan(100);
    });
    const moved = await storedIn(pool, target);
    expectAllOnce(await storedIn(pool, source, target), bodies);
    expect(await countMovedAfter(target, deletedAt)).toBe(0);
    expect(Math.max(...all.map(({ receiveCount }) => receiveCount))).toBeGreaterThan(1);
    expect(await totalsOf(pool, source)).toEqual({ added: bodies.length, removed: moved.length });
  });
});
