import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { admin, reader, startApplication } from '../../entries/console/application.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { isNightly } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';
import { createSource, fail } from './shared-dead-letters.ts';

const database = useDatabase();
const { pool } = database;
const proxy = useDatabaseProxy(database);
const browser = useBrowser();
const { deploy } = jobHarness(database);

/** A page repeats a call after up to 15 seconds, and later if the answers are slow. */
const textOf = (page: Page) =>
  expect.poll(() => page.getByRole('main').textContent(), { timeout: 45_000 });
const button = (page: Page, name: string | RegExp) =>
  page.getByRole('button', { name, exact: true });

describe.runIf(hasBrowser)('An open page', () => {
  it.runIf(isNightly)(
    'follows failures, also after their queue has got another dead-letter queue',
    async () => {
      await createQueue(pool, 'old-dead');
      await createQueue(pool, 'new-dead');
      await createSource(pool, 'orders', 'old-dead');
      const url = await consoleUrl(database);
      const page = await browser.open(`${url}queues/orders/dead-letters`);
      await textOf(page).toContain('No failures of orders are waiting');
      await fail(pool, 'orders', 7, 'Card declined');
      await textOf(page).toContain('Card declinedorders7');

      await pool.query(`select trunkline.set_queue_attributes('orders', $1)`, [
        {
          RedrivePolicy: {
            deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:new-dead',
            maxReceiveCount: 5,
          },
        },
      ]);
      await textOf(page).toMatch(/Failed7.*in new-dead.*in old-dead.*Card declinedorders7/);
      const colleague = await browser.open(`${url}queues/old-dead/dead-letters`);
      await textOf(colleague).toMatch(/Failed7.*Redrive 7 messages/);
      await button(colleague, 'Retry all').click();
      await colleague
        .getByRole('dialog')
        .getByRole('button', { name: /^Retry 7/ })
        .click();
      await textOf(page).toMatch(/Queued7.*Failed0/);
      await textOf(page).not.toContain('Card declined');
    },
  );

  it('hides old checks and dates old rows during an outage, and recovers with it', async () => {
    const url = await consoleUrl({ ...database, url: proxy.url });
    const [health, workers] = [
      await browser.open(`${url}health`),
      await browser.open(`${url}workers`),
    ];
    await textOf(health).toContain('Passed');
    await textOf(workers).toContain('No worker has reported');
    proxy.refuse(true);
    onTestFinished(() => proxy.refuse(false));
    await health.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`);
    await health.getByRole('alert').waitFor();
    await textOf(health).not.toContain('Passed');
    await textOf(workers).toMatch(/last updated \d+ s ago.*No worker has reported/);
    await expectNoBarriers(workers);
    proxy.refuse(false);
    await textOf(health).toContain('Passed');
    await textOf(workers).not.toContain('last updated');
  });

  it('gives its age while a call hangs, and resumes its pace afterward', async () => {
    const page = await browser.open(`${await consoleUrl(database)}workers`);
    await page.clock.install();
    await page.reload();
    await textOf(page).toContain('No worker has reported');
    // The page's clock keeps running, so the next call may also start by itself.
    const hanging = page.waitForRequest('**/api/workers');
    const blocker = await openSession(database);
    await blocker.query('begin; lock table trunkline.worker_reports');
    await page.clock.fastForward(5000);
    const request = await hanging;
    await page.clock.fastForward(15_000);
    await textOf(page).toMatch(/last updated [2-5]\d s ago/);
    await blocker.query('rollback');
    await request.response();
    await textOf(page).not.toContain('last updated');
    const next = page.waitForRequest('**/api/workers', { timeout: 20_000 });
    // The pause is nine times the call before, whereas that for the hanging one would exceed two minutes.
    await page.clock.fastForward(60_000);
    await next;
  });

  it('pauses a tenant in a job that was deployed after it opened', async () => {
    await deploy();
    const page = await browser.open(`${await consoleUrl(database)}tenants`);
    await page.getByLabel('Tenant', { exact: true }).fill('acme');
    const late = await deploy();
    await button(page, /^Pause in/).click();
    await page.getByText('Paused acme in').waitFor();
    const { rows } = await pool.query('select queue_name from trunkline.paused_groups');
    expect(rows).toContainEqual({ queue_name: late.name });
  });
});

describe.runIf(hasBrowser)('A session', () => {
  const keys = new TestKeys(database);
  const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;

  async function signIn(page: Page, key: typeof rootKey): Promise<void> {
    await page.getByLabel('Access key id').fill(key.accessKeyId);
    await page.getByLabel('Secret access key').fill(key.secretAccessKey);
    await button(page, 'Sign in').click();
    await button(page, 'Sign out').waitFor();
  }

  it('says that signing out has failed, and leaves nothing in another tab', async () => {
    await createQueue(pool, 'payroll');
    await pool.query(`select trunkline.pause_group('payroll', 'globex')`);
    const url = await consoleUrl(database, { access });
    const page = await browser.open(url);
    await signIn(page, rootKey);
    const other = await browser.open(`${url}tenants?queue=payroll`, { beside: page });
    await textOf(other).toMatch(/payroll.*globex/);

    await page.context().setOffline(true);
    await button(page, 'Sign out').click();
    await page.getByRole('dialog').getByText('You are still signed in').waitFor();
    await page.context().setOffline(false);
    await button(page, 'Close').click();
    await button(page, 'Sign out').click();
    await signIn(page, await keys.issue(policyOf({ Action: 'sqs:SendMessage' })));
    await textOf(other).toContain('No paused tenants that your access key may view');
    await textOf(other).toContain('No backlogs that your access key may view');
    await textOf(other).not.toMatch(/payroll|globex/);
  });

  it('asks for a key when it has expired, and then shows no answer from before', async () => {
    await createQueue(pool, 'salaries');
    const page = await browser.open(await consoleUrl(database, { access }));
    await signIn(page, rootKey);
    await textOf(page).toContain('salaries');
    await page.context().clearCookies();
    await page.getByRole('heading', { name: 'Sign in to Trunkline' }).waitFor();
    await page.route('**/api/queues?*', () => {});
    await signIn(page, await keys.issue(policyOf({ Action: 'sqs:SendMessage' })));
    await textOf(page).toContain('Loading…');
    await textOf(page).not.toContain('salaries');
  });

  it("leaves nothing to the application's next user of a mounted console", async () => {
    await createQueue(pool, 'mounted');
    let user = admin;
    const { url } = await startApplication(database.url, () => user);
    const page = await browser.open(`${url}/queues/mounted`);
    await button(page, 'Send a message').click();
    await page.getByLabel('Body').fill('A private draft');
    user = reader;
    await page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`);
    await page.getByText(reader.name).waitFor();
    await textOf(page).toContain('Queued');
    expect(await page.getByRole('dialog').count()).toBe(0);
  });
});
