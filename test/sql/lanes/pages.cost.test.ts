import type { ClientBase } from 'pg';
import { expect, it, vi } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { findNoisyGroups } from '../fair-queues/fair-calls.ts';
import { TenantQueue } from './tenant-queue.ts';

vi.setConfig({ testTimeout: 120_000 });

const database = useDatabase();
const { pool } = database;

/** Returns the most pages that a receive of one message and a due check read. The order of lanes is random. */
async function worstPages(queue: TenantQueue, session: ClientBase): Promise<number> {
  const id = await queue.id();
  const pages = [];
  for (let count = 0; count < 12; count += 1) {
    await queue.maintain();
    await session.query('begin');
    pages.push(
      await pagesOf(session, 'trunkline._check_due_messages(array[$1::bigint])', [id]),
      await pagesOf(
        session,
        'trunkline._receive_messages(trunkline._require_queue($1), 1, 600, 120000)',
        [id],
      ),
    );
    await session.query('rollback');
  }
  // The first calls read the catalog.
  return Math.max(...pages.slice(8));
}

it('looks at slots by key although the table was empty when it was analyzed', async () => {
  await pool.query('vacuum analyze trunkline.messages');
  const queue = await TenantQueue.create(pool, 2);
  const session = await openSession(database);
  await queue.fill(2, `'a'`);
  await queue.delete(await queue.receive(2, 600, session));
  await worstPages(queue, session);
  await queue.fill(5_000, `'a'`);
  expect(await worstPages(queue, session)).toBeLessThan(150);
});

it.each([
  { priority: 0, isLimitedFirst: true },
  { priority: 2, isLimitedFirst: false },
])('skips the backlog of a full group at no cost: %j', async ({ priority, isLimitedFirst }) => {
  const queue = await TenantQueue.create(pool, isLimitedFirst ? 2 : null);
  await queue.fill(20_000, `case number when 10000 then 'between' else 'full' end`, { priority });
  await queue.setLimit(2);
  await queue.receive();
  const session = await openSession(database);
  expect(await worstPages(queue, session)).toBeLessThan(120);
  await queue.send('behind', { group: 'quiet' });
  expect(await worstPages(queue, session)).toBeLessThan(150);
  expect(await queue.bodies()).toEqual(['behind']);
});

it('skips the preferred backlog of a full group, beside a noisy one and under an old snapshot', async () => {
  const queue = await TenantQueue.create(pool, 2);
  const report = await openSession(database);
  await report.query('begin isolation level repeatable read; select from trunkline.queues');
  await queue.fill(20_000, `'noisy'`);
  await findNoisyGroups(pool, await queue.id());
  await queue.fill(900, `'full'`);
  await queue.receive(2);
  await queue.maintain();
  for (let round = 0; round < 5; round += 1) {
    await queue.fill(1_000, 'null');
    await queue.delete((await queue.receive(1_000)).filter((each) => !each.message_group_id));
    await queue.maintain();
  }
  await queue.send('behind', { group: 'quiet' });
  expect(await worstPages(queue, await openSession(database))).toBeLessThan(150);
  // One receive in ten serves the noisy group. Its two messages, or two that they displaced above, may come first.
  const next = [await queue.bodies(1), await queue.bodies(1), await queue.bodies(1)];
  expect(next.flat()).toContain('behind');
});

it('reads as little with many groups, visible or delayed', async () => {
  const queue = await TenantQueue.create(pool, 2);
  const session = await openSession(database);
  await queue.fill(10_000, `'delayed' || number`, { delay: 900 });
  expect(await worstPages(queue, session)).toBeLessThan(50);
  await queue.fill(10_000, 'number');
  expect(await worstPages(queue, session)).toBeLessThan(150);
});

it.each([null, 50])('stays flat under an old snapshot, with a limit of %s', async (limit) => {
  const queue = await TenantQueue.create(pool, limit);
  const report = await openSession(database);
  await report.query('begin isolation level repeatable read; select from trunkline.queues');
  await queue.fill(51, `'stuck'`);
  await queue.receive(50);
  const session = await openSession(database);
  for (let round = 0; round < 10; round += 1) {
    await queue.fill(500, 'number % 2', { priority: 1 + (round % 2) });
    for (let batch = 0; batch < 5; batch += 1) {
      await queue.delete(await queue.receive(100));
    }
    await queue.maintain();
  }
  await queue.send('urgent', { group: '0', priority: 1 });
  // Finding the stuck group full takes about eight pages for each of its slots.
  expect(await worstPages(queue, session)).toBeLessThan(150 + 16 * (limit ?? 0));
});

it('passes a full group behind thousands of others, and full groups that share their batches', async () => {
  const passed = async (queue: TenantQueue) => {
    await queue.maintain();
    const { rows } = await pool.query(
      `select count(*)::integer as ahead
      from trunkline.messages join trunkline.passed_groups using (queue_id)
      where queue_id = $1 and level = 0 and visible_at < scan_from`,
      [await queue.id()],
    );
    return rows[0].ahead;
  };
  const many = await TenantQueue.create(pool, 1);
  await many.fill(2_100 * 2, 'number % 2100');
  await many.fill(6_000, `'large'`);
  for (let count = 0; count < 3; count += 1) {
    await many.receive(1000);
  }
  expect(await passed(many)).toBe(2_100 + 5_999);

  const batched = await TenantQueue.create(pool, 1);
  await batched.fill(3_000, 'number % 500');
  await batched.receive(1000);
  expect(await passed(batched)).toBe(2_500);
});
