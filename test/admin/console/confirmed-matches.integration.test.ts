import type { Page, Route } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { letTimePass } from '../../support/sql-api-calls.ts';
import { createEntangledQueue, failMessages, strandDeadLetters } from '../losses.ts';
import { consoleUrl, createQueue } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

async function open(path: string): Promise<Page> {
  return await browser.open(`${await consoleUrl(database)}queues/${path}`);
}

function button(page: Page, name: string) {
  return page.getByRole('button', { name, exact: true });
}

async function sizeOf(queue: string): Promise<number | null> {
  const text = 'select from trunkline.queue_messages where queue_name = $1';
  return (await pool.query(text, [queue])).rowCount;
}

/** Holds the page's requests to a path until `release` is called. */
async function hold(page: Page, path: string) {
  const [arrival, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await page.route(`**/${path}`, async (route) => {
    arrival.resolve();
    await release.promise;
    await route.continue();
  });
  return { arrived: arrival.promise, release: release.resolve };
}

describe.skipIf(!hasBrowser)('An action in the console', () => {
  it('cancels only what it counted, if more match by the submit', async () => {
    await createQueue(pool, 'mail');
    await pool.query(`select trunkline.send('mail', 'x') from generate_series(1, 500)`);
    await failMessages(pool, 'mail', 3);
    const page = await open('mail/messages?state=retrying');
    await button(page, 'Cancel all matches').click();
    await button(page, 'Cancel 3 messages').waitFor();
    await failMessages(pool, 'mail', 400);
    await button(page, 'Cancel 3 messages').click();
    await page.getByText('3 messages canceled. Left 400 messages').waitFor();
    expect(await sizeOf('mail')).toBe(497);
  });

  it('leaves the dead letters that were in flight at the count', async () => {
    await strandDeadLetters(pool, 'bills', 52);
    await pool.query(
      `select trunkline.receive_message('bills-failed', 9, 600) from generate_series(1, 5)`,
    );
    const page = await open('bills-failed/messages?text=x');
    await button(page, 'Discard all matches').click();
    await button(page, 'Discard 7 messages').waitFor();
    await letTimePass(pool, 'bills-failed', '1 hour');
    await button(page, 'Discard 7 messages').click();
    await page.getByText('7 messages discarded. Left 45 messages').waitFor();
    expect(await sizeOf('bills-failed')).toBe(45);
  });

  it('stops retrying a selection when its dialog closes, and says how far it got', async () => {
    await strandDeadLetters(pool, 'orders', 20);
    const page = await open('orders-failed/messages');
    await page.getByRole('checkbox', { name: /all/i }).check();
    await page.getByLabel('Selected messages').getByRole('button', { name: 'Retry' }).click();
    const { arrived, release } = await hold(page, 'messages/redrive');
    await button(page, 'Retry 20 messages').click();
    await arrived;
    await page.getByRole('dialog').getByRole('button', { name: 'Cancel' }).click();
    release();
    await page.getByText('Stopped after 1 of 20. 1 message retried.').waitFor();
    expect(await sizeOf('orders')).toBe(1);
  });

  it('says that a request goes on without its dialog, and that it has failed', async () => {
    await createQueue(pool, 'brief');
    const page = await open('brief/settings');
    const { arrived, release } = await hold(page, 'actions/PurgeQueue');
    await button(page, 'Purge').click();
    await button(page, 'Purge brief').click();
    await arrived;
    await page.keyboard.press('Escape');
    await page.getByText('Finishing what has already begun: Purge brief').waitFor();
    await pool.query(`select trunkline.delete_queue('brief')`);
    release();
    await page.getByText('Purge brief failed:').waitFor();
  });

  it('says that a replay or a send without an answer may have worked, and where to check', async () => {
    await createEntangledQueue(pool, 'lost');
    const page = await open('lost/archive?text=done');
    const dialog = page.getByRole('dialog');
    const failure = dialog.getByRole('alert');
    const loseAnswer = (path: string, end: (route: Route) => Promise<void>) =>
      page.route(
        `**/${path}`,
        async (route) => {
          await route.fetch();
          await end(route);
        },
        { times: 1 },
      );

    // A count is safe to repeat.
    await loseAnswer('messages/replay', (route) => route.abort());
    await button(page, 'Replay all matches').click();
    expect(await failure.textContent()).not.toContain('may have worked');
    await button(page, 'Cancel').click();

    await button(page, 'Replay all matches').click();
    await button(page, 'Replay 3 messages').waitFor();
    await loseAnswer('messages/replay', (route) => route.abort());
    await button(page, 'Replay 3 messages').click();
    await button(page, 'Replay 3 messages anyway').waitFor();
    expect(await failure.textContent()).toContain(
      "The request may have worked. Before you repeat it, check the queue's Events tab.",
    );
    expect(await sizeOf('lost')).toBe(5);
    await button(page, 'Cancel').click();
    await page.getByRole('status').getByText('may have worked').waitFor();
    await page.getByRole('link', { name: 'Events' }).click();
    await page.getByRole('table').getByText('Replayed messages').waitFor();

    await button(page, 'Send a message').click();
    await dialog.getByLabel('Body').fill('x');
    await loseAnswer('actions/SendMessage', (route) => route.fulfill({ status: 504 }));
    await button(page, 'Send').click();
    await failure.getByText("check the queue's Messages tab").waitFor();

    // A refusal is an answer.
    await dialog.getByLabel('Message group').fill('no spaces');
    await button(page, 'Send anyway').click();
    await failure.getByText('MessageGroupId').waitFor();
    expect(await failure.textContent()).not.toContain('may have worked');
    expect(await sizeOf('lost')).toBe(6);
  });

  it('shows both values before it removes a tag that has changed', async () => {
    await createQueue(pool, 'tagged');
    const tag = (team: string) =>
      pool.query(`select trunkline.tag_queue('tagged', $1)`, [{ team }]);
    await tag('shop');
    const page = await open('tagged/settings');
    const remove = button(page, 'Remove the tag team');
    await remove.waitFor();
    await tag('billing');
    await page.getByText('billing').waitFor();
    await remove.click();
    await page.getByText('Stored nowbillingYou sawshop').waitFor();
    await tag('sales');
    await button(page, 'Remove anyway').click();
    await page.getByText('Stored nowsales').waitFor();
    await button(page, 'Remove anyway').click();
    await page.getByText('No tags.').waitFor();

    // A value that the user has saved needs no question.
    await page.getByLabel('Key', { exact: true }).fill('team');
    await page.getByLabel('Value', { exact: true }).fill('support');
    await page.keyboard.press('Enter');
    await remove.click();
    await page.getByText('No tags.').waitFor();
  });
});
