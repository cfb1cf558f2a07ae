import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, deleteMessage, receiveOne } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';
import { createArchivedPair, failNext } from '../status/status-calls.ts';
import { createSchedule, later, newYear, sendDue } from './schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

describe("a schedule's runs", () => {
  const runsOf = async (name: string) =>
    onlyItem(
      (
        await pool.query(
          `select last_run_message_id as id, last_run_phase as phase, failed_run_message_id as failed
          from trunkline.schedule_overview where schedule_name = $1`,
          [name],
        )
      ).rows,
    );

  it.each(['job', 'plain'])(
    'show the failures of a %s schedule until a run succeeds',
    async (kind) => {
      const { queue } = await createArchivedPair(pool);
      const name = await createSchedule(pool, { queue_name: queue, cron: '0 0 1 1 *' });
      if (kind === 'job') {
        await pool.query('select trunkline._mark_job_schedule($1)', [name]);
      }
      expect(await runsOf(name)).toEqual({ id: null, phase: null, failed: null });
      await sendDue(pool);
      const { message_id: first, receipt_handle } = await receiveOne(pool, queue);
      expect(await runsOf(name)).toEqual({ id: first, phase: 'running', failed: null });
      await call(pool, 'fail_message', {
        queue_name: queue,
        receipt_handle,
        error: 'a',
        retry_in_seconds: 0,
      });
      expect(await runsOf(name)).toEqual({ id: first, phase: 'retrying', failed: first });
      await failNext(pool, queue, 'b');
      expect(await runsOf(name)).toEqual({ id: first, phase: 'dead_lettered', failed: first });

      await sendDue(pool, later(newYear, 367 * 86_400));
      expect(await runsOf(name)).toMatchObject({ phase: 'queued', failed: first });
      const second = await receiveOne(pool, queue);
      expect(await runsOf(name)).toEqual({
        id: second.message_id,
        phase: 'running',
        failed: first,
      });
      await deleteMessage(pool, queue, second.receipt_handle);
      expect(await runsOf(name)).toEqual({ id: second.message_id, phase: 'done', failed: null });

      await call(pool, 'send_schedule_now', { schedule_name: name });
      await failNext(pool, queue, 'c');
      const { id } = await runsOf(name);
      expect(await runsOf(name)).toEqual({ id, phase: 'retrying', failed: id });
      await call(pool, 'update_schedule', { schedule_name: name, cron: '0 0 2 1 *' });
      expect(await runsOf(name)).toEqual({ id, phase: 'retrying', failed: id });
      await call(pool, 'delete_queue', { queue_name: queue });
      expect(await runsOf(name)).toEqual({ id, phase: 'unknown', failed: null });
      await call(pool, 'update_schedule', {
        schedule_name: name,
        queue_name: await createQueue(pool),
      });
      expect(await runsOf(name)).toEqual({ id: null, phase: null, failed: null });
      await call(pool, 'delete_schedule', { schedule_name: name });
    },
  );

  it('belong to their own schedule in a batch, and are not shown for a topic', async () => {
    const topic_name = randomUUID();
    await call(pool, 'create_topic', { topic_name });
    const queues = [await createQueue(pool), await createQueue(pool)];
    const cron = '0 0 1 1 *';
    const published = await createSchedule(pool, { topic_name, cron });
    for (const queue_name of [...queues, ...queues]) {
      await createSchedule(pool, { queue_name, cron });
    }
    await sendDue(pool);
    const { rows } = await pool.query(
      `select body = schedule_name as is_own
      from trunkline.schedule_overview
      join trunkline.queue_messages on message_id = last_run_message_id`,
    );
    expect(rows).toEqual(Array(4).fill({ is_own: true }));
    expect(await runsOf(published)).toEqual({ id: null, phase: null, failed: null });
  });
});
