import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import {
  nameDeadLetterQueue,
  storedIn,
  storeReceived,
  totalsOf,
} from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { pagesOf } from '../../support/pages.ts';
import { type Connection, openParty, openSession } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';
import { onlyItem } from '../../support/values.ts';

/** Queues with many messages in front that have to move. */

const database = useDatabase();
const { pool } = database;

const standardCall = 'trunkline._receive_messages(trunkline._require_queue($1), 10, 600, 120000)';
const fifoCall =
  'trunkline._receive_fifo_messages(trunkline._require_queue($1), array[10], 600, 20000, p_is_autocommit => true)';

interface Subject {
  name: string;
  create(): Promise<string>;
  sendLast(queueId: string): Promise<unknown>;
  call: string;
  /** Undefined: a standard queue. */
  groups?: number;
  mostCalls: number;
}

const standardSubject: Subject = {
  name: 'a standard queue',
  create: () => standard.createQueue(pool),
  sendLast: (queueId) => standard.send(pool, queueId, ['last']),
  call: standardCall,
  mostCalls: 21,
};

function fifoSubject(groups: number, mostCalls: number): Subject {
  return {
    name: `${groups} groups of a FIFO queue`,
    create: () => fifo.createFifoQueue(pool),
    // In the group of the last of them.
    sendLast: (queueId) => fifo.send(pool, queueId, `group ${groups - 1}`, 'last'),
    call: fifoCall,
    groups,
    mostCalls,
  };
}

const subjects = [
  standardSubject,
  fifoSubject(1, 21),
  fifoSubject(50, 21),
  fifoSubject(20_000, 250),
];

async function createQueues({ create, sendLast, groups }: Subject, count = 20_000) {
  const [source, target] = [await create(), await create()];
  await nameDeadLetterQueue(pool, source, target, 1);
  await storeReceived(pool, source, count, groups);
  await sendLast(source);
  return { source, target };
}

async function hasFinishedOne(connection: Connection): Promise<boolean> {
  const { rows } = await connection.query<{ had_one: boolean }>(
    'select trunkline._finish_receive() as had_one',
  );
  return onlyItem(rows).had_one;
}

describe('A receive', () => {
  it.each(subjects)(
    'and the background move 20000 messages of $name, a bounded number at a time, up to the one behind',
    async (subject) => {
      const { source, target } = await createQueues(subject);
      const session = await openSession(database);
      const pages: number[] = [];
      let moved = 0;
      while (moved < 20_000) {
        // The background moves the last ones, and leaves the message behind them.
        const isReceive = pages.length % 5 === 0 && moved < 15_000;
        pages.push(
          isReceive
            ? await pagesOf(session, subject.call, [source])
            : await pagesOf(session, 'trunkline._finish_receive()'),
        );
        const { added } = await totalsOf(pool, target);
        expect(added - moved).toBeGreaterThan(0);
        expect(added - moved).toBeLessThanOrEqual(1_000);
        moved = added;
      }
      expect(pages.length).toBeLessThanOrEqual(subject.mostCalls);
      expect(Math.max(...pages)).toBeLessThan(25_000);
      while (await hasFinishedOne(session)) {}
      expect(await storedIn(pool, source)).toMatchObject([{ body: 'last', receive_count: 0 }]);
      await session.query(`select from ${subject.call}`, [source]);
      expect(await storedIn(pool, source)).toMatchObject([{ body: 'last', receive_count: 1 }]);
      expect(await totalsOf(pool, source)).toEqual({ added: 20_001, removed: 20_000 });
    },
  );

  it.each([standardSubject, fifoSubject(1_000, 0), fifoSubject(20_000, 0)])(
    'passes those of $name in a bounded number of pages while the dead-letter queue is being changed',
    async (subject) => {
      const { source, target } = await createQueues(subject);
      const [party, session] = [await openParty(database), await openSession(database)];
      await party.begin();
      await party.client.query('select from trunkline.queues where id = $1 for update', [target]);
      const pages = await pagesOf(session, subject.call, [source]);
      expect(pages).toBeLessThan(15_000);
      expect(await totalsOf(pool, source)).toEqual({ added: 20_001, removed: 0 });
    },
  );

  it.each([standardSubject, fifoSubject(1, 0), fifoSubject(50, 0)])(
    'moves about 16 MiB of large messages of $name at a time',
    async (subject) => {
      const { source, target } = await createQueues(subject, 100);
      await pool.query(
        `update trunkline.messages
        set body = (select string_agg(md5(random()::text || number), '') from generate_series(1, 16384) as number)
        where queue_id = $1`,
        [source],
      );
      const [{ body } = { body: '' }] = await storedIn(pool, source);
      const moved: number[] = [];
      for (let call = 1; call <= 3; call += 1) {
        await pool.query(`select from ${subject.call}`, [source]);
        moved.push((await totalsOf(pool, target)).added);
      }
      expect(moved).toEqual([32, 64, 96]);
      const stored = await storedIn(pool, target);
      expect(stored.filter((message) => message.body === body)).toHaveLength(96);
    },
  );

  it.each([standardSubject, fifoSubject(1_000, 0)])(
    'moves messages of $name behind those that another transaction has locked, in a bounded number of pages',
    async (subject) => {
      const { source, target } = await createQueues(subject, 5_000);
      const [party, session] = [await openParty(database), await openSession(database)];
      await party.begin();
      await party.client.query(`select from ${subject.call}`, [source]);
      const pages = await pagesOf(session, subject.call, [source]);
      expect(pages).toBeLessThan(26_000);
      expect((await totalsOf(pool, target)).added).toBeGreaterThan(100);
    },
  );

  it('passes groups in a bounded number of pages while another transaction sends to all groups', async () => {
    const subject = fifoSubject(5_000, 0);
    const { source, target } = await createQueues(subject);
    const [party, session] = [await openParty(database), await openSession(database)];
    await party.begin();
    const groups = Array.from({ length: 5_000 }, (_, index) => `group ${index}`);
    await fifo.sendAll(
      party.client,
      target,
      groups.map((group) => ({ group, deduplicationId: group })),
    );
    const pages = await pagesOf(session, subject.call, [source]);
    expect(pages).toBeLessThan(45_000);
    expect(await totalsOf(pool, source)).toEqual({ added: 20_001, removed: 0 });
  });
});
