import { expect, it } from 'vitest';
import { encryptionKey, rootKey } from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { consoleUrl, createQueue, expectNoBarriers } from '../console/pages.ts';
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
  await page.getByRole('button', { name: 'Subscribe a queue' }).click();
  await dialog.getByLabel('Queue', { exact: true }).fill('biling');
  await dialog.getByRole('button', { name: 'Subscribe' }).click();
  await dialog.getByRole('alert').getByText('QueueDoesNotExist').waitFor();
});

it.runIf(hasBrowser)(
  'creates a topic, subscribes a queue that has a policy, and publishes',
  async () => {
    const own = { Effect: 'Allow', Principal: { AWS: '111122223333' }, Action: 'sqs:SendMessage' };
    await createQueue(database.pool, 'stock.fifo', {
      FifoQueue: true,
      Policy: JSON.stringify({ Statement: own }),
    });
    const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;
    const page = await browser.open(`${await consoleUrl(database, { access })}topics`);
    const dialog = page.getByRole('dialog');
    const submit = async (name: string) => {
      await expectNoBarriers(page);
      await dialog.getByRole('button', { name, exact: true }).click();
      await dialog.waitFor({ state: 'detached' });
    };
    await page.getByLabel('Access key id').fill(rootKey.accessKeyId);
    await page.getByLabel('Secret access key').fill(rootKey.secretAccessKey);
    await page.getByRole('button', { name: 'Sign in' }).click();

    await page.getByRole('button', { name: 'Create a topic' }).click();
    await dialog.getByLabel('Name').fill('orders');
    await dialog.getByLabel('Type').selectOption('fifo');
    await submit('Create topic');
    await page.getByText('arn:aws:sns:us-east-1:000000000000:orders.fifo').waitFor();

    await page.getByRole('button', { name: 'Subscribe a queue' }).click();
    await dialog.getByLabel('Queue', { exact: true }).fill('stock.fifo');
    await dialog.getByLabel('Format').selectOption('true');
    await dialog.getByLabel('Filter policy').fill('{"total": 5}');
    await dialog.getByLabel('Filter applies to').selectOption('MessageBody');
    await dialog.getByRole('button', { name: 'Subscribe' }).click();
    await dialog.getByRole('alert').getByText('FilterPolicy').waitFor();
    await dialog.getByLabel('Filter policy').fill('{"total": [5]}');
    await submit('Subscribe');

    for (const body of ['{"total": 4}', '{"total": 5}']) {
      await page.getByRole('button', { name: 'Publish a message' }).click();
      await dialog.getByLabel('Body').fill(body);
      await dialog.getByLabel('Message group').fill('a');
      await submit('Publish');
    }
    await page.getByRole('row', { name: 'stock.fifo active 1 0 0' }).waitFor();
    const { rows } = await database.pool.query(
      `select body, (trunkline.get_queue_attributes('stock.fifo') ->> 'Policy')::json -> 'Statement' as statements
    from trunkline.receive_message('stock.fifo')`,
    );
    expect(rows).toMatchObject([
      { body: '{"total": 5}', statements: [own, { Principal: { Service: 'sns.amazonaws.com' } }] },
    ]);

    await page.getByRole('button', { name: 'Unsubscribe stock.fifo' }).click();
    await submit('Unsubscribe');
    await page.getByText('Messages published to this topic are discarded.').waitFor();
  },
);
