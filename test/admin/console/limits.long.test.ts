import { expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { receiveOne, send } from '../../support/sql-api-calls.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

it.skipIf(!hasBrowser)('shows which limit holds a backlog, and edits the limits', async () => {
  await createQueue(pool, 'mail');
  await pool.query(`select trunkline.set_queue_limits('mail', 10, 2 / 3600.0)`);
  for (const body of ['one', 'two', 'three']) {
    await send(pool, 'mail', body);
  }
  await receiveOne(pool, 'mail');
  const page = await browser.open(await consoleUrl(database));
  await page.getByText('at its limit').waitFor();
  await page.getByRole('link', { name: 'mail', exact: true }).click();
  await page
    .getByText(
      'Limited to 10 in flight and 2 per hour. The limit of 2 per hour is holding back 2 messages.',
    )
    .waitFor();

  await page.getByRole('link', { name: 'Settings' }).click();
  await page.getByLabel('Messages in flight, at most').fill('');
  await page.getByLabel('Per', { exact: true }).selectOption('minute');
  await page.getByRole('button', { name: 'Save limits' }).click();
  await page.getByText('Limited to 2 per minute.').waitFor();
});

it.skipIf(!hasBrowser)('limits each group, and sends a message with a priority', async () => {
  await createQueue(pool, 'hooks');
  await pool.query(
    `select trunkline.send_message('hooks', 'import', message_group_id => tenant)
    from unnest(array['busy', 'busy', 'quiet']) as tenant`,
  );
  const page = await browser.open(`${await consoleUrl(database)}queues/hooks/settings`);
  await page.getByLabel('In flight per group, at most').fill('1');
  await page.getByRole('button', { name: 'Save limits' }).click();
  await page.getByText('Limited to 1 in flight per group.').waitFor();
  await pool.query(`select trunkline.receive_message('hooks', visibility_timeout => 600)`);

  await page.getByRole('button', { name: /^Send/ }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Body').fill('fraud alert');
  await dialog.getByLabel('Priority').selectOption('2');
  await dialog.getByRole('button', { name: 'Send', exact: true }).click();

  await page.getByRole('link', { name: 'groups that are at their limit' }).click();
  const held = page.getByRole('rowheader').filter({ hasText: 'at its limit' }).getByRole('link');
  await expect.poll(() => held.allTextContents()).toEqual(['busy']);

  await page.getByRole('link', { name: /^Messages/ }).click();
  await page
    .getByRole('rowheader')
    .filter({ hasText: 'priority 2' })
    .getByText('fraud alert')
    .click();
  await page.getByRole('article').getByText('Priority', { exact: true }).waitFor();
  await page.goBack();

  await pool.query(
    `select trunkline.send_message('hooks', 'reset', message_attributes => $1::jsonb)`,
    [{ 'Trunkline.Priority': { DataType: 'String', StringValue: '1' } }],
  );
  await page.reload();
  await page.getByRole('rowheader').filter({ hasText: 'priority 1' }).getByText('reset').waitFor();
});

it.skipIf(!hasBrowser)("shows another user's change, and keeps what is being typed", async () => {
  await createQueue(pool, 'push');
  const page = await browser.open(`${await consoleUrl(database)}queues/push/settings`);
  const value = (label: string) => page.getByLabel(label, { exact: true }).inputValue();
  await page.getByLabel('Messages in flight, at most').fill('7');
  await pool.query(`select trunkline.set_queue_limits('push', 3, 100 / 60.0)`);
  await page.getByText('Limited to 3 in flight').waitFor();
  await expect.poll(() => value('Messages received, at most')).toBe('100');
  expect(await value('Messages in flight, at most')).toBe('7');
  await page.getByRole('button', { name: 'Save limits' }).click();
  await page.getByRole('button', { name: 'Save anyway' }).click();
  await page.getByText('Limited to 7 in flight and 100 per minute.').waitFor();
});

it.skipIf(!hasBrowser)('checks the range of a limit in its own field and unit', async () => {
  await createQueue(pool, 'fax');
  const page = await browser.open(`${await consoleUrl(database)}queues/fax/settings`);
  await page.getByLabel('Per', { exact: true }).selectOption('hour');
  const invalid = page.locator('form', { hasText: 'Save limits' }).locator('input:invalid');
  for (const [label, wrong, right] of [
    ['Messages in flight, at most', '1000001', '1000000'],
    ['In flight per group, at most', '101', '100'],
    ['Messages received, at most', '3600000001', '3600000000'],
    ['Messages received, at most', '0', '0.036'],
  ] as const) {
    await page.getByLabel(label).fill(wrong);
    expect(await invalid.count(), wrong).toBe(1);
    await page.getByLabel(label).fill(right);
    expect(await invalid.count(), right).toBe(0);
  }
  await page.getByRole('button', { name: 'Save limits' }).click();
  await page
    .getByText('Limited to 1,000,000 in flight, 0.036 per hour and 100 in flight per group.')
    .waitFor();
});

it('keeps an omitted limit, and removes one only for null', async () => {
  await createQueue(pool, 'sms');
  const call = await openConsole(database);
  const set = (body: object) => call('queues/sms/limits', { body });
  await set({ maxInFlight: 5, maxPerSecond: 0.5, maxInFlightPerGroup: 2 });
  for (const maxInFlight of [undefined, '', false, 0, 1.5, 1e30, -2147483648]) {
    expect((await set({ maxInFlight })).status).toBe(400);
    expect((await set({ maxInFlightPerGroup: maxInFlight })).status).toBe(400);
  }
  const readOnly = await openConsole(database, { console: 'read-only' });
  expect((await readOnly('queues/sms/limits', { body: { maxInFlight: 1 } })).status).toBe(403);
  expect((await set({ maxPerSecond: null })).body).toEqual({
    maxInFlight: 5,
    maxPerSecond: null,
    maxInFlightPerGroup: 2,
  });
});
