import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { packageDirectory } from '../../../src/config/package.ts';
import { rootKey } from '../../access/access-keys.ts';
import { startApplication } from '../../entries/console/application.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { call, receiveOne, send } from '../../support/sql-api-calls.ts';
import { consoleUrl, createQueue } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

describe.skipIf(!hasBrowser)('The console shows only what has happened', () => {
  it('does not report a delete with a stale handle as done', async () => {
    await createQueue(pool, 'stale', { VisibilityTimeout: 0 });
    await send(pool, 'stale', 'order 1');
    const page = await browser.open(`${await consoleUrl(database)}queues/stale/messages`);
    await press(page, 'Receive');
    const dialog = page.getByRole('dialog');
    const receive = () => dialog.getByRole('button', { name: 'Receive' }).click();
    await receive();
    await dialog.getByText('order 1').waitFor();
    await receiveOne(pool, 'stale');
    await press(page, 'Delete');
    await dialog.getByText('The message was not deleted.').waitFor();

    await Promise.all([page.waitForResponse(/ReceiveMessage/), receive()]);
    await dialog.getByRole('button', { name: 'Receive', disabled: false }).waitFor();
    await press(page, 'Delete');
    await page.getByText('The message is deleted.').waitFor();
    expect((await pool.query(`select from trunkline.receive_message('stale')`)).rowCount).toBe(0);
  });

  it("gives the server's decision about a policy, and only beside its question", async () => {
    await createQueue(pool, 'guarded');
    const page = await browser.open(`${await consoleUrl(database)}queues/guarded/settings`);
    const Statement = [
      { Effect: 'Deny', Principal: '*', Action: 'sqs:SendMessage', Resource: '*' },
    ];
    await page
      .getByLabel('Who may do what')
      .fill(JSON.stringify({ Version: '2012-10-17', Statement }));
    const answer = page.locator('.explanation').getByRole('status');
    await press(page, 'Ask');
    expect(await answer.textContent()).toMatch(
      /^With your unsaved edits: Allowed, because no request needs a signature/,
    );

    // One refresh began before the save and ends with it. The next ones end after the question.
    await page.evaluate(`new Promise((isHeld) => {
      const send = fetch;
      window.fetch = async (url, options) => {
        const response = await send(url, options);
        if (url.endsWith('queues/guarded')) {
          window.fetch = send;
          await new Promise((end) => isHeld(addEventListener('trunkline:changed', end)));
        }
        return response;
      };
    })`);
    const asked = Promise.withResolvers<void>();
    await page.route(/SetQueueAttributes/, async (save) => {
      await page.route(/queues\/guarded$/, (read) => asked.promise.then(() => read.continue()));
      await save.continue();
    });
    await press(page, 'Save policy');
    await answer.waitFor({ state: 'detached' });
    // The button is now disabled, and its form has the focus instead.
    await page.locator('form:focus').getByLabel('Who may do what').waitFor();
    await press(page, 'Ask');
    await answer.waitFor();
    const field = page.getByLabel('Who may do what');
    expect(await field.inputValue()).toContain('Deny');
    asked.resolve();
    await expect.poll(() => field.inputValue()).toContain('"Effect": "Deny"');
    expect(await answer.allTextContents()).toEqual([
      expect.stringMatching(/^Allowed, because no request needs a signature/),
    ]);
    await page.getByLabel('Action').selectOption('PurgeQueue');
    await answer.waitFor({ state: 'detached' });
  });

  it.runIf(isNightly)('says that a list is cut short, unless it is whole', async () => {
    await createQueue(pool, 'long');
    await pool.query(`select trunkline.pause_group('long', 'tenant-' || n) from generate_series(1, 1001) as n;
      select trunkline.send_message('long', 'order ' || n) from generate_series(1, 50) as n`);
    const url = `${await consoleUrl(database)}queues/long`;
    const page = await browser.open(`${url}/messages?state=visible`);
    await page.getByRole('link', { name: 'order 50' }).waitFor();
    expect(await page.getByText('Only the first').count()).toBe(0);
    await send(pool, 'long', 'order 51');
    for (const [path, note] of [
      ['messages?state=visible', 'Only the first 50 messages are shown.'],
      ['messages', 'Only the first 50 messages are shown.'],
      ['groups', 'Only the first 1,000 paused groups are shown.'],
    ] as const) {
      await page.goto(`${url}/${path}`);
      await page.getByText(note).waitFor();
    }
  });

  it.runIf(isNightly)('says that a short pause leaves an endless one as it is', async () => {
    await createQueue(pool, 'shared');
    await call(pool, 'pause_group', { queue_name: 'shared', message_group_id: 'acme' });
    const page = await browser.open(`${await consoleUrl(database)}tenants?queue=shared`);
    await page.getByLabel('Tenant', { exact: true }).fill('acme');
    await page.getByLabel('Duration').selectOption('5 minutes');
    await press(page, 'Pause in 1 queue');
    await page.getByText('shared: An earlier pause still has no end.').waitFor();
  });

  it('says whether an earlier pause of a group ends later', async () => {
    await createQueue(pool, 'timed');
    const url = `${await consoleUrl(database)}api/queues/timed/pause-group`;
    const answers = [];
    for (const seconds of [300, 3_600, 300]) {
      const body = JSON.stringify({ messageGroupId: 'acme', seconds });
      const headers = { 'content-type': 'application/json' };
      answers.push(await (await fetch(url, { method: 'POST', headers, body })).json());
    }
    expect(answers).toMatchObject([false, false, true].map((each) => ({ isPausedLonger: each })));
  });

  it.runIf(isNightly)(
    'finds failures in a former dead-letter queue, and closes a dialog on Back',
    async () => {
      const policyOf = (name: string) => ({
        RedrivePolicy: { deadLetterTargetArn: name, maxReceiveCount: 1 },
      });
      await createQueue(pool, 'former');
      await createQueue(pool, 'present');
      await createQueue(pool, 'changed', policyOf('former'));
      await send(pool, 'changed', 'order 1');
      await pool.query(`select trunkline.fail_message('changed', receipt_handle, 'Declined')
      from trunkline.receive_message('changed')`);
      await call(pool, 'set_queue_attributes', {
        queue_name: 'changed',
        attributes: JSON.stringify(policyOf('present')),
      });
      const page = await browser.open(
        `${await consoleUrl(database)}queues/changed/messages?text=order`,
      );
      await page.getByRole('link', { name: 'Search failed messages' }).click();
      await page.getByRole('link', { name: 'order 1' }).waitFor();

      await press(page, 'Send a message');
      await page.getByRole('dialog').waitFor();
      await page.goBack();
      await page.getByRole('heading', { name: 'changed', exact: true }).waitFor();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    },
  );
});

