import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { exclusively } from '../../../src/testing/exclusively.ts';
import { advanceTime } from '../../../src/testing/time.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { receive, send } from '../../support/sql-api-calls.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

/** In the order in which their consumers stop. */
const stopped = [
  'warehouse-updates',
  'thumbnails',
  `search-${'index-'.repeat(11)}updates`,
  'receipts',
  'exports',
];

beforeAll(async () => {
  await pool.query(`
    select trunkline.create_queue(name), trunkline.tag_queue(name, jsonb_build_object('trunkline:finish-within', within))
    from (values ('batch', '24h'), ('hung', '45m')) as queue (name, within);
    select trunkline.send_message('batch', 'row') from generate_series(1, 3);
    select trunkline.fail_message('batch', receipt_handle, 'Not ready', 7200) from trunkline.receive_message('batch', 3);
    select trunkline.send_message('hung', 'reminder', delay_seconds => 7200) from generate_series(1, 60)`);
  await send(pool, 'hung', 'the late one');
  await receive(pool, 'hung', { visibility_timeout: 10_000 });
  await createQueue(pool, 'brief', { MessageRetentionPeriod: 3_330 });
  for (const [body, visibility_timeout] of [
    ['sent first', 9_000],
    ['sent second', 8_000],
  ] as const) {
    await send(pool, 'brief', body);
    await receive(pool, 'brief', { visibility_timeout });
  }
  for (const name of stopped) {
    await createQueue(pool, name);
    await send(pool, name, `for ${name}`);
    await pool.query('select trunkline._sample_statistics(null, -1, -1)');
    await exclusively(pool, 'trunkline', (client) => advanceTime(client, 600, 0));
  }
  await pool.query(`
    select trunkline.create_queue('gone'), trunkline.create_topic('events'), trunkline.subscribe('events', 'gone');
    select trunkline.create_schedule(name, queue_name => 'gone', message_body => 'a', send_at => now())
    from unnest(array['digest', 'invoices']) as name;
    select trunkline.delete_queue('gone');
    select trunkline._send_due_schedules(100), trunkline._record_server_maintenance('0')`);
});

function badgeOf(page: Page, queue: string) {
  return page.getByRole('rowheader', { name: queue }).locator('[data-severity]').first();
}

describe.skipIf(!hasBrowser)('Problems in the console', () => {
  it('begin with the longest-standing, and include failing schedules', async () => {
    const page = await browser.open(await consoleUrl(database));
    const attention = page.getByRole('region', { name: 'Needs attention' });
    await attention.getByText('digest').waitFor();
    expect(await attention.locator('b').allTextContents()).toEqual(
      ['hung', ...stopped.slice(0, 4), 'digest', 'invoices'].map((name) => `${name}:`),
    );
    expect(await badgeOf(page, 'batch').getAttribute('data-severity')).toBe('notice');
    expect(await page.getByRole('cell', { name: '100%' }).getAttribute('class')).not.toBe('dead');
    await attention.getByRole('link', { name: 'Show the schedule' }).first().click();
    await page.getByRole('rowheader', { name: /digest.*Failing since/ }).waitFor();
  });

  it('lead to the message that causes them', async () => {
    const page = await browser.open(await consoleUrl(database));
    const causes = {
      hung: 'the late one',
      brief: 'sent first',
      batch: 'Not ready',
      exports: 'for exports',
    };
    for (const [queue, text] of Object.entries(causes)) {
      await badgeOf(page, queue).click();
      expect(await page.getByRole('article', { name: 'Message' }).textContent()).toContain(text);
      expect(page.url()).toMatch(/\/messages\/[\da-f-]{36}$/);
      await page.goBack();
    }
    await page.getByRole('link', { name: 'exports' }).click();
    await page.getByRole('img', { name: /^Outcomes/ }).waitFor();
    expect(await page.getByText(/^Oldest/).allTextContents()).toEqual(['Oldest message']);
  });

  it.each([320, 1280])('keep their badge in view at a width of %i', async (width) => {
    const page = await browser.open(`${await consoleUrl(database)}?show=problems`, { width });
    for (const name of stopped) {
      const room = await badgeOf(page, name).evaluate(
        (badge) =>
          (badge.closest('th')?.getBoundingClientRect().right ?? 0) -
          badge.getBoundingClientRect().right,
      );
      expect(room).toBeGreaterThan(0);
    }
    await expectNoBarriers(page);
  });

  it('are each described once on Health, with links', async () => {
    const page = await browser.open(`${await consoleUrl(database)}health`);
    await page.getByRole('heading', { name: 'Passed' }).waitFor();
    const text = await page.getByRole('main').textContent();
    expect(text).not.toContain('`');
    expect(text?.match(/Nobody/g)).toHaveLength(1);
    await expectNoBarriers(page);
    for (const [name, heading] of Object.entries({
      thumbnails: 'thumbnails',
      events: 'events',
      digest: 'Schedules',
    })) {
      await page.getByRole('link', { name, exact: true }).click();
      await page.getByRole('heading', { name: heading, exact: true }).waitFor();
      await page.goBack();
    }
  });

  it('follow a deadline from the tags form, which refuses an invalid one', async () => {
    const page = await browser.open(`${await consoleUrl(database)}queues/exports/settings`);
    await page.getByLabel('Key', { exact: true }).fill('trunkline:finish-within');
    await page.getByLabel('Value').fill('a day');
    await page.keyboard.press('Enter');
    await page.getByRole('alert').getByText('must be a duration').waitFor();
    await page.getByLabel('Value').fill('24h');
    await page.keyboard.press('Enter');
    await page.getByText('trunkline:finish-within: 24h').waitFor();
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.locator('[data-severity=notice]').getByText('No consumer has received').waitFor();
  });

  it('can have a name from a later schema', async () => {
    await pool.query(`
      alter view trunkline.queue_problems rename to known_problems;
      create view trunkline.queue_problems as
      select account_id, queue_name, 'too_hot' as problem, severity, since, detail from trunkline.known_problems`);
    onTestFinished(async () => {
      await pool.query(
        'drop view trunkline.queue_problems; alter view trunkline.known_problems rename to queue_problems',
      );
    });
    const page = await browser.open(await consoleUrl(database));
    await badgeOf(page, 'receipts').getByText('too hot').click();
    await page.getByRole('heading', { name: 'receipts' }).waitFor();
    await page.getByText('No consumer has received').waitFor();
  });
});

it.skipIf(!hasBrowser)('saves a retention of ten years', async () => {
  const page = await browser.open(`${await consoleUrl(database)}queues/brief/settings`);
  const retention = page.getByLabel('Retention, seconds');
  await retention.fill('315360000');
  await page.getByText('10 y', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Save attributes' }).click();
  await page.getByText('The attributes are saved.').waitFor();
});
