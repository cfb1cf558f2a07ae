import { beforeAll, expect, it } from 'vitest';
import { messagesIn } from '../../../src/cli/transfer/import-formats.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { commandsFor, runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

/** The dead letters are on both sides of the end of a search step. */
beforeAll(async () => {
  await createQueue(pool, 'failed');
  const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:failed';
  await createQueue(pool, 'orders', { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 } });
  await createQueue(pool, 'payments.fifo', { FifoQueue: true, ContentBasedDeduplication: true });
  await pool.query(`
    select trunkline.send_message('orders', '{"order": 17}');
    select count(*) from trunkline.send_message_batch('failed', array_fill('other'::text, '{20000}'));
    select trunkline.send_message('orders', '{"order": 100123}');
    select trunkline.dead_letter_message('orders', receipt_handle, '<b>No order</b> ' || (body::json ->> 'order'))
    from trunkline.receive_message('orders', 2);
    select trunkline.send_message('payments.fifo', E'charge \\u202egpj.exe', message_group_id => 'ada');
    select trunkline.record_message_error('payments.fifo', receipt_handle, 'Card declined')
    from trunkline.receive_message('payments.fifo', 1, 3600)`);
});

it('searches the whole queue in one request unless it is given a cursor', async () => {
  const call = await openConsole(database);
  const path = 'queues/failed/messages';
  expect((await call(`${path}?text=100123&unknown=1`)).body).toMatchObject({
    messages: [{ lastError: '<b>No order</b> 100123' }],
    wasSearchedWhole: true,
  });
  expect((await call(`${path}?text=100123&cursor=start`)).body).toMatchObject({
    messages: [],
    examined: 20_000,
    wasSearchedWhole: false,
  });
  for (const query of [
    'text=',
    'text=%00',
    'text=a&text=b',
    'text=a&cursor=1',
    'text=a&cursor=%00',
  ]) {
    expect((await call(`${path}?${query}`)).body.code, query).toBe('InvalidParameterValue');
  }
});

it('finds the same message with trunkline peek', async () => {
  const words = ['peek', 'failed', '--search', '100123', '--reason', '<b>No order</b> #'];
  expect(await runCli(words, { DATABASE_URL: database.url })).toEqual({
    output: expect.stringMatching(
      /last error +body\n.*No order<\/b> 100123 +\{"order": 100123\}\n$/,
    ),
    errors: '',
    exitCode: 0,
  });
});

it('counts failures by reason with trunkline peek', async () => {
  const { runText, runJson } = commandsFor(database);
  expect(await runText(['peek', 'failed', '--by-reason'])).toMatch(
    /^messages +source +reason\n +2 +orders +<b>No order<\/b> #\n$/,
  );
  expect(await runJson(['peek', 'payments.fifo', '--by-reason'])).toEqual([
    { source: null, reason: 'Card declined', count: 1 },
  ]);
  expect(await runJson(['peek', 'failed', '--by-reason', '--error', 'declined'])).toEqual([]);
});

it('downloads the matches of a search with their errors, in a form that can be imported', async () => {
  const call = await openConsole(database);
  const path = 'queues/failed/messages.ndjson';
  const { body } = await call(`${path}?source=orders&errors=true`);
  const lines = body
    .trim()
    .split('\n')
    .map((line: string) => JSON.parse(line));
  expect(lines).toMatchObject([
    { MessageBody: '{"order": 17}', Errors: [{ error: '<b>No order</b> 17' }] },
    { MessageBody: '{"order": 100123}', Errors: [{ error: '<b>No order</b> 100123' }] },
  ]);
  expect(
    messagesIn({ value: lines, firstLine: 1, lastLine: 2, length: body.length }, false),
  ).toHaveLength(2);
  expect((await call(`${path}?text=100123`)).body).not.toContain('Errors');
  expect((await call(`${path}?state=in_flight`)).body).toBe('');
  for (const query of ['since=never', 'state=archived']) {
    expect((await call(`${path}?${query}`)).status, query).toBe(400);
  }
});

it.runIf(hasBrowser)(
  'shows stuck groups and reasons, and cancels and continues a search',
  async () => {
    const url = await consoleUrl(database);
    const page = await browser.open(url);
    await page.getByRole('link', { name: 'stuck' }).click();
    await page.getByRole('article', { name: 'Message' }).getByText('Card declined').waitFor();
    await page.locator('.path').getByRole('link').nth(1).click();
    await page.getByRole('link', { name: 'Show the message' }).click();
    await page.getByRole('article').getByText('Card declined').waitFor();
    expect(await page.getByText('charge \\u202egpj.exe').count()).toBe(1);

    await page.goto(`${url}queues/orders/dead-letters`);
    const reason = page.getByRole('row', { name: '<b>No order</b> # orders 2 ' });
    await reason.getByRole('link').click();
    await page.getByText('Searched 20,002 messages, found 2.').waitFor();
    expect(await page.getByRole('link', { name: 'Download all' }).getAttribute('href')).toMatch(
      /ndjson\?source=orders&reason=.*&errors=true$/,
    );

    // Holds back the second step.
    await page.route(/cursor=%5B/, () => {}, { times: 1 });
    await page.getByRole('searchbox', { name: 'Search messages' }).fill('100123');
    await page.keyboard.press('Enter');
    await page.getByText('Searched 20,000 of about 20,002 messages, found 0.').waitFor();
    await page.getByRole('button', { name: 'Cancel search' }).click();
    await page.getByRole('button', { name: 'Continue search' }).click();
    await page.getByRole('link', { name: '100123' }).click();
    await page.getByRole('article').getByRole('heading', { name: 'Last error' }).waitFor();
    await expectNoBarriers(page);
  },
  120_000,
);
