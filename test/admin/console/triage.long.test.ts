import type { Locator } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { call, receive, receiveOne, send } from '../../support/sql-api-calls.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';
import { createSource, fail } from './shared-dead-letters.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

async function bodiesIn(queue: string): Promise<string[]> {
  const text = 'select body from trunkline.queue_messages where queue_name = $1';
  return (await pool.query(text, [queue])).rows.map(({ body }) => body);
}

async function clickForNotice(button: Locator, notice: string | RegExp): Promise<void> {
  await button.click();
  await button.page().locator('.notices').getByText(notice).waitFor();
}

// Each step has its own deadline. On a busy machine, their sum can exceed the usual limit for a test.
describe.skipIf(!hasBrowser)('The console in a browser', { timeout: 600_000 }, () => {
  it("shows and retries only a queue's own dead letters, and warns of a short retention", async () => {
    await createQueue(pool, 'shared', { MessageRetentionPeriod: 3_600 });
    await createSource(pool, 'billing', 'shared', { MessageRetentionPeriod: 345_600 });
    await createSource(pool, 'shipping', 'shared');
    await createSource(pool, 'quiet', 'shared', { MessageRetentionPeriod: 3_600 });
    await fail(pool, 'billing', 2, 'Card declined');
    await fail(pool, 'shipping', 1, 'No address');
    const url = `${await consoleUrl(database)}queues/`;

    const page = await browser.open(`${url}quiet/dead-letters`);
    await page.getByText('No failures of quiet are waiting.').waitFor();
    expect(await page.getByRole('button', { name: /Retry|Redrive/ }).count()).toBe(0);
    expect(await page.getByText('shorter retention').count()).toBe(0);

    await page.goto(`${url}billing`);
    await page.getByText('shorter retention than this queue: 1 h instead of 4 d').waitFor();
    await page.getByText('has 2 messages from this queue').waitFor();
    await page.getByRole('link', { name: 'Show them' }).click();
    await page.getByText('Searched 3 messages, found 2.').waitFor();

    await page.goto(`${url}billing/dead-letters`);
    await page.getByText('Card declined').waitFor();
    expect(await page.getByText('No address').count()).toBe(0);
    await page.setViewportSize({ width: 375, height: 800 });
    await expect
      .poll(() =>
        page.locator('.reasons .scroll').evaluate((box) => box.scrollWidth - box.clientWidth),
      )
      .toBe(0);
    await expectNoBarriers(page);
    await page.getByRole('button', { name: 'Retry all' }).click();
    await clickForNotice(
      page.getByRole('dialog').getByRole('button', { name: 'Retry 2 messages' }),
      '2 messages retried.',
    );
    expect(await bodiesIn('shared')).toEqual(['from shipping']);
  });

  it('offers a move task only the dead letters that are not in flight', async () => {
    await createQueue(pool, 'own');
    await createSource(pool, 'alone', 'own');
    await fail(pool, 'alone', 3);
    await receive(pool, 'own', { visibility_timeout: 600 });
    const page = await browser.open(`${await consoleUrl(database)}queues/alone/dead-letters`);
    await page.getByRole('button', { name: 'Redrive 2 messages' }).waitFor();
  });

  it('offers to cancel only the matches that are not in flight', async () => {
    await createQueue(pool, 'busy');
    await send(pool, 'busy', 'order held');
    await receive(pool, 'busy', { visibility_timeout: 600 });
    await send(pool, 'busy', 'order free');
    const page = await browser.open(`${await consoleUrl(database)}queues/busy/messages?text=order`);
    await page.getByRole('button', { name: 'Cancel all matches' }).click();
    await clickForNotice(
      page.getByRole('button', { name: 'Cancel 1 message' }),
      '1 message canceled.',
    );
    await page.getByRole('button', { name: 'Cancel all matches' }).click();
    expect(await page.getByRole('button', { name: 'Cancel 0 messages' }).isDisabled()).toBe(true);
  });

  it("finds a topic's message by error and time, and shows it with the envelope a click away", async () => {
    await createQueue(pool, 'subscriber');
    await pool.query(`
      select trunkline.create_topic('events'), trunkline.subscribe('events', 'subscriber');
      select trunkline.publish('events', '{"order": 17}', 'Placed', '{"tenant": {"DataType": "String", "StringValue": "acme"}}'::jsonb)`);
    await pool.query(`
      select trunkline.record_message_error('subscriber', receipt_handle, 'connect ECONNREFUSED 10.0.0.7:443')
      from trunkline.receive_message('subscriber', 1, 600);
      select trunkline.publish('events', '{"order": 18}')`);
    const page = await browser.open(`${await consoleUrl(database)}queues/subscriber/messages`);
    await page.getByRole('searchbox', { name: 'Search messages' }).fill('ECONNREFUSED');
    await page.keyboard.press('Enter');
    await page.getByText('Searched 2 messages, found 1.').waitFor();
    await page.getByRole('link', { name: '{"order": 17}', exact: true }).click();
    const message = page.getByRole('article', { name: 'Message' });
    await message.getByText('acme').waitFor();
    expect(await message.textContent()).not.toContain('Notification');
    await expectNoBarriers(page);
    await message.getByRole('button', { name: 'Show the envelope' }).click();
    await message.getByText('"Notification"').waitFor();
    await page.goBack();

    await page.getByRole('button', { name: 'Time range' }).click();
    await page.getByLabel('Sent before').fill('2020-01-31T09:30');
    await expectNoBarriers(page);
    await page.getByRole('button', { name: 'Apply' }).click();
    await page.getByText('No message matches').waitFor();
    await page.getByRole('button', { name: /^until/ }).click();
    await page.getByText('Searched 2 messages, found 1.').waitFor();
  });

  it('shows where dead letters came from, and returns each to its own source', async () => {
    await createQueue(pool, 'pooled');
    const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:pooled';
    for (const queue_name of ['invoices', 'retired', 'stock']) {
      await createQueue(pool, queue_name, {
        RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 },
      });
      await send(pool, queue_name, `for ${queue_name}`);
      const { receipt_handle } = await receiveOne(pool, queue_name);
      await call(pool, 'dead_letter_message', { queue_name, receipt_handle, reason: 'Invalid' });
    }
    await call(pool, 'delete_queue', { queue_name: 'retired' });
    await send(pool, 'pooled', 'sent directly');

    const page = await browser.open(`${await consoleUrl(database)}queues/pooled/messages`);
    await page.getByText('for invoices').click();
    const timeline = await page.locator('.timeline').textContent();
    expect(timeline).toMatch(/^Sent .*Started.*Failed for good in invoices/s);
    expect(timeline).not.toContain('Queued');
    await page.goBack();
    await page.getByLabel('Select all').check();
    await page.getByLabel('Selected messages').getByRole('button', { name: 'Move' }).click();
    await clickForNotice(
      page.getByRole('button', { name: 'Move 4 messages' }),
      /to invoices.*not moved to retired.*to stock.*1 message stayed/,
    );
    expect((await receiveOne(pool, 'invoices')).body).toBe('for invoices');
    expect((await receiveOne(pool, 'stock')).body).toBe('for stock');
  });
});
