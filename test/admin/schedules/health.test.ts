import { expect, it } from 'vitest';
import { scheduleMetrics } from '../../../src/admin/metrics/schedule-metrics.ts';
import { checkSchedules } from '../../../src/admin/schedules/schedule-health.ts';
import { readConfig } from '../../../src/config/config.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { createSchedule, sendDue } from '../../sql/schedules/schedule-calls.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();

const examine = () => checkSchedules({ pool, config: readConfig({}) });

async function gauges(): Promise<(number | undefined)[]> {
  const metrics = await scheduleMetrics(new StatementRunner(pool))();
  return metrics.map(({ values }) => values[0]?.value);
}

it('reports failing and overdue schedules in doctor and the metrics', async () => {
  const [queue_name, deleted] = [await createQueue(pool), await createQueue(pool)];
  await createSchedule(pool, { schedule_name: 'orphan', queue_name: deleted });
  expect(await examine()).toMatchObject([
    { level: 'ok', text: expect.stringContaining('not whether their runs succeed') },
  ]);
  expect(await gauges()).toEqual([0, 0]);

  await pool.query('select trunkline.delete_queue($1)', [deleted]);
  await sendDue(pool);
  await createSchedule(pool, { queue_name, send_at: new Date(Date.now() - 3_600_000) });
  expect(await examine()).toMatchObject([
    { level: 'problem', text: expect.stringContaining(`orphan (The queue ${deleted} does not`) },
    { level: 'problem', text: expect.stringContaining('has been due') },
  ]);
  const [failing, lag] = await gauges();
  expect(failing).toBe(1);
  expect(lag).toBeGreaterThan(3_500);
});
