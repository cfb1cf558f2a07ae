import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import {
  encryptionKey,
  otherAccount,
  policyOf,
  rootKey,
  TestKeys,
} from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { send } from '../../support/sql-api-calls.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

async function find(page: Page, text: string): Promise<void> {
  await page.getByRole('button', { name: 'Find a queue or message' }).click();
  await page.getByRole('dialog').getByRole('combobox').fill(text);
  await page.keyboard.press('Enter');
}

it.runIf(hasBrowser)('finds a dead letter by its ID, and shows its attempts', async () => {
  await createQueue(pool, 'failed');
  await createQueue(pool, 'mail', {
    RedrivePolicy: { deadLetterTargetArn: 'failed', maxReceiveCount: 5 },
  });
  const { message_id: id } = await send(pool, 'mail', 'welcome');
  for (const [call, queueName] of [
    [`fail_message($1, receipt_handle, 'Timeout', 0)`, 'mail'],
    [`dead_letter_message($1, receipt_handle, 'Bounced')`, 'mail'],
    [`fail_message($1, receipt_handle, 'Unreadable', 0)`, 'failed'],
  ]) {
    await pool.query(`select trunkline.${call} from trunkline.receive_message($1)`, [queueName]);
  }
  const page = await browser.open(await consoleUrl(database));
  await page.getByRole('button', { name: 'Find a queue or message' }).click();
  await page.getByRole('combobox').fill(` ${id.toUpperCase()} `);
  await page.getByText('The message failed in mail, and is in failed.').waitFor();
  await page.keyboard.press('Enter');
  const steps = page.getByRole('article', { name: 'Message' }).getByRole('listitem');
  await steps.first().waitFor();
  expect(await steps.allTextContents()).toEqual(
    [
      /^Sent/,
      /^Started/,
      /^Attempt 1 failed.*Timeout$/,
      /^Attempt 2 failed.*Bounced$/,
      /^Failed for good in mail/,
      /^Attempt 3 failed.*error above/,
    ].map((pattern) => expect.stringMatching(pattern)),
  );
  await expectNoBarriers(page);
});

it.runIf(hasBrowser && isNightly)(
  'says that a message which waits for its retry is retrying',
  async () => {
    await createQueue(pool, 'push');
    const { message_id: id } = await send(pool, 'push', 'hello');
    await pool.query(
      `select trunkline.fail_message('push', receipt_handle, 'Timeout', 600) from trunkline.receive_message('push')`,
    );
    const page = await browser.open(await consoleUrl(database));
    await page.getByRole('button', { name: 'Find a queue or message' }).click();
    await page.getByRole('combobox').fill(id);
    await page.getByText('The message is retrying in push.').waitFor();
  },
);

