import { once } from 'node:events';
import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import type { History } from '../../../src/admin/console/shapes.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { finishWithResult, storeProgress } from '../../support/job-reports.ts';
import { isNightly } from '../../support/run-length.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';
import { fail } from './shared-dead-letters.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();
const { trunkline, deploy, work, start, failNext } = jobHarness(database);

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

describe.skipIf(!hasBrowser)('The console for someone with jobs', () => {
  // First, because it counts all the failures in the database.
  it('begins with the failures of a bad deploy, and retries them under their IDs', async () => {
    const [mail, bill] = [await deploy({ attempts: 1 }), await deploy({ attempts: 1 })];
    const id = await mail.send('a');
    await failNext(mail, 'No template 17');
    await fail(pool, mail.name, 2, 'No template 18');
    await fail(pool, mail.name, 1, 'Bounced');
    await fail(pool, bill.name, 2, 'No template 19');
    await foldAllCountDeltas(pool);

    const reader = await browser.open(await consoleUrl(database, { console: 'read-only' }));
    await reader.getByRole('link', { name: 'Bounced' }).waitFor();
    expect(await reader.getByRole('button', { name: 'Retry', exact: true }).count()).toBe(0);

    const page = await browser.open(await consoleUrl(database));
    const failures = page.getByRole('region', { name: 'Most common failures' }).locator('tbody tr');
    await failures.first().waitFor();
    expect(await failures.allInnerTexts()).toEqual(
      [`No template #\t${mail.name}\t3`, `No template #\t${bill.name}\t2`, 'Bounced'].map((text) =>
        expect.stringContaining(text),
      ),
    );
    expect(await page.locator('.totals').textContent()).toMatch(/0 queued.*6 failed/);
    const holder = page.getByRole('row', { name: /^failed-jobs/ });
    const cells = await holder.locator('td').allTextContents();
    expect({ queued: cells[1], failed: cells[10] }).toEqual({ queued: '–', failed: '6' });
    await expectNoBarriers(page);

    await failures.first().getByRole('button', { name: 'Retry' }).click();
    await press(page, 'Retry 3 messages');
    await expect.poll(() => failures.count(), { timeout: 60_000 }).toBe(2);
    expect((await mail.status(id)).phase).toBe('queued');

    await holder.getByRole('link').first().click();
    await page.getByRole('link', { name: 'Bounced' }).waitFor();
    await press(page, 'Retry all');
    await press(page, 'Retry 3 messages');
    await page.getByText('No failures are waiting.').waitFor();
  });

  it('gives each job the phase of its status, and shows only current errors in red', async () => {
    const job = await deploy({ attempts: 2 });
    const ids = new Map<string, string>();
    const send = async (value: string, options = {}): Promise<string> => {
      ids.set(value, await job.send(value, options));
      return ids.get(value) ?? '';
    };
    const sendAndFail = async (value: string, times: number, retryIn = 0): Promise<string> => {
      const id = await send(value);
      for (let attempt = 1; attempt <= times; attempt += 1) {
        await failNext(job, 'Declined', retryIn);
      }
      return id;
    };
    await sendAndFail('done', 1);
    await trunkline.deleteMessage({
      queueName: job,
      receiptHandle: (await start(job)).receiptHandle,
    });
    await sendAndFail('failed', 2);
    await job.discard(await sendAndFail('discarded', 2));
    await job.cancel(await send('canceled'));
    await sendAndFail('backoff', 1, 600);
    await send('running');
    await start(job);
    await sendAndFail('due again', 1);
    await send('later', { delaySeconds: 7_230 });
    await send('queued');

    const url = `${await consoleUrl(database)}queues/`;
    const page = await browser.open('about:blank');
    const rows: Record<string, string> = {};
    for (const path of [
      `${job.name}/messages`,
      `failed-jobs/messages?source=${job.name}`,
      `${job.name}/archive`,
    ]) {
      await page.goto(url + path);
      await page.locator('.state').first().waitFor();
      for (const row of await page.locator('tbody tr').all()) {
        const value = JSON.parse((await row.getByRole('link').textContent()) ?? '');
        const state = row.locator('.state');
        rows[value] = [
          (await job.status(ids.get(value) ?? '')).phase,
          await state.textContent(),
          (await state.getAttribute('title'))?.replace('In SQS terms: ', ''),
          ...((await row.locator('.dead').count()) > 0 ? ['red'] : []),
          ...((await row.locator('time').textContent())?.match(/^due in \d+ (h|min)/)?.slice(1) ??
            []),
        ].join(', ');
      }
    }
    expect(rows).toEqual({
      queued: 'queued, Queued, visible',
      later: 'queued, Scheduled, delayed, h',
      running: 'running, Running, in flight',
      backoff: 'retrying, Retrying, in flight, red, min',
      'due again': 'retrying, Retrying, visible, red',
      done: 'done, Done, deleted',
      failed: 'dead_lettered, Failed, visible in a dead-letter queue, red',
      canceled: 'canceled, Canceled, deleted without being processed',
      discarded: 'canceled, Canceled, deleted without being processed',
    });
    await page.getByRole('link', { name: '"done"' }).click();
    await page.getByRole('heading', { name: 'Error of an earlier attempt' }).waitFor();
    expect(await page.getByRole('article').locator('.dead, .troubled').count()).toBe(0);
  });

  it('retries and discards selected failures as the job itself would', async () => {
    const job = await deploy({ attempts: 1 });
    const ids = [];
    for (const value of ['retried', 'discarded', 'matched']) {
      ids.push(await job.send(value));
      await failNext(job);
    }
    const url = `${await consoleUrl(database)}queues/failed-jobs/messages?source=${job.name}`;
    const page = await browser.open(url);
    for (const [value, verb] of [
      ['retried', 'Retry'],
      ['discarded', 'Discard'],
    ] as const) {
      const row = page.getByRole('row', { name: `"${value}"` });
      await row.getByRole('checkbox').check();
      await press(page, verb);
      await press(page, `${verb} 1 message`);
      await row.waitFor({ state: 'detached' });
    }
    await press(page, 'Discard all matches');
    await press(page, 'Discard 1 message');
    await page.getByRole('row', { name: '"matched"' }).waitFor({ state: 'detached' });
    const statuses = await Promise.all(ids.map((id) => job.status(id)));
    expect(statuses.map(({ phase }) => phase)).toEqual(['queued', 'canceled', 'canceled']);
  });

  it('tells a hung job from retrying ones, and cancels it', async () => {
    let signal: AbortSignal | undefined;
    const job = await deploy({
      visibilityTimeout: 15,
      handler: (_message, context) => {
        ({ signal } = context);
        return once(signal, 'abort');
      },
    });
    await job.send('job that waits');
    await failNext(job);
    const id = await job.send('job that hangs');
    work([job]);
    await expect.poll(() => signal).toBeDefined();

    const url = `${await consoleUrl(database)}queues/${job.name}/messages`;
    const page = await browser.open('about:blank');
    const bodies = page.getByRole('link', { name: 'job that' });
    for (const query of ['state=in_flight&text=job', 'state=in_flight']) {
      await page.goto(`${url}?${query}`);
      await bodies.first().waitFor();
      expect(await bodies.allTextContents()).toEqual(['"job that hangs"']);
    }
    expect(await page.getByRole('button', { name: 'all matches' }).count()).toBe(0);
    await bodies.click();
    expect(await page.locator('.timeline li').last().textContent()).toMatch(
      /^Attempt 1 is running $/,
    );
    await press(page, 'Cancel');
    await press(page, 'Cancel 1 message');
    await expect.poll(() => signal?.aborted, { timeout: 60_000 }).toBe(true);
    expect((await job.status(id)).phase).toBe('canceled');
  });

  it('follows the progress of a job, and shows its result as text', async () => {
    const job = await deploy();
    const id = await job.send('export');
    const { receiptHandle } = await start(job);
    await storeProgress(pool, job.name, receiptHandle, '10');
    const url = `${await consoleUrl(database)}queues/${job.name}`;
    const page = await browser.open(`${url}/messages?id=${id}`);
    const textOf = (name: string) =>
      page.locator('article section', { has: page.getByRole('heading', { name }) }).locator('pre');
    expect(await textOf('Progress').textContent()).toBe('10');
    await storeProgress(pool, job.name, receiptHandle, '20');
    await textOf('Progress').getByText('20').waitFor();

    const long = 'x'.repeat(65_000);
    const result = JSON.stringify({ html: '<img src=x>\u202e\u001b', long });
    await finishWithResult(pool, job.name, receiptHandle, result);
    await page.goto(`${url}/archive?id=${id}`);
    expect(await textOf('Result').textContent()).toBe(
      `{\n  "html": "<img src=x>\\u202e\\u001b",\n  "long": "${long}"\n}`,
    );
    expect(await textOf('Progress').count()).toBe(0);
    expect(await textOf('Result').evaluate((pre) => pre.scrollWidth > pre.clientWidth)).toBe(false);
    await expectNoBarriers(page);
  });

  it.runIf(isNightly)(
    'lists running and retrying jobs and their duration, but no idle hook',
    async () => {
      const job = await deploy({ attempts: 2, onFailed() {} });
      await createQueue(pool, `${job.name}-by-hand-on-failed`);
      await job.sendBatch(['slow', 'retrying', 'running', 'running']);
      const { receiptHandle } = await start(job);
      await pool.query(
        `update trunkline.messages set received_at = received_at - interval '1 hour'
      where queue_id = (select id from trunkline.queues where name = $1) and received_at is not null`,
        [job.name],
      );
      await trunkline.deleteMessage({ queueName: job, receiptHandle });
      await failNext(job);
      const [fail] = [await start(job), await start(job)];
      await foldAllCountDeltas(pool);
      await pool.query('select trunkline._sample_statistics()');

      const url = await consoleUrl(database);
      const page = await browser.open(`${url}?search=${job.name}&sort=duration`);
      const names = page.locator('tbody [data-row]');
      const cells = page.locator('tbody tr').first().locator('td');
      await names.first().waitFor();
      expect(await names.allTextContents()).toEqual([job.name, `${job.name}-by-hand-on-failed`]);
      const [, , running, retrying, , , duration] = await cells.allTextContents();
      expect([running, retrying, duration]).toEqual(['2', '1', expect.stringMatching(/h|min/)]);
      const { queues } = await (
        await page.request.get(`${url}api/queues?search=${job.name}`)
      ).json();
      expect(queues).toHaveLength(3);
      const { points } = await (
        await page.request.get(`${url}api/queues/${job.name}/history`)
      ).json();
      const medians = points.map(
        (point: History['points'][number]) => point.processingSeconds?.p50,
      );
      expect(medians.findLast(Boolean)).toBeGreaterThan(2_000);

      await trunkline.deadLetterMessage({
        queueName: job,
        receiptHandle: fail.receiptHandle,
        reason: 'No',
      });
      await foldAllCountDeltas(pool);
      await pool.query('select trunkline._sample_statistics()');
      await page.getByRole('link', { name: `${job.name}-on-failed` }).waitFor();

      await pool.query(
        `select trunkline.create_queue('row-' || n) from generate_series(1, 80) as n`,
      );
      await page.goto(`${url}?search=row-`);
      await page.getByRole('link', { name: 'row-80' }).waitFor({ state: 'attached' });
      await pool.query(
        `select trunkline.delete_queue('row-' || n) from generate_series(1, 80) as n`,
      );
    },
  );

  it.runIf(isNightly)(
    "finds a customer's schedule by a part of its name, and links to its last run",
    async () => {
      const job = await deploy({ attempts: 1 });
      for (const key of ['Acme Ltd', 'globex']) {
        await job.schedule(key, { value: 'report', cron: '0 3 1 1 *' });
      }
      const runNow = async (): Promise<void> => {
        await pool.query(
          `update trunkline.schedules set due_at = clock_timestamp(), attempt_at = clock_timestamp() where name like '%Acme Ltd'`,
        );
        await pool.query('select trunkline._send_due_schedules(10)');
      };
      await runNow();
      await failNext(job, 'No report');
      const page = await browser.open(`${await consoleUrl(database)}schedules`);
      const other = page.getByRole('row', { name: 'globex' });
      await other.waitFor();
      await page.getByLabel('Search by name').fill('cme l');
      await other.waitFor({ state: 'detached' });
      const row = page.getByRole('row', { name: 'Acme Ltd' });
      await row.getByRole('link', { name: 'Failed', exact: true }).click();
      await page.getByRole('article').getByText('No report').first().waitFor();
      await runNow();
      await page.goBack();
      await row.getByRole('link', { name: 'Queued' }).waitFor();
      await row.getByRole('link', { name: 'An earlier run failed' }).waitFor();
    },
  );

  it.runIf(isNightly)('returns from a job to the same place in a long list', async () => {
    const job = await deploy();
    // The first step of the search finds nothing among these.
    await pool.query(
      `select from trunkline.send_message_batch($1, array_fill('0'::text, array[20000]))`,
      [job.name],
    );
    await job.sendBatch(Array.from({ length: 50 }, (_, index) => `letter ${index}`));
    const list = `${await consoleUrl(database)}queues/${job.name}/messages?text=letter`;
    const page = await browser.open(list);
    const link = page.getByRole('link', { name: 'letter 45' });
    await link.scrollIntoViewIfNeeded();
    await link.click();
    await page.getByRole('article').waitFor();
    const lastStep = page.waitForResponse(/messages\?.*cursor=(?!start)/);
    await page.goBack();
    await lastStep;
    await link.waitFor();
    await expect.poll(() => page.evaluate('scrollY')).toBeGreaterThan(300);
    await trunkline.purgeQueue({ queueName: job });
  });

  it.runIf(isNightly)('returns from a job to a search that had been continued', async () => {
    const job = await deploy();
    await job.sendBatch(Array.from({ length: 120 }, (_, index) => `letter ${index}`));
    const page = await browser.open(
      `${await consoleUrl(database)}queues/${job.name}/messages?text=letter`,
    );
    await press(page, 'Continue search');
    await page.getByRole('link', { name: 'letter 95' }).click();
    await page.getByRole('article').waitFor();
    const secondStep = page.waitForResponse(/messages\?.*cursor=(?!start)/);
    await page.goBack();
    await secondStep;
    await page.getByRole('button', { name: 'Continue search' }).waitFor();
    expect(await page.locator('table.messages tbody tr').count()).toBe(100);
    await trunkline.purgeQueue({ queueName: job });
  });

  it('lists a retried job with all its attempts', async () => {
    const job = await deploy({ attempts: 2 });
    const id = await job.send('victim');
    await failNext(job, 'Bad deploy', 0);
    await failNext(job, 'Bad deploy', 0);
    await job.retry(id);
    const { receiptHandle } = await start(job);
    const url = `${await consoleUrl(database)}queues/${job.name}`;
    const page = await browser.open(`${url}/messages`);
    await page.getByRole('cell', { name: '3', exact: true }).waitFor();
    await trunkline.deleteMessage({ queueName: job, receiptHandle });
    await page.goto(`${url}/archive`);
    await page.getByRole('cell', { name: '3', exact: true }).waitFor();
  });

  it.runIf(isNightly)(
    'gives a job a page that follows it, and returns to the search results',
    async () => {
      const job = await deploy({ attempts: 1 });
      const id = await job.send('parcel 4711');
      const { sentAt } = await job.status(id);
      const url = await consoleUrl(database);
      const page = await browser.open(`${url}schedules`);
      const state = page.getByRole('article').locator('.state');
      const match = page.getByRole('link', { name: 'parcel 4711' });
      await page.getByRole('button', { name: 'Find a queue or message' }).click();
      await page.getByRole('combobox').fill('parcel 4711');
      await page.keyboard.press('Enter');
      await match.click();
      await page.getByRole('heading', { level: 1, name: job.name }).waitFor();
      await failNext(job, 'No address');
      await state.getByText('Failed').waitFor();
      await expectNoBarriers(page);
      await page.goBack();
      await match.waitFor();

      const list = `${url}queues/failed-jobs/messages?text=4711`;
      const { messages } = await (await page.request.get(list.replace(url, `${url}api/`))).json();
      await page.goto(list);
      await match.click();
      await state.waitFor();
      const link = page.url();
      await press(page, 'Back');
      await match.waitFor();
      expect(page.url()).toBe(list);
      await page.goto(`${list}&message=${messages[0].id}`);
      await page.waitForURL(link);
      await press(page, 'Retry');
      await press(page, 'Retry 1 message');
      await state.getByText('Queued').waitFor();

      await trunkline.deleteMessage({
        queueName: job,
        receiptHandle: (await start(job)).receiptHandle,
      });
      for (const address of [link, `${url}queues/failed-jobs/messages?id=${id}`]) {
        await page.goto(address);
        await state.getByText('Done').waitFor();
      }
      const totals = page.getByText('2 attempts in total');
      expect(await totals.locator('time').getAttribute('datetime')).toBe(sentAt?.toISOString());
      await page.goto(link.replace(id, crypto.randomUUID()));
      await page.getByText('No queue or archive that you may view has this message.').waitFor();
    },
  );

  it.runIf(isNightly)(
    'finds what happened to an order, and names what it did not finish',
    async () => {
      const [charge, ship] = [await deploy(), await deploy({ attempts: 1 })];
      await charge.send({ orderId: 100123 });
      await trunkline.deleteMessage({
        queueName: charge,
        receiptHandle: (await start(charge)).receiptHandle,
      });
      await charge.sendBatch([{ orderId: 1001234 }, { userId: 100123 }]);
      await ship.send({ carrier: 'Royal Mail', service: 'Tracked 24', order: 100123 });
      await failNext(ship, new Error('No address'));
      // The near misses fill the first step of the search.
      await charge.send({ order: 100123 });
      await charge.sendBatch(Array(501).fill({ order: 'a100123b-0000-4000-8000-000000000000' }));
      await createQueue(pool, 'long');
      await pool.query(`
      select trunkline.send_message('long', 'order 100123');
      select count(*) from trunkline.send_message_batch('long', array_fill('other'::text, '{20000}'))`);

      const url = await consoleUrl(database);
      const page = await browser.open(url);
      const results = page.getByRole('region', { name: 'Matching messages' });
      await page.getByRole('button', { name: 'Find a queue or message' }).click();
      await page.getByRole('combobox').fill('Order #100123');
      await page.keyboard.press('Enter');
      await results.getByText(/^Searched 20,5\d\d messages, found 3\./).waitFor();
      expect(await results.getByRole('listitem').allTextContents()).toEqual([
        expect.stringContaining(`Queued${charge.name}`),
        expect.stringContaining(`Failed${ship.name}`),
        expect.stringContaining(`Done${charge.name}`),
      ]);
      await expectNoBarriers(page);
      await results.getByText('There may be more in').getByRole('link').click();
      await page.getByRole('link', { name: 'order 100123' }).waitFor();

      // A phone has no finder in its header.
      await page.setViewportSize({ width: 375, height: 800 });
      await page.goto(`${url}?search=tracked+100123`);
      await press(page, 'Search all messages for this text');
      await results.getByRole('link', { name: 'Royal Mail' }).click();
      await page.getByRole('article').getByText(`It failed in ${ship.name}.`).waitFor();
      await page.getByRole('article').getByText('jobs.integration.test.ts').waitFor();
      await page.goBack();
      await results.getByRole('link', { name: 'Royal Mail' }).waitFor();
      await page.goto(`${url}queues/failed-jobs/messages?source=${ship.name}`);
      const body = page.getByRole('link', { name: 'Royal Mail' });
      const overflow = await body.evaluate((link) => [
        link.getBoundingClientRect().right > 375,
        link.scrollHeight > link.clientHeight,
      ]);
      expect(overflow).toEqual([false, false]);
    },
  );
});
