import { expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { consoleUrl } from './pages.ts';

const database = useDatabase();
const browser = useBrowser();

it.runIf(hasBrowser)('shows the endpoint and a first command while there is no queue', async () => {
  const page = await browser.open(await consoleUrl(database));
  const endpoint = 'http://127.0.0.1:9324';
  await page.getByText(`The SQS endpoint is ${endpoint}.`).waitFor();
  expect(await page.getByRole('main').textContent()).toContain(
    `aws --endpoint-url ${endpoint} --region us-east-1 sqs create-queue`,
  );
});

it.runIf(hasBrowser)('does not tell a key that may view nothing that nothing exists', async () => {
  await database.pool.query(
    `select trunkline.create_queue('hidden'), trunkline.create_topic('hidden');
    select trunkline.create_schedule('hidden', 'hidden', message_body => 'x', cron => '@daily')`,
  );
  const key = await new TestKeys(database).issue(policyOf({ Action: 'sqs:SendMessage' }));
  const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;
  const page = await browser.open(await consoleUrl(database, { access }));
  await page.getByLabel('Access key id').fill(key.accessKeyId);
  await page.getByLabel('Secret access key').fill(key.secretAccessKey);
  await page.getByRole('button', { name: 'Sign in' }).click();
  for (const name of ['Queues', 'Topics', 'Schedules']) {
    await page.getByRole('link', { name, exact: true }).click();
    await expect
      .poll(() => page.getByRole('main').textContent(), { timeout: 20_000 })
      .toContain(`No ${name.toLowerCase()} that your access key may view`);
  }
});
