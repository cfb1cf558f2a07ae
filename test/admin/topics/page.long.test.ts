import { expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { consoleUrl, expectNoBarriers } from '../console/pages.ts';
import { createEvents } from './events.ts';

const database = useDatabase();
const browser = useBrowser();

it.runIf(hasBrowser)('shows failed deliveries and tests a filter', async () => {
  await createEvents(database.pool);
  const page = await browser.open(await consoleUrl(database));
  await page.getByRole('link', { name: 'Topics' }).click();
  const failures = page.getByRole('region', { name: 'Latest failed deliveries' });
  await failures.getByRole('row', { name: 'mail queue missing dropped' }).waitFor();
  await failures.getByRole('row', { name: 'search queue missing sent to undelivered' }).waitFor();
  await expectNoBarriers(page);

  await page.getByRole('button', { name: 'Test the filter of billing' }).click();
  const dialog = page.getByRole('dialog');
  const test = () => dialog.getByRole('button', { name: 'Test' }).click();
  await test();
  await dialog.getByText('The filter does not match.').waitFor();
  await dialog.getByRole('button', { name: 'Add an attribute' }).click();
  await dialog.getByLabel('Name').fill('type');
  await dialog.getByLabel('Value').fill('placed');
  await test();
  await dialog.getByText('The filter matches.').waitFor();
  await expectNoBarriers(page);

  await dialog.getByLabel('Applies to').selectOption('MessageBody');
  await expect.poll(() => dialog.getByRole('status').textContent()).toBe('');
  await dialog.getByLabel('Filter policy').fill('{"total": 5}');
  await dialog.getByLabel('Sample message').fill('{"total": 5}');
  await test();
  await dialog.getByRole('alert').getByText('FilterPolicy').waitFor();
  await dialog.getByLabel('Filter policy').fill('{"total": [5]}');
  await test();
  await dialog.getByText('The filter matches.').waitFor();
  await page.keyboard.press('Escape');

  await page.setViewportSize({ width: 375, height: 800 });
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);
  await page.getByRole('link', { name: 'audit' }).click();
  await page.getByText('Messages published to this topic are discarded.').waitFor();
});
