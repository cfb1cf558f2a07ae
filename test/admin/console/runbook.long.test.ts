import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../server/embedded/temporary-directory.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { jsonClient } from '../../support/clients.ts';
import { startServerProcess, useCompiledServer } from '../../support/compiled-server.ts';
import { expectNoBarriers } from './pages.ts';

const compiled = useCompiledServer();
const browser = useBrowser();

/** 200,000 orders, of which the first 1,000 have failed for two reasons. */
const incident = `
  select trunkline.create_queue('failed');
  select trunkline.create_queue('orders', '{"VisibilityTimeout": 3600, "RedrivePolicy": {
    "deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:failed", "maxReceiveCount": 5
  }}');
  select count(*) from trunkline.send_message_batch('orders', array(
    select format('{"order": %s, "note": "<b>gift</b>"}', n) from generate_series(1, 200000) as n
  ));
  select trunkline.dead_letter_message(
    'orders', receipt_handle, case when number % 4 = 0 then 'Unknown product ' || number else 'Gateway timed out' end
  )
  from trunkline.receive_message('orders', 1000), cast(body::json ->> 'order' as integer) as number`;

it.runIf(hasBrowser)(
  'does the five jobs of the runbook on 200,000 messages, in the default console',
  { timeout: 400_000 },
  async () => {
    const directory = await temporaryDirectory();
    const server = await startServerProcess(compiled, {
      TRUNKLINE_DATA_DIR: directory,
      LOG_LEVEL: 'info',
    });
    const printedUrl = (): string => /The console is at (\S+)\./.exec(server.output())?.[1] ?? '';
    await expect.poll(printedUrl).toMatch(/^http:\/\/127\.0\.0\.1:/);
    const sql = new Client((await readFile(join(directory, 'connection-url'), 'utf8')).trim());
    await sql.connect();
    onTestFinished(() => sql.end());
    await sql.query(incident);
    const sqs = jsonClient(server.url);
    const QueueUrl = `${server.url}/000000000000/orders`;

    const page = await browser.open(`${printedUrl()}queues/orders`);
    const press = (name: string): Promise<void> =>
      page.getByRole('button', { name, exact: true }).click();
    const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
    const openTab = (name: string): Promise<void> =>
      page.locator('.tabs').getByRole('link', { name }).click();
    const search = async (text: string): Promise<void> => {
      await page.getByRole('searchbox', { name: 'Search messages' }).fill(text);
      await page.keyboard.press('Enter');
    };
    const backlog = async (): Promise<object> =>
      (
        await sql.query(
          'select json_object_agg(queue_name, visible) as visible from trunkline.queue_backlog',
        )
      ).rows[0].visible;

    await openTab('Archive');
    await press('Turn on the archive');
    await press('Save');
    await see('The archive has no messages');

    // 1. Where is order 100123?
    await openTab('Messages');
    await search('100123');
    await see('Searched 199,000 messages, found 1.');
    await see('{"order": 100123, "note": "<b>gift</b>"}');
    await search(': 123,');
    await page.getByRole('link', { name: 'Search failed messages' }).click();
    await see('Searched 1,000 messages, found 1.');

    // 2. Why are they failing?
    await openTab('Failed');
    await page.getByRole('row', { name: 'Gateway timed out orders 750' }).waitFor();
    await page.getByRole('row', { name: 'Unknown product # orders 250' }).waitFor();

    // 3. Retry these, drop those.
    await page.getByRole('link', { name: 'Gateway timed out' }).click();
    await press('Retry all matches');
    await press('Retry 750 messages');
    await see('750 messages retried.');
    await page.goBack();
    await page.getByRole('link', { name: 'Unknown product #' }).click();
    await press('Discard all matches');
    await press('Discard 250 messages');
    await see('250 messages discarded.');
    expect(await backlog()).toEqual({ orders: 199_750, failed: 0 });

    // 4. Stop the consumers.
    await page.goto(`${printedUrl()}queues/orders`);
    await press('Pause');
    await press('Pause queue');
    await see(/Paused by console.*Retention keeps running/);
    expect((await sqs.receiveMessage({ QueueUrl })).Messages ?? []).toEqual([]);
    await press('Resume');
    await press('Resume queue');
    await see('Resumed orders.');
    const { Messages } = await sqs.receiveMessage({ QueueUrl });
    await sqs.deleteMessage({ QueueUrl, ReceiptHandle: Messages?.[0]?.ReceiptHandle });

    // 5. Was it processed?
    for (let batch = 0; batch < 200; batch += 1) {
      await sql.query(
        `select trunkline.delete_message_batch('orders', array(select receipt_handle from trunkline.receive_message('orders', 1000)))`,
      );
    }
    await openTab('Messages');
    await search('100123');
    await page.getByRole('link', { name: 'Search the archive' }).click();
    // The discarded dead letters are in their source's archive too.
    await see('200,000 archived messages');
    await see('Processing p99');
    await see('Searched 200,000 messages, found 1.');
    await page.getByRole('link', { name: '{"order": 100123, "note": "<b>gift</b>"}' }).click();
    await page.getByRole('listitem').filter({ hasText: 'Done' }).waitFor();
    await expectNoBarriers(page);
    await press('Replay');
    await press('Replay 1 message');
    await see('1 message replayed.');
    expect((await sqs.receiveMessage({ QueueUrl })).Messages?.[0]?.Body).toContain('100123');
    await page.goBack();
    await search('77,');
    await press('Replay all matches');
    await press('Replay 2,000 messages');
    await see('2,000 messages replayed.');
    expect(await backlog()).toEqual({ orders: 2_000, failed: 0 });

    await expect
      .poll(server.output)
      .toMatch(
        /retention was set.*were redriven.*were discarded.*was paused.*was resumed.*were replayed/s,
      );
  },
);
