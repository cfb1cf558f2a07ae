import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { send } from '../../support/sql-api-calls.ts';
import { createEntangledQueue } from '../losses.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

async function open(name: string, tab = 'settings'): Promise<Page> {
  await createEntangledQueue(pool, name);
  return await browser.open(`${await consoleUrl(database)}queues/${name}/${tab}`);
}

function press(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name, exact: true }).click();
}

async function readLosses(page: Page): Promise<string[]> {
  const list = page.getByRole('dialog').getByRole('list', { name: 'What will be lost' });
  await list.waitFor();
  return await list.getByRole('listitem').allTextContents();
}

async function readColumn(name: string, column: string): Promise<unknown> {
  const query = `select ${column} as value from trunkline.queues where name = $1`;
  return (await pool.query(query, [name])).rows[0].value;
}

describe.skipIf(!hasBrowser)('A confirmation in the console', () => {
  it('names all that a deletion destroys, and keeps counting', async () => {
    const page = await open('orders');
    const url = new URL('/console/', page.url());
    await press(page, 'Delete the queue');
    expect(await readLosses(page)).toEqual([
      '2 messages will be deleted, including 1 scheduled.',
      '3 archived messages will be deleted.',
      '1 queue will be left without a dead-letter queue: orders-source.',
      '1 subscription to a topic will fail to deliver: orders-news.',
      '1 schedule will fail to send: orders-nightly.',
    ]);
    await expectNoBarriers(page);
    await send(pool, 'orders', 'from another user');
    await page.getByText('3 messages will be deleted').waitFor();
    await press(page, 'Delete orders');
    await page.getByText('orders is deleted.').waitFor();
    await page.goto(new URL('queues/orders-source/dead-letters', url).href);
    await page.getByText('The dead-letter queue orders does not exist').waitFor();
    await expect.poll(() => page.getByText('Check the spelling').count()).toBe(0);
  });

  it.each([
    ['Purge', 'Purge', 'is empty.'],
    ['Delete the queue', 'Delete', 'is deleted.'],
  ])('counts again on %s, and asks only once more on a busy queue', async (opener, verb, done) => {
    const name = `busy-${verb}`;
    await createQueue(pool, name);
    const page = await browser.open(`${await consoleUrl(database)}queues/${name}/settings`);
    await press(page, opener);
    expect(await readLosses(page)).toEqual(['0 messages will be deleted.']);
    // From the first submit on, a message arrives before every count.
    await page.route(/losses\?/, async (route) => {
      if (await page.evaluate('window.isSubmitted')) {
        await pool.query('select trunkline.send(name, $2) from trunkline.queues where name = $1', [
          name,
          'late',
        ]);
      }
      await route.continue();
    });
    await page.evaluate(`addEventListener('submit', () => { window.isSubmitted = true; }, true)`);
    const submit = page.getByRole('button', { name: `${verb} ${name}` });
    await submit.press('Enter');
    await page.getByText('This has changed since the count.').waitFor();
    expect(await readLosses(page)).toEqual([expect.stringMatching(/^[1-9]\d* messages? will be/)]);
    await expectNoBarriers(page);

    // Neither a second Enter nor the second click of a double click is an answer.
    await page.evaluate('window.isSubmitted = false');
    await page.keyboard.press('Enter');
    await submit.dispatchEvent('click', { detail: 2 });
    expect(await page.evaluate('window.isSubmitted')).toBe(false);

    await submit.click();
    await page.getByText(`${name} ${done}`).waitFor();
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });

  it('comes before a lower retention, even on Enter', async () => {
    const page = await open('reports');
    const retention = page.getByLabel('Retention, seconds');
    await retention.fill('0300');
    await retention.press('Enter');
    expect(await readLosses(page)).toEqual([
      '1 message older than 5m will be deleted.',
      '1 scheduled message will expire before becoming due.',
    ]);
    await page.keyboard.press('Enter');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    expect(await readColumn('reports', 'message_retention_seconds')).toBe(1_209_600);
    await retention.press('Enter');
    await readLosses(page);
    await send(pool, 'reports', 'aging');
    await pool.query(
      `update trunkline.messages set sent_at = sent_at - interval '1 hour' where body = 'aging'`,
    );
    await page.getByText('2 messages older than 5m will be deleted.').waitFor();
    await press(page, 'Save anyway');
    await page.getByText('The attributes are saved.').waitFor();
    expect(await readColumn('reports', 'message_retention_seconds')).toBe(300);
  });

  it('counts what a shorter archive, or none, would lose', async () => {
    const page = await open('mail', 'archive');
    await press(page, 'Change retention');
    await page.getByLabel('Keep messages for').selectOption('86400');
    expect(await readLosses(page)).toEqual(['1 archived message older than 1d will be deleted.']);
    await page.getByLabel('Keep messages for').selectOption('0');
    await page.getByText('3 archived messages will be deleted.').waitFor();
    await pool.query(`select trunkline.set_archive_retention('mail', 30 * 86400)`);
    await press(page, 'Save');
    await page.getByText('Stored now30 d').waitFor();
    await press(page, 'Save anyway');
    await page.getByText('The archive is off').waitFor();
  });

  it('names the statements of a policy that is removed', async () => {
    const page = await open('billing');
    await pool.query('select trunkline.set_queue_attributes($1, $2::jsonb)', [
      'billing',
      {
        Policy: JSON.stringify({
          Statement: { Sid: 'Shop', Effect: 'Allow', Principal: '*', Action: 'sqs:SendMessage' },
        }),
      },
    ]);
    const policy = page.getByLabel('Who may do what with this queue');
    await expect.poll(() => policy.inputValue(), { timeout: 30_000 }).toContain('Shop');
    expect(await page.getByRole('button', { name: 'Save policy' }).isDisabled()).toBe(true);
    await policy.clear();
    await press(page, 'Save policy');
    expect(await readLosses(page)).toEqual([
      '1 statement will be deleted with the policy: Shop.',
      '1 subscription to a topic may no longer be allowed to deliver: billing-news.',
    ]);
    await press(page, 'Save anyway');
    await page.getByText('The policy is removed.').waitFor();
    expect(await readColumn('billing', 'policy')).toBeNull();
  });

  it('fits a phone, whatever the length of the name', async () => {
    const name = 'w'.repeat(80);
    await createQueue(pool, name);
    const url = `${await consoleUrl(database)}queues/${name}/settings`;
    const page = await browser.open(url, { width: 360 });
    await press(page, 'Purge');
    expect(await readLosses(page)).toEqual(['0 messages will be deleted.']);
    for (const button of await page.getByRole('dialog').getByRole('button').all()) {
      const { x = -1, width = 0 } = (await button.boundingBox()) ?? {};
      expect([x >= 0, x + width <= 360]).toEqual([true, true]);
    }
  });
});

it('counts what a key may not view, without naming it', async () => {
  await createEntangledQueue(pool, 'shared');
  const access = { rootKey, encryptionKeys: [encryptionKey] as const, isOpenWithoutKeys: false };
  const call = await openConsole(database, { access });
  const key = await new TestKeys(database).issue(
    policyOf({ Action: 'sqs:*', Resource: 'arn:aws:sqs:*:*:shared' }),
  );
  const session = await call('session', { body: { ...key, accessKeyId: `${key.accessKeyId} ` } });
  const headers = { cookie: session.headers.get('set-cookie')?.split(';')[0] ?? '' };
  const { body } = await call('queues/shared/losses?change=delete', { headers });
  expect(body.losses.slice(2, 4)).toEqual([
    '1 queue will be left without a dead-letter queue.',
    '1 subscription to a topic will fail to deliver.',
  ]);
  expect((await call('queues/shared-source/losses?change=purge', { headers })).status).toBe(403);
});
