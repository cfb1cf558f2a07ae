import { expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { consoleUrl, expectNoBarriers } from './pages.ts';
import { bodiesIn, createSchedules } from './schedules.ts';

const database = useDatabase();
const browser = useBrowser();

it.runIf(hasBrowser)('shows schedules, and pauses, resumes, sends and deletes them', async () => {
  await createSchedules(database.pool);
  const page = await browser.open(await consoleUrl(database));
  const dialog = page.getByRole('dialog');
  const act = async (action: string, name: string) => {
    await page.getByRole('button', { name: `${action}: ${name}` }).click();
    await dialog.getByRole('button', { name: action }).click();
  };
  await page.getByRole('link', { name: 'Schedules' }).click();
  await page.getByRole('row', { name: /orphan Failing since .* gone does not exist/ }).waitFor();
  await page.getByRole('rowheader', { name: 'a/<b>reminder</b>' }).waitFor();
  await expectNoBarriers(page);

  await act('Pause', 'nightly');
  await page.getByRole('rowheader', { name: 'nightly paused' }).waitFor();
  await act('Resume', 'nightly');
  await page.getByRole('button', { name: 'Pause: nightly' }).waitFor();
  await act('Send now', 'nightly');
  await page.getByText('Sent nightly.').waitFor();
  expect(await bodiesIn(database.pool, 'reports')).toEqual(['run']);

  await page.setViewportSize({ width: 375, height: 800 });
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);
  await page.getByRole('button', { name: 'Cannot send' }).click();
  await act('Send now', 'orphan');
  await dialog.getByRole('alert').getByText('QueueDoesNotExist').first().waitFor();
  await dialog.getByRole('button', { name: 'Cancel' }).click();
  await act('Delete', 'orphan');
  await page.getByText('No matching schedules').waitFor();
});

it.runIf(hasBrowser)('creates a schedule, and edits only the changed fields', async () => {
  await createSchedules(database.pool);
  const page = await browser.open(`${await consoleUrl(database)}schedules`);
  const dialog = page.getByRole('dialog');
  const fill = (label: string, value: string) =>
    dialog.getByLabel(label, { exact: true }).fill(value);
  const stored = async () =>
    (await database.pool.query(`select * from trunkline.schedules where name = 'digest'`)).rows[0];
  await page.getByRole('button', { name: 'Create a schedule' }).click();
  await fill('Schedule name', ' ');
  expect(await dialog.locator('[name=scheduleName]:invalid').count()).toBe(1);
  await fill('Schedule name', ' digest ');
  await fill('Queue', 'mail');
  await fill('Body', 'run');
  await fill('Cron expression', '0 25 * * *');
  await dialog.getByText(/is invalid/).waitFor();
  await fill('Cron expression', '0 6 * * *');
  await dialog.getByText(/Next runs/).waitFor();
  await expectNoBarriers(page);
  await dialog.getByRole('button', { name: 'Create schedule' }).click();
  await page.getByRole('alert').getByText('digest: Maintenance is overdue').waitFor();

  const attributes = { a: { DataType: 'String.x', StringValue: 'one\r\ntwo' } };
  await database.pool.query(
    `select trunkline.update_schedule('digest', message_body => $1::text, message_attributes => $2::jsonb, missed_runs => 'skip', message_group_id => 'g')`,
    ['a\r\nb', attributes],
  );
  await page.getByRole('button', { name: 'Edit: digest' }).click();
  await fill('Time zone', 'Asia/Tokyo');
  await fill('Message group', '');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Saved digest. Next run').waitFor();
  expect(await stored()).toMatchObject({
    time_zone: 'Asia/Tokyo',
    group_id: null,
    cron: '0 6 * * *',
    missed_runs: 'skip',
    body: 'a\r\nb',
    attributes,
  });

  await page.getByRole('button', { name: 'Edit: digest' }).click();
  await dialog.getByRole('button', { name: 'Add an attribute' }).click();
  const added = dialog.getByRole('group', { name: 'Attribute' }).last();
  await added.getByLabel('Name').fill('a');
  await added.getByLabel('Value').fill('new');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.getByText('Two attributes are named a.').waitFor();
  await added.getByLabel('Name').fill('b');
  await dialog.getByLabel('Priority').selectOption('1');
  await dialog.getByLabel('Sends to').selectOption('topic');
  await fill('Topic', 'events');
  await dialog.getByLabel('Runs', { exact: true }).selectOption('once');
  await fill('Send at', '2099-01-02T03:04');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText(/Saved digest.*2099/).waitFor();
  expect(await stored()).toMatchObject({
    topic_name: 'events',
    cron: null,
    due_at: new Date('2099-01-02T03:04'),
    attributes: {
      ...attributes,
      b: { DataType: 'String', StringValue: 'new' },
      'Trunkline.Priority': { DataType: 'Number', StringValue: '1' },
    },
  });

  await page.getByRole('button', { name: 'Edit: digest' }).click();
  expect(await dialog.getByLabel('Priority').inputValue()).toBe('1');
  await dialog.getByLabel('Priority').selectOption('0');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await expect
    .poll(async () => Object.keys((await stored()).attributes))
    .not.toContain('Trunkline.Priority');
});

it.runIf(hasBrowser)('marks overdue schedules and skipped runs', async () => {
  await createSchedules(database.pool);
  await database.pool.query(`
    update trunkline.schedules set attempt_at = now() - interval '8 minutes' where name = 'nightly';
    update trunkline.schedules set skipped_runs = 3, last_skipped_at = now() where name = 'monthly'`);
  const page = await browser.open(`${await consoleUrl(database)}schedules`);
  await page.getByRole('rowheader', { name: 'nightly Overdue' }).waitFor();
  await page.getByRole('rowheader', { name: 'monthly 3 runs skipped' }).waitFor();
  expect(await page.getByText(/Overdue|skipped/).count()).toBe(2);
});

it.runIf(hasBrowser)('offers no changes to schedules or topics when read-only', async () => {
  await createSchedules(database.pool);
  const page = await browser.open(
    `${await consoleUrl(database, { console: 'read-only' })}schedules`,
    { width: 375 },
  );
  await page.getByRole('rowheader', { name: 'nightly' }).waitFor();
  expect(await page.getByRole('table').getByRole('button').count()).toBe(0);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);
  await page.getByRole('link', { name: 'events' }).click();
  await page.getByText('arn:aws:sns:us-east-1:000000000000:events').waitFor();
  expect(await page.getByRole('button', { name: /Create|Subscribe|Publish/ }).count()).toBe(0);
});
