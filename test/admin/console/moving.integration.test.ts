import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();
const trunkline = new Trunkline(pool);

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

/** Creates a queue with its dead-letter queue, and dead-letters the bodies in their order. */
async function createWithFailures(name: string, bodies: readonly string[]): Promise<void> {
  const fifo = name.endsWith('.fifo') && { FifoQueue: true, ContentBasedDeduplication: true };
  await createQueue(pool, `dead-${name}`, { ...fifo });
  const RedrivePolicy = { deadLetterTargetArn: `dead-${name}`, maxReceiveCount: 1 };
  await createQueue(pool, name, { ...fifo, RedrivePolicy });
  for (const messageBody of bodies) {
    await trunkline.sendMessage({ queueName: name, messageBody, messageGroupId: messageBody[0] });
    await pool.query(
      `select trunkline.dead_letter_message($1, receipt_handle, 'Failed') from trunkline.receive_message($1)`,
      [name],
    );
  }
}

async function bodiesOf(queue: string): Promise<string[]> {
  const { rows } = await pool.query('select body from trunkline.message_peek($1)', [queue]);
  return rows.map(({ body }) => body);
}

describe.runIf(hasBrowser)('Moving messages in the console', () => {
  it('retries a FIFO group in its order, and not past a message that somebody has received', async () => {
    await createWithFailures('steps.fifo', ['H1', 'H2', 'G1', 'G2', 'G3', 'G4']);
    const page = await browser.open(
      `${await consoleUrl(database)}queues/dead-steps.fifo/messages?newest=yes`,
    );
    await page.getByLabel('Select all').check();
    await press(page, 'Retry');
    expect(await trunkline.receiveMessages({ queueName: 'dead-steps.fifo' })).toMatchObject([
      { body: 'H1' },
    ]);
    await press(page, 'Retry 6 messages');
    await page.getByText('4 messages retried. Skipped: 1 in flight, 1 behind').waitFor();
    expect(await bodiesOf('steps.fifo')).toEqual(['G1', 'G2', 'G3', 'G4']);
  });

  it('keeps a selection in a longer list, moves it in its order, and links to it', async () => {
    await createWithFailures('moved.fifo', ['G1', 'G2', 'G3']);
    const page = await browser.open(
      `${await consoleUrl(database)}queues/dead-moved.fifo/messages?newest=yes&limit=2`,
    );
    await page.getByLabel('Select all').check();
    await press(page, 'Show up to 1000');
    await page.getByRole('link', { name: 'G1' }).waitFor();
    await press(page, 'Move');
    await press(page, 'Move 2 messages');
    const link = page.getByRole('link', { name: 'Show in moved.fifo' });
    await link.waitFor();
    await expectNoBarriers(page);
    await link.click();
    await page.getByRole('link', { name: 'G3' }).waitFor();
    expect(await bodiesOf('moved.fifo')).toEqual(['G2', 'G3']);
  });

  it('says on the page of a message where it was moved', async () => {
    await createQueue(pool, 'here');
    await createQueue(pool, 'there');
    const { messageId } = await trunkline.sendMessage({ queueName: 'here', messageBody: 'lost' });
    const page = await browser.open(
      `${await consoleUrl(database)}queues/here/messages/${messageId}`,
    );
    await press(page, 'Move');
    await page.getByLabel('To the queue').fill('there');
    await press(page, 'Move 1 message');
    const outcome = page.getByRole('main').getByText('The message was moved to there');
    await outcome.waitFor();
    await page.getByRole('main').getByRole('link', { name: 'Show in there' }).click();
    await page.getByRole('link', { name: 'lost' }).waitFor();
    await page.goBack();
    await outcome.waitFor();
  });

  it.runIf(isNightly)(
    'finds escaped text, and leads to the archive in which a discard has left it',
    async () => {
      await createWithFailures('names', ['{"order":5007,"name":"M\\u00fcller"}']);
      await pool.query(`select trunkline.set_archive_retention('names', 3600)`);
      const url = await consoleUrl(database);
      const page = await browser.open(`${url}?messages=yes&search=Müller`);
      const row = page.getByRole('link', { name: /"order":.?5007/ });
      await row.waitFor();

      await page.goto(`${url}queues/dead-names/messages?text=Müller`);
      await press(page, 'Discard all matches');
      await press(page, 'Discard 1 message');
      await page.getByRole('link', { name: 'Search the archive of names' }).click();
      await row.waitFor();

      await page.goto(`${url}queues/names/archive?text=order 5007`);
      await page.getByText('case matters').waitFor();
      await page.getByRole('link', { name: 'Search for “5007”' }).click();
      await row.waitFor();
    },
  );
});
