import { expect, it, onTestFinished } from 'vitest';
import { scheduleMetrics } from '../../../src/admin/metrics/schedule-metrics.ts';
import { checkSchedules } from '../../../src/admin/schedules/schedule-health.ts';
import { readConfig } from '../../../src/config/config.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { createSchedule, later, overview, sendDue } from '../../sql/schedules/schedule-calls.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();

const examine = () => checkSchedules({ pool, config: readConfig({}) });

async function gauges(): Promise<(number | undefined)[]> {
  const metrics = await scheduleMetrics(new StatementRunner(pool))();
  return metrics.map(({ values }) => values[0]?.value);
}

it('warns of schedules that ran under a clock that was ahead, until they are created again', async () => {
  const queue_name = await createQueue(pool);
  const schedules = [
    { schedule_name: 'sent', queue_name, cron: '* * * * *' },
    { schedule_name: 'skipped', queue_name, cron: '0 * * * *', missed_runs: 'skip' },
  ];
  const deleteAll = () =>
    pool.query('select trunkline.delete_schedule(schedule_name) from trunkline.schedule_overview');
  onTestFinished(async () => void (await deleteAll()));
  for (const schedule of schedules) {
    await createSchedule(pool, schedule);
  }
  const ahead = later(new Date(), 8 * 3_600);
  ahead.setUTCMinutes(30);
  await sendDue(pool, ahead);
  expect(await examine()).toMatchObject([
    {
      level: 'problem',
      text: expect.stringMatching(
        /in the future.*\/sent; \d+\/skipped\. .*delete it and create it/,
      ),
    },
  ]);

  const viewer = { accountId: '000000000000', accessKeyId: undefined, mayView: () => false };
  expect(await checkSchedules({ pool, config: readConfig({}), viewer })).toMatchObject([
    {
      text: expect.stringContaining('2 that this access key may not view'),
      list: { subjects: [] },
    },
  ]);

  // A new expression restarts a schedule that has only skipped runs.
  await createSchedule(pool, { ...schedules[1], cron: '* * * * *' });
  expect(await examine()).toMatchObject([{ text: expect.stringMatching(/: \d+\/sent\. /) }]);

  await deleteAll();
  for (const schedule of schedules) {
    await createSchedule(pool, schedule);
  }
  await sendDue(pool, later(new Date(), 60));
  expect(await overview(pool, 'sent')).toMatchObject({ last_run_at: expect.any(Date) });
  expect(await examine()).toMatchObject([{ level: 'ok' }]);
});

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