describe.skipIf(!hasBrowser)('The tables of the console', () => {
  it('keep Unsubscribe in view beside a filter policy', async () => {
    await createQueue(pool, 'order-confirmations');
    await call(pool, 'create_topic', { topic_name: 'orders' });
    await pool.query(`select trunkline.subscribe('orders', 'order-confirmations', $1)`, [
      {
        FilterPolicyScope: 'MessageBody',
        FilterPolicy: '{"type":["order.created","order.paid"],"region":["eu-west","eu-north"]}',
      },
    ]);
    const page = await browser.open(`${await consoleUrl(database)}topics?topic=orders`);
    await page.getByRole('button', { name: 'Unsubscribe' }).waitFor();
    const area = page.getByRole('region', { name: 'Subscriptions' }).locator('.scroll');
    expect(await area.evaluate((one) => one.scrollWidth - one.clientWidth)).toBe(0);
  });

  it('break no word beside a long name, even with large text', async () => {
    await createQueue(pool, 'notifications');
    const name = 'reminder_of_unpaid_invoices_'.repeat(5);
    await pool.query(
      `select trunkline.create_schedule(
        $1, queue_name => 'notifications', message_body => 'a', cron => '@monthly', time_zone => 'Europe/Amsterdam'
      )`,
      [name],
    );
    onTestFinished(async () => {
      await pool.query('select trunkline.delete_schedule($1)', [name]);
    });
    const page = await browser.open(`${await consoleUrl(database)}schedules`);
    await page.evaluate(`document.documentElement.style.fontSize = '150%'`);
    for (const word of ['Repeats', 'notifications', '@monthly', 'Europe/Amsterdam']) {
      const lines = await page.getByText(word, { exact: true }).evaluate((element) => {
        const range = element.ownerDocument.createRange();
        range.selectNodeContents(element);
        return range.getClientRects().length;
      });
      expect(lines, word).toBe(1);
    }
  });
});

describe.skipIf(!hasBrowser)('Roles and sessions of the console', () => {
  it('keeps the sessions of two consoles on one host', async () => {
    const access = { rootKey, encryptionKeys: undefined, isOpenWithoutKeys: false };
    const urls = [await consoleUrl(database, { access }), await consoleUrl(database, { access })];
    const page = await browser.open('about:blank');
    for (const url of urls) {
      await page.request.post(`${url}api/session`, { data: rootKey });
    }
    for (const url of urls) {
      await page.goto(url);
      await page.getByRole('button', { name: 'Sign out' }).waitFor();
    }
  });

  it('shows no unsaved edits to the next user', async () => {
    await createQueue(pool, 'shared');
    let name = 'Ann';
    const { url } = await startApplication(database.url, () => ({ name, mayChange: true }));
    const page = await browser.open(`${url}/queues/shared/settings`);
    const field = page.getByLabel('Who may do what');
    await field.fill('a draft');
    name = 'Bob';
    await page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`);
    await page.getByText('Bob').waitFor({ state: 'attached' });
    expect(await field.inputValue()).toBe('');
  });

  it("edits the application's schedule with the manual's grants, and keeps its owner", async () => {
    const [application, role] = ['app', 'console'].map(
      (name) => `${name}_${randomBytes(4).toString('hex')}`,
    );
    await pool.query(`create role ${application}; create role ${role} login password 'console'`);
    onTestFinished(async () => {
      await pool.query(`drop owned by ${role}, ${application}; drop role ${role}, ${application}`);
    });
    const manual = await readFile(join(packageDirectory, 'docs/reference/console.md'), 'utf8');
    const grants = manual.match(/^(grant|select) .*jobs_console.*;$/gm) ?? [];
    await pool.query(`${grants.join('').replaceAll('jobs_console', `${role}`)}
      select trunkline.create_queue('reports'), trunkline.grant_queues('${application}');
      select trunkline.create_schedule(
        'daily', queue_name => 'reports', cron => '0 0 * * *', message_body => 'old', owner => '${application}'
      )`);
    const login = Object.assign(new URL(database.url), { username: role, password: 'console' });
    const page = await browser.open(`${(await startApplication(login.href)).url}/schedules`);
    await press(page, 'Edit: daily');
    await page.getByRole('dialog').getByLabel('Body').fill('new');
    await page.getByRole('dialog').getByRole('button', { name: /^Save/ }).click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    const { rows } = await pool.query('select body, created_by from trunkline.schedules');
    expect(rows).toEqual([{ body: 'new', created_by: application }]);
  });
});
