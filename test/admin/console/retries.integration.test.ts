import { describe, expect, it } from 'vitest';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { receive } from '../../support/sql-api-calls.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

describe.skipIf(!hasBrowser)('The console in a browser', () => {
  it('warns of retrying messages, groups them by reason, and retries or cancels them', async () => {
    await createQueue(pool, 'mails');
    await pool.query(`
      select trunkline.send_message('mails', 'mail ' || number) from generate_series(1, 300) as number;
      select trunkline.fail_message('mails', receipt_handle, 'HTTP 429 for ' || body, 3600)
      from trunkline.receive_message('mails', 280, 3600);
      select trunkline.fail_message('mails', receipt_handle, '<b>No such host</b>', 7200)
      from trunkline.receive_message('mails', 15, 3600);
      select trunkline.receive_message('mails', 5, 3600)`);
    await foldAllCountDeltas(pool);
    const url = await consoleUrl(database);
    const page = await browser.open(url);
    await page.getByRole('link', { name: '295 retrying' }).waitFor();

    await page.goto(`${url}queues/mails`);
    await page.getByText('295 messages are waiting for a retry.').waitFor();
    const row = page.getByRole('row', { name: 'HTTP 429 for mail # 280' });
    await row.waitFor();
    await expectNoBarriers(page);
    await row.getByRole('button', { name: 'Retry now' }).click();
    await page.getByRole('button', { name: 'Retry 280 messages' }).click();
    await page.getByText('280 messages expedited.').waitFor();
    const options = { max_number_of_messages: 1_000, visibility_timeout: 3_600 };
    expect(await receive(pool, 'mails', options)).toHaveLength(280);

    await page.getByRole('link', { name: '<b>No such host</b>' }).click();
    await page
      .getByRole('link', { name: /^mail / })
      .first()
      .click();
    const message = page.getByRole('article', { name: 'Message' });
    await message.getByText('Retry in').waitFor();
    await message.getByRole('button', { name: 'Retry now' }).click();
    await page.getByRole('button', { name: 'Retry 1 message' }).click();
    await page.getByText('1 message expedited.').waitFor();
    await page.goBack();
    await page.getByRole('button', { name: 'Cancel all matches' }).click();
    await page.getByRole('button', { name: 'Cancel 14 messages' }).click();
    await page.getByText('14 messages canceled.').waitFor();
  });
});
