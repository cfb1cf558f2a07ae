import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import {
  nameDeadLetterQueue,
  queueArn,
  storedIn,
  storeReceived,
  totalsOf,
} from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import {
  cancelTask,
  runCall,
  runTask,
  runTasks,
  setSource,
  startTask,
  taskOf,
} from '../../support/move-tasks.ts';
import { pagesOf } from '../../support/pages.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';

/** What a run reads and moves of a queue with many messages. */

const database = useDatabase();
const { pool } = database;

interface Subject {
  name: string;
  create(): Promise<string>;
  /** Undefined: a standard queue. */
  groups?: number;
  /** Messages that one run moves at most. */
  batch: number;
}

const standardSubject: Subject = {
  name: 'a standard queue',
  create: () => standard.createQueue(pool),
  batch: 500,
};

function fifoSubject(groups: number, batch: number): Subject {
  return {
    name: `${groups} groups of a FIFO queue`,
    create: () => fifo.createFifoQueue(pool),
    groups,
    batch,
  };
}

async function createQueues({ create, groups }: Subject, count: number) {
  const [origin, dead] = [await create(), await create()];
  await nameDeadLetterQueue(pool, origin, dead, 1);
  await storeReceived(pool, dead, count, groups);
  await setSource(pool, dead, await queueArn(pool, origin));
  return { origin, dead };
}

describe('A task', () => {
  it('moves 100000 messages in runs of 500, each of which reads the same number of pages', async () => {
    const { origin, dead } = await createQueues(standardSubject, 100_000);
    await startTask(pool, dead);
    const session = await openSession(database);
    const pages: number[] = [];
    const moved: number[] = [];
    while ((await taskOf(pool, dead)).status === 'RUNNING') {
      pages.push(await pagesOf(session, runCall, [500, null]));
      moved.push((await taskOf(pool, dead)).moved);
    }
    expect(moved).toEqual(Array.from({ length: 200 }, (_, index) => 500 * (index + 1)));
    expect(Math.max(...pages)).toBeLessThan(15_000);
    expect(await taskOf(pool, dead)).toMatchObject({ status: 'COMPLETED', moved: 100_000 });
    expect(await totalsOf(pool, dead)).toEqual({ added: 100_000, removed: 100_000 });
    expect(await totalsOf(pool, origin)).toEqual({ added: 100_000, removed: 0 });
    expect(await standard.countRows(pool, origin)).toBe(100_000);
  });

  it.each([standardSubject, fifoSubject(1, 500), fifoSubject(50, 500), fifoSubject(5_000, 64)])(
    'reads no more of $name in late runs than in early ones, also under an old snapshot',
    async (subject) => {
      const { dead } = await createQueues(subject, 10_000);
      await startTask(pool, dead);
      const old = await openParty(database);
      await old.begin('repeatable read');
      await old.client.query('select from trunkline.messages limit 1');
      const session = await openSession(database);
      const pages: number[] = [];
      while ((await taskOf(pool, dead)).status === 'RUNNING') {
        pages.push(await pagesOf(session, runCall, [500, null]));
      }
      expect(pages).toHaveLength(Math.ceil(10_000 / subject.batch));
      const early = Math.max(...pages.slice(0, 5));
      expect(Math.max(...pages)).toBeLessThan(2 * early);
    },
  );

  it('looks at messages that stay once, a thousand at a time', async () => {
    const { origin, dead } = await createQueues(standardSubject, 0);
    await standard.send(
      pool,
      dead,
      Array.from({ length: 4_500 }, () => 'stays'),
    );
    await standard.send(pool, dead, ['moves']);
    await pool.query(
      `update trunkline.messages set dead_letter_source_arn = $2 where queue_id = $1 and body = 'moves'`,
      [dead, await queueArn(pool, origin)],
    );
    await startTask(pool, dead);
    const session = await openSession(database);
    const pages: number[] = [];
    while ((await taskOf(pool, dead)).status === 'RUNNING') {
      pages.push(await pagesOf(session, runCall, [500, null]));
    }
    expect(pages).toHaveLength(5);
    expect(Math.max(...pages)).toBeLessThan(3_000);
    expect(await taskOf(pool, dead)).toMatchObject({ status: 'FAILED', moved: 1 });
  });

  it('begins again at what was locked, and not at the beginning', async () => {
    const { origin, dead } = await createQueues(standardSubject, 0);
    await standard.send(
      pool,
      dead,
      Array.from({ length: 3_000 }, () => 'stays'),
    );
    await standard.send(pool, dead, ['locked']);
    await pool.query(
      `update trunkline.messages set dead_letter_source_arn = $2 where queue_id = $1 and body = 'locked'`,
      [dead, await queueArn(pool, origin)],
    );
    const party = await openParty(database);
    await party.begin();
    await party.client.query(`select from trunkline.messages where body = 'locked' for update`);
    await startTask(pool, dead);
    await runTasks(pool);
    const session = await openSession(database);
    const later = (seconds: number) => new Date(Date.now() + 1_000 * seconds);
    // The first call of a session also reads the catalogue.
    await pagesOf(session, runCall, [500, later(2)]);
    expect(await pagesOf(session, runCall, [500, later(4)])).toBeLessThan(200);
    await party.rollback();
    await runTask(pool, { now: later(6) });
    expect(await storedIn(pool, origin)).toMatchObject([{ body: 'locked' }]);
    expect(await taskOf(pool, dead)).toMatchObject({ status: 'FAILED', moved: 1 });
  });

  it.each([standardSubject, fifoSubject(1, 500)])(
    'moves about 16 MiB of large messages of $name at a time',
    async (subject) => {
      const { origin, dead } = await createQueues(subject, 100);
      await pool.query(
        `update trunkline.messages
        set body = (select string_agg(md5(random()::text || number), '') from generate_series(1, 16384) as number)
        where queue_id = $1`,
        [dead],
      );
      const handle = await startTask(pool, dead);
      const moved: number[] = [];
      for (let run = 1; run <= 3; run += 1) {
        await runTask(pool);
        moved.push((await totalsOf(pool, origin)).added);
      }
      expect(moved).toEqual([32, 64, 96]);
      await cancelTask(pool, handle);
    },
  );

  it('reads no more after a thousand runs under an old snapshot, and little when none is running', async () => {
    const { dead } = await createQueues(standardSubject, 1_100);
    const old = await openParty(database);
    await old.begin('repeatable read');
    await old.client.query('select from trunkline.messages limit 1');
    const session = await openSession(database);
    const pages = () => pagesOf(session, runCall, [1, null]);
    // The first call of a session also reads the catalogue.
    await pages();
    const idle = await pages();
    await startTask(pool, dead);
    // So that a page has few versions of the row.
    await pool.query(
      `update trunkline.message_move_progress
      set failure_reason = (select string_agg(md5(number::text), '') from generate_series(1, 60) as number)
      where task_id = (select id from trunkline.message_move_tasks where status = 'RUNNING')`,
    );
    await pages();
    // The least of several, because an autovacuum makes a session read the catalogue again.
    const early = Math.min(await pages(), await pages(), await pages());
    for (let run = 0; run < 1_000; run += 1) {
      await runTask(pool, { limit: 1 });
    }
    const late = Math.min(await pages(), await pages(), await pages());
    await runTasks(pool);
    expect(late).toBeLessThan(early + 40);
    expect(idle).toBeLessThan(20);
    expect(await pages()).toBeLessThan(idle + 10);
  });
});