it.runIf(hasBrowser)('opens the queue with the exact name before busier ones', async () => {
  await pool.query(`
    select trunkline.create_queue('post'), trunkline.create_queue('Post');
    select trunkline.create_queue('post-' || n) from generate_series(1, 12) as n;
    select trunkline.send_message('post-' || n, 'a') from generate_series(1, 12) as n;
    select trunkline.send_message('Post', 'a')`);
  const url = await consoleUrl(database);
  const page = await browser.open(url);
  await find(page, 'post');
  await page.waitForURL(/queues\//);
  expect(page.url()).toBe(`${url}queues/post`);
});

it.runIf(hasBrowser && isNightly)('searches for a JSON object by the filter json too', async () => {
  await createQueue(pool, 'bills');
  await pool.query(`
    select trunkline.send_message('bills', '{"customer":42,"bill":' || n || '}') from generate_series(1, 11) as n;
    select trunkline.send_message('bills', body)
    from unnest(array['{"customer":142}', 'Sent {"customer": 42}', '{"paid":null}', '{"to":{"customer":42}}']) as body`);
  const url = await consoleUrl(database);
  const page = await browser.open(url);
  const results = page.getByRole('region', { name: 'Matching messages' });
  await find(page, '{"customer": 42}');
  expect(await results.getByText(/^Searched/).textContent()).toContain('found 12.');
  await results.getByText('There may be more in').getByRole('link', { name: 'bills' }).click();
  await page.getByText('Searched 15 messages, found 11.').waitFor();

  await page.goto(`${url}queues/bills/messages?text={"customer": 42}`);
  await page.getByText('Searched 15 messages, found 1.').waitFor();
  await page.getByRole('link', { name: 'Search by JSON' }).click();
  await page.getByText('Searched 15 messages, found 11.').waitFor();

  await find(page, '{"paid": null}');
  await results.getByText(/^Searched .* found 1\./).waitFor();
  await results.getByText('Must have no null').waitFor();
});

it.runIf(hasBrowser)('finds a part of an object inside a body', async () => {
  await createQueue(pool, 'parcels');
  await pool.query(
    `select trunkline.send_message('parcels', body) from unnest($1::text[]) as body`,
    [
      [
        '{"to":{"id":7,"name":"Zoe Li","tags":["a","b"]}}',
        '{"to":{"name":"Bo", "id": 7}}',
        '{"to":{"id":70,"floor":7}}',
        '{"to":{"id":7.5},"from":{"id":8,"ids":[142]}}',
        '{"from":{"id":8,"ids":[42,43]}}',
      ],
    ],
  );
  const url = await consoleUrl(database);
  const page = await browser.open('about:blank');
  const results = page.getByRole('region', { name: 'Matching messages' });
  for (const [query, count] of [
    ['{ "id": 7 }', 2],
    ['{"name": "Zoe Li", "tags": ["a"]}', 1],
    ['{"to": {"id": 7}}', 2],
    ['{"ids": [42]}', 1],
    ['{"id":7}', 2],
  ] as const) {
    await page.goto(url);
    await find(page, query);
    await results.getByText(new RegExp(`^Searched .* found ${count}\\.`)).waitFor();
  }
});

it.runIf(hasBrowser)('continues a search in the other queues, also after an outage', async () => {
  await pool.query(`
    select trunkline.create_queue('idle-' || n) from generate_series(1, 100) as n;
    select trunkline.create_queue('shipped'), trunkline.set_archive_retention('shipped', 3600);
    select trunkline.send_message('shipped', 'parcel 4711');
    select trunkline.delete_message('shipped', receipt_handle) from trunkline.receive_message('shipped')`);
  const page = await browser.open(await consoleUrl(database));
  const results = page.getByRole('region', { name: 'Matching messages' });
  // Hundreds of requests for empty queues would take a busy machine too long.
  await page.evaluate(`{
    const send = fetch;
    window.fetch = async (url, options) =>
      url.includes('/idle-') ? Response.json({ messages: [], examined: 0, cursor: null }) : send(url, options);
  }`);
  await find(page, 'parcel 4711');
  await results.getByText(/^Searched .* found 0\./).waitFor();
  await page.route('**/queues/shipped/messages?*', (route) => route.abort(), { times: 1 });
  await results.getByRole('button', { name: 'Continue search' }).click();
  await results.getByText('Not searched yet: shipped.').waitFor();
  await results.getByRole('button', { name: 'Continue search' }).click();
  await results.getByText(/^Searched .* found 1\./).waitFor();
  expect(await results.getByText(/Not searched|Continue search/).count()).toBe(0);
});

it('finds a message only for a key that may receive from its queue', async () => {
  await createQueue(pool, 'orders');
  const { message_id: id } = await send(pool, 'orders', 'secret');
  await pool.query(`
    select trunkline.set_archive_retention('orders', 3600);
    select trunkline.delete_message('orders', receipt_handle) from trunkline.receive_message('orders')`);
  const call = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  const find = async (messageId: string, Action: string, options = {}) => {
    const key = await new TestKeys(database).issue(policyOf({ Action }), options);
    const authorization = `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}`;
    return (await call(`messages/${messageId}`, { headers: { authorization } })).body;
  };
  expect((await find(id, 'sqs:ReceiveMessage')).found).toMatchObject({
    queueName: 'orders',
    state: 'deleted',
    isArchived: true,
  });
  const missing = await find(crypto.randomUUID(), '*');
  expect(missing).toEqual({ found: null, isComplete: true });
  expect(await find(id, 'sqs:GetQueueAttributes')).toEqual(missing);
  expect(await find(id, '*', { accountId: otherAccount })).toEqual(missing);
  expect(await find('%00', '*')).toMatchObject({ code: 'InvalidParameterValue' });
  expect((await call(`messages/${id}`)).status).toBe(401);

  const details = `${id}/details?queue=orders`;
  expect((await find(details, 'sqs:ReceiveMessage')).stored.message.body).toBe('secret');
  expect(await find(details, 'sqs:GetQueueAttributes')).toEqual({ ...missing, stored: null });
  expect((await find(details, '*', { accountId: otherAccount })).stored).toBeNull();
});
