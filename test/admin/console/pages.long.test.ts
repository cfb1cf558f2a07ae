import { describe, expect, it, onTestFinished } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { type Credentials, testKey } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { requiresSignatures, useServer } from '../../support/server.ts';
import { call, receiveOne, send } from '../../support/sql-api-calls.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
// Its maintenance moves the messages of a redrive.
useServer(database);
const browser = useBrowser();

describe.skipIf(!hasBrowser)('The console in a browser', () => {
  it('lists queues, keeps their figures up to date, and has the filters in the address', async () => {
    await createQueue(pool, 'uploads');
    await createQueue(pool, 'downloads');
    const page = await browser.open(await consoleUrl(database));
    const uploads = page.getByRole('row', { name: 'uploads' });
    await uploads.waitFor();
    await expectNoBarriers(page);
    await send(pool, 'uploads', 'hello');
    await uploads.getByRole('cell', { name: '1', exact: true }).first().waitFor();

    // The list renders what is on the screen, so the end must be found by scrolling.
    await pool.query(
      `select trunkline.create_queue('archive-' || number) from generate_series(1, 300) as number`,
    );
    await page.getByText('302 queues').waitFor();
    expect(await page.getByRole('row').count()).toBeLessThan(100);
    await page.keyboard.press('End');
    await uploads.waitFor();

    await page.keyboard.press('/');
    await page.keyboard.type('down');
    await uploads.waitFor({ state: 'detached' });
    expect(page.url()).toContain('search=down');
    await page.reload();
    await page.getByRole('row', { name: 'downloads' }).waitFor();
    expect(await uploads.count()).toBe(0);
  });

  it('leads to the message that blocks a group, moves it away, and redrives it', async () => {
    await createQueue(pool, 'failed.fifo', { FifoQueue: true });
    await createQueue(pool, 'orders.fifo', {
      FifoQueue: true,
      ContentBasedDeduplication: true,
      VisibilityTimeout: 0,
      RedrivePolicy: {
        deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:failed.fifo',
        maxReceiveCount: 10,
      },
    });
    for (const body of ['{"order":1,"total":null}', '{"order":2}']) {
      await send(pool, 'orders.fifo', body, { message_group_id: 'ada' });
    }
    for (const visibility_timeout of [0, 0, 600]) {
      await receiveOne(pool, 'orders.fifo', { visibility_timeout });
    }

    const page = await browser.open(`${await consoleUrl(database)}queues/orders.fifo`);
    await page.getByText('behind a message that was received 3 times').waitFor();
    await expectNoBarriers(page);
    await page.getByRole('link', { name: 'Show the message' }).click();
    const message = page.getByRole('article', { name: 'Message' });
    await message.getByText('"total": null').waitFor();
    await expectNoBarriers(page);
    await message.getByRole('button', { name: 'Move' }).click();
    const dialog = page.getByRole('dialog');
    await expectNoBarriers(page);
    await page.keyboard.press('Enter');
    await page.getByText('1 message moved to failed.fifo.').waitFor();
    expect((await receiveOne(pool, 'orders.fifo')).body).toBe('{"order":2}');

    await page.goBack();
    await page.getByRole('link', { name: 'Failed', exact: true }).click();
    await page.getByRole('button', { name: 'Redrive 1 message' }).click();
    await dialog.getByRole('button', { name: 'Redrive 1 message' }).click();
    await page.getByText('1 of 1 to where they came from').waitFor();
    await expectNoBarriers(page);
  });

  it('sends, and cancels after a question that names the queue', async () => {
    await createQueue(pool, 'letters');
    const page = await browser.open(`${await consoleUrl(database)}queues/letters/messages`);
    await page.getByRole('button', { name: 'Send a message' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Body').fill('<letter><to>Grace</to></letter>');
    await dialog.getByLabel('Delay in seconds').fill('999999999');
    await dialog.getByRole('button', { name: 'Send' }).click();
    await dialog.getByText('Value 999999999 for parameter DelaySeconds is invalid').waitFor();
    await dialog.getByLabel('Delay in seconds').fill('');
    await dialog.getByRole('button', { name: 'Send' }).click();

    await page.getByLabel('Select all').check();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await dialog.getByText('will be removed from letters').waitFor();
    await dialog.getByRole('button', { name: 'Cancel 1 message' }).click();
    await page.getByText('The queue has no messages').waitFor();

    // Somebody else deletes the queue.
    await call(pool, 'delete_queue', { queue_name: 'letters' });
    await page.getByText('letters cannot be shown').waitFor();
  });

  it('says where the JSON of a policy breaks', async () => {
    await createQueue(pool, 'guarded');
    const page = await browser.open(`${await consoleUrl(database)}queues/guarded/settings`);
    await page.getByLabel('Who may do what').fill('{"Version": "2012-10-17",}');
    await page.getByRole('button', { name: 'Save policy' }).click();
    await page.getByText(/at position/).waitFor();
  });

  it('fits on a small screen', async () => {
    await createQueue(pool, 'narrow', { MaximumMessageSize: 2048 });
    await send(pool, 'narrow', 'word '.repeat(100));
    const url = await consoleUrl(database);
    const page = await browser.open(url, { width: 420 });
    for (const path of [
      '',
      'queues/narrow',
      'queues/narrow/messages',
      'queues/narrow/settings',
      'workers',
      'tenants',
      'health',
    ]) {
      await page.goto(url + path);
      await page.getByRole('heading', { level: 1 }).waitFor();
      await expectNoBarriers(page);
      const width = await page.evaluate<number>('document.documentElement.scrollWidth');
      expect({ path, width }).toEqual({ path, width: 420 });
    }
  });

  it('asks for an access key where there is one, and offers no changes when it is read only', async () => {
    await createQueue(pool, 'secret');
    const url = await consoleUrl(database, { ...requiresSignatures, console: 'read-only' });
    const page = await browser.open(`${url}?search=secret`);
    await page.getByLabel('Access key id').fill(testKey.accessKeyId);
    await page.getByLabel('Secret access key').fill('wrong');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('alert').waitFor();
    await expectNoBarriers(page);
    await page.getByLabel('Secret access key').fill(testKey.secretAccessKey);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('row', { name: 'secret' }).waitFor();
    expect(await page.getByRole('button', { name: 'Create queue' }).count()).toBe(0);
  });

  it('shows nobody what the one who was signed in before has seen', async () => {
    await createQueue(pool, 'payroll');
    const keys = new TestKeys(database);
    const guest = await keys.issue(policyOf({ Resource: 'arn:aws:sqs:*:*:public' }));
    // The other tests need no key.
    onTestFinished(async () => {
      await keys.store.delete(guest.accessKeyId, true);
    });
    const url = await consoleUrl(database, {
      access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
    });
    const page = await browser.open(`${url}queues/payroll`);
    const signIn = async (key: Credentials) => {
      await page.getByLabel('Access key id').fill(key.accessKeyId);
      await page.getByLabel('Secret access key').fill(key.secretAccessKey);
      await page.getByRole('button', { name: 'Sign in' }).click();
    };
    await signIn(rootKey);
    await page.getByText('Oldest message').waitFor();
    await page.getByRole('button', { name: 'Sign out' }).click();
    await signIn(guest);
    await page.getByText('payroll cannot be shown').waitFor();
    expect(await page.getByText('Oldest message').count()).toBe(0);
  });
});
