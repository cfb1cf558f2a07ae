import { expect, it } from 'vitest';
import type { History } from '../../../src/admin/console/shapes.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

it.runIf(hasBrowser && isNightly)('marks a queue that dead-letters every message', async () => {
  await createQueue(pool, 'failed');
  await createQueue(pool, 'broken', {
    RedrivePolicy: { deadLetterTargetArn: 'failed', maxReceiveCount: 1 },
  });
  await createQueue(pool, 'flaky');
  await pool.query(`
    select trunkline.send_message(name, 'a') from unnest(array['broken', 'flaky']) as name, generate_series(1, 3);
    select trunkline.fail_message('broken', receipt_handle, 'Bad') from trunkline.receive_message('broken', 3);
    select trunkline.fail_message('flaky', receipt_handle, 'Timeout', 0) from trunkline.receive_message('flaky');
    select trunkline.delete_message('flaky', receipt_handle) from trunkline.receive_message('flaky', 3);
    select trunkline.purge_queue('failed');
    select trunkline._sample_statistics(p_now => now() - interval '2 minutes')`);
  const page = await browser.open(`${await consoleUrl(database)}?show=failures&sort=failures`);
  await page.getByRole('link', { name: 'broken' }).waitFor();
  expect(await page.locator('tbody tr').allTextContents()).toEqual([
    expect.stringMatching(/^brokenfailing.*100%/),
    expect.stringMatching(/^flakyStandard.*25%/),
  ]);
  await page.getByRole('link', { name: 'broken' }).click();
  await page.getByText('3 of the last 3 deliveries failed').waitFor();
  await page.getByRole('img', { name: /^Outcomes.*Failed for good: 0 now, at most 3\./ }).waitFor();
  await expectNoBarriers(page);
});

it('plots an age as it was sampled, and ends with the rates of the latest minute', async () => {
  await createQueue(pool, 'recent');
  await pool.query(`
    select trunkline.send_message('recent', 'a');
    update trunkline.messages set visible_at = date_trunc('minute', now()) - interval '5 minutes' where body = 'a'`);
  await foldAllCountDeltas(pool);
  await pool.query(`
    select trunkline._sample_statistics();
    update trunkline.queue_statistics set sampled_at = visible_from + interval '1.5 seconds' where queue_name = 'recent';
    select trunkline.send_message('recent', 'b') from generate_series(1, 9);
    select trunkline.fail_message('recent', receipt_handle, 'Down', 600) from trunkline.receive_message('recent', 10);
    select trunkline._sample_statistics()`);
  const call = await openConsole(database);
  const { points }: History = (await call('queues/recent/history?hours=1')).body;
  expect(points.slice(0, 2).map((point) => point.oldestVisibleSeconds)).toEqual([1.5, 61.5]);
  expect(points.at(-1)).toMatchObject({ inPerMinute: 9, failedPerMinute: 10 });
});

it('spreads hourly rows over their hour, and sums the outcomes of the period', async () => {
  await createQueue(pool, 'old');
  await pool.query(
    `insert into trunkline.hourly_statistics
    select account_id, name, now() - hours * interval '1 hour', hours, 0, 0, 180, 180, '1 hour',
      row(180, 120, 6, 60, 0, 0)::trunkline.outcomes
    from trunkline.queues, unnest(array[200, 100, 99]) as hours
    where name = 'old';
    insert into trunkline.queue_statistics (
      account_id, queue_name, sampled_at, queue_id, visible, in_flight, delayed, added_total, removed_total, visible_from,
      is_merged
    )
    select account_id, name, now() - interval '99 hours', id, 99, 0, 0, 0, 0, '-infinity', true
    from trunkline.queues
    where name = 'old'`,
  );
  const call = await openConsole(database);
  const { points, outcomes } = (await call('queues/old/history?hours=168')).body;
  expect(outcomes).toMatchObject({ sent: 360, deleted: 240, failed: 12, deadLettered: 120 });
  expect(points).toHaveLength(169);
  expect(points[0]).toMatchObject({ visible: 200, deletedPerMinute: 0 });
  const rates = {
    inPerMinute: 3,
    deletedPerMinute: 2,
    failedPerMinute: 0.1,
    deadLetteredPerMinute: 1,
  };
  expect(points.filter((point: typeof rates) => point.inPerMinute > 0)).toMatchObject([
    { ...rates, visible: 100 },
    { ...rates, visible: 99 },
  ]);
});
