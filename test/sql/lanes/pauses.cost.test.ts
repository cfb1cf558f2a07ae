import type { ClientBase } from 'pg';
import { expect, it, vi } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { PausableQueue } from './pausable-queue.ts';

vi.setConfig({ testTimeout: 300_000 });

const database = useDatabase();
const { pool } = database;

/** Returns the median pages of a receive of ten, whose messages stay in flight. The order of lanes is random. */
async function receivePages(queue: PausableQueue, session: ClientBase): Promise<number> {
  const pages: number[] = [];
  for (let count = 0; count < 9; count += 1) {
    await queue.maintain();
    pages.push(
      await pagesOf(session, 'count(*) from trunkline.receive_message($1, 10, 600)', [queue.name]),
    );
  }
  return pages.sort((one, other) => one - other)[4] ?? Number.NaN;
}

async function duePages(queue: PausableQueue, session: ClientBase): Promise<number> {
  const check = 'trunkline._check_due_messages(array[$1::bigint])';
  await pagesOf(session, check, [await queue.id()]);
  return await pagesOf(session, check, [await queue.id()]);
}

it.each(['standard', 'fifo'] as const)(
  'reads no pauses in a %s queue that has none',
  async (type) => {
    const queue = await PausableQueue.of(pool, type);
    const session = await openSession(database);
    await queue.fill(200, 'number % 20');
    await queue.pause('0');
    await queue.resume('0');
    await pool.query('select trunkline._reap_group_pauses(100)');
    await session.query('begin');
    expect(await queue.receive(10, 600, session)).toHaveLength(10);
    await duePages(queue, session);
    const { rows } = await session.query(
      `select (seq_scan + idx_scan)::integer as scans from pg_stat_xact_user_tables where relname = 'group_pauses'`,
    );
    expect(rows).toEqual([{ scans: 0 }]);
    await session.query('rollback');
  },
);

it('receives beside 1,000 paused groups for at most twice the pages', async () => {
  const queue = await PausableQueue.of(pool, 'standard');
  const session = await openSession(database);
  await queue.fill(5_000, `'paused' || number % 1000`);
  await queue.fill(200, `'other'`);
  const unpaused = await receivePages(queue, session);
  await pool.query(
    `select trunkline.pause_group($1, 'paused' || number) from generate_series(0, 999) as number`,
    [queue.name],
  );
  expect(await receivePages(queue, session)).toBeLessThanOrEqual(2 * unpaused);
  expect(await queue.receive()).toMatchObject(Array(10).fill({ message_group_id: 'other' }));
});

it('receives beside a paused backlog for at most 1.2 times the pages', async () => {
  const queue = await PausableQueue.of(pool, 'standard');
  const session = await openSession(database);
  await queue.fill(runLength({ quick: 30_000, full: 200_000 }), `'paused'`);
  await queue.fill(200, `'other'`);
  const unpaused = await receivePages(queue, session);
  await queue.pause('paused');
  expect(await receivePages(queue, session)).toBeLessThanOrEqual(1.2 * unpaused);
  expect(await queue.receive()).toMatchObject(Array(10).fill({ message_group_id: 'other' }));
  await queue.drain();
  await queue.maintain();
  expect(await duePages(queue, session)).toBeLessThan(50);
});

it('passes a paused FIFO group at no cost, whatever its depth', async () => {
  const queue = await PausableQueue.of(pool, 'fifo');
  const session = await openSession(database);
  await queue.fill(5_000, `'paused'`);
  await queue.pause('paused');
  expect(await receivePages(queue, session)).toBeLessThan(40);
  expect(await duePages(queue, session)).toBeLessThan(30);
});
