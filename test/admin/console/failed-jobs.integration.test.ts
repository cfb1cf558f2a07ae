import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { finishWithResult, storeProgress } from '../../support/job-reports.ts';
import { isNightly, nightly } from '../../support/run-length.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';
import { createSource } from './shared-dead-letters.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();
const { trunkline, deploy, start, failNext } = jobHarness(database);
const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;

const stackTrace = 'at <b>chargeCard</b> (/app/pay.js:1:1)\nat run (/app/main.js:2:2)';

function declined(): Error {
  const error = new Error('Declined');
  error.stack = `Error: Declined\n${stackTrace.replace(/^/gm, '    ')}`;
  return error;
}

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

/** Returns the steps of the open message, without their times and errors. */
async function timelineOf(page: Page): Promise<string[]> {
  await page.locator('.timeline').waitFor();
  const titles = await page
    .locator('.timeline li')
    .evaluateAll((steps) => steps.map((step) => step.firstChild?.textContent ?? ''));
  return titles.map((title) => title.replace(/ \d.* ago$| in .*/, ''));
}

it('serves the stack trace of a queued, failed or archived message, but not in lists', async () => {
  const call = await openConsole(database);
  const [job, other] = [await deploy({ attempts: 2 }), await deploy()];
  const messageId = await job.send('a');
  const expectTraceIn = async (queue: string, query = ''): Promise<void> => {
    const { body: list } = await call(`queues/${queue}/messages?id=${messageId}${query}`);
    expect(JSON.stringify(list)).not.toContain('chargeCard');
    const path = `messages/${list.messages[0].id}/stack-trace`;
    expect((await call(`queues/${queue}/${path}`)).body).toEqual({ stackTrace });
    expect((await call(`queues/${other.name}/${path}`)).body).toEqual({ stackTrace: null });
  };
  await failNext(job, declined(), 0);
  await expectTraceIn(job.name);
  await failNext(job, declined());
  await expectTraceIn('failed-jobs');
  await job.discard(messageId);
  await expectTraceIn(job.name, '&state=archived');
  expect((await call(`queues/${job.name}/messages/first/stack-trace`)).status).toBe(400);
});

it('serves the progress of a running attempt and the result of a done job, but not in lists', async () => {
  const call = await openConsole(database);
  const [job, other] = [await deploy(), await deploy()];
  await job.send('a');
  const { id } = (await call(`queues/${job.name}/messages`)).body.messages[0];
  const reportIn = async ({ name } = job) =>
    (await call(`queues/${name}/messages/${id}/report`)).body;
  const nothing = { result: null, progress: null };

  const first = await start(job);
  await storeProgress(pool, job.name, first.receiptHandle, '"halfway"');
  expect(await reportIn()).toEqual({ result: null, progress: '"halfway"' });
  expect(await reportIn(other)).toEqual(nothing);
  await first('Declined', 600);
  expect(await reportIn()).toEqual(nothing);
  await pool.query('update trunkline.messages set visible_at = now() where id = $1', [id]);
  const second = await start(job);
  expect(await reportIn()).toEqual(nothing);

  await finishWithResult(pool, job.name, second.receiptHandle, '"exported"');
  expect(await reportIn()).toEqual({ result: '"exported"', progress: null });
  expect(await reportIn(other)).toEqual(nothing);
  const { body: list } = await call(`queues/${job.name}/messages?state=archived`);
  expect(list.messages).toHaveLength(1);
  expect(JSON.stringify(list)).not.toContain('exported');
  await pool.query(
    `update trunkline.archive_entries set archived_at = now() - interval '10 years' where id = $1`,
    [id],
  );
  expect(await reportIn()).toEqual(nothing);
});

describe.skipIf(!hasBrowser)('A failed job in a browser', () => {
  async function createOrdinaryQueue(): Promise<{ name: string }> {
    await createQueue(database.pool, 'failed-orders');
    await createSource(database.pool, 'orders', 'failed-orders');
    return { name: 'orders' };
  }

  // Only the dead letters of the ordinary queue keep their time of sending.
  it.for([
    { dead: 'failed-jobs', create: () => deploy(), sent: [] },
    ...nightly(
      { dead: 'failed-orders', create: createOrdinaryQueue, sent: ['Sent'] },
      { dead: 'failed-jobs.fifo', create: () => deploy({}, '.fifo'), sent: [] },
    ),
  ])(
    'is retried from $dead under its ID, with its timeline in order',
    async ({ dead, create, sent }) => {
      const { name: queueName } = await create();
      const { messageId } = await trunkline.sendMessage({
        queueName,
        messageBody: '"a"',
        messageGroupId: 'group',
        ...(dead.endsWith('.fifo') && { messageDeduplicationId: 'a' }),
      });
      const giveUp = async (): Promise<void> => {
        const { receiptHandle } = await start({ name: queueName });
        await trunkline.deadLetterMessage({ queueName, receiptHandle, reason: 'Declined' });
      };
      await giveUp();
      const url = await consoleUrl(database);
      const pageOf = (queue: string): string => `${url}queues/${queue}/messages?id=${messageId}`;
      const page = await browser.open(pageOf(dead));
      const round = ['Started', 'Attempt 1 failed', 'Failed for good'];
      expect(await timelineOf(page)).toEqual([...sent, ...round]);
      await press(page, 'Retry');
      await press(page, 'Retry 1 message');
      await page.getByText('1 message retried.').waitFor();

      const retry = ['An earlier attempt failed', 'Retried with fresh attempts'];
      await page.goto(pageOf(queueName));
      expect(await timelineOf(page)).toEqual([...retry, 'Queued since']);
      expect(await page.getByRole('button', { name: 'Retry', exact: true }).count()).toBe(0);
      await giveUp();
      await page.goto(pageOf(dead));
      expect(await timelineOf(page)).toEqual([...retry, ...round]);
    },
  );

  it.runIf(isNightly)('keeps its ID in a redrive only on request', async () => {
    const job = await deploy({ attempts: 1 });
    const id = await job.send('a');
    const page = await browser.open(
      `${await consoleUrl(database)}queues/failed-jobs/messages?source=${job.name}`,
    );
    for (const keepsIds of [true, false]) {
      await failNext(job);
      await page.reload();
      await press(page, 'Redrive all matches');
      if (keepsIds) {
        await page.getByLabel('Keep message IDs and errors').check();
      }
      await press(page, 'Redrive 1 message');
      await page.getByText('1 message redriven.').waitFor();
      expect((await job.status(id)).phase).toBe(keepsIds ? 'queued' : 'unknown');
    }
  });

  it('shows its stack trace on request, as text, also in the archive', async () => {
    const job = await deploy();
    const id = await job.send('a');
    await failNext(job, declined(), 0);
    const { receiptHandle } = await start(job);
    await trunkline.deleteMessage({ queueName: job, receiptHandle });
    const url = await consoleUrl(database);
    const page = await browser.open(`${url}queues/${job.name}/archive?id=${id}`);
    const [summary, frames] = [page.getByText('Stack trace'), page.getByText('chargeCard')];
    await summary.waitFor();
    expect(await frames.isVisible()).toBe(false);
    await summary.click();
    expect(await frames.textContent()).toBe(stackTrace);
    await expectNoBarriers(page);
  });

  // Last, because access keys close the console to anonymous callers.
  it('offers Retry and the stack trace only to those who may use them', async () => {
    const job = await deploy({ attempts: 1 });
    const id = await job.send('a');
    await failNext(job, declined());
    const url = await consoleUrl(database, { access });
    const page = await browser.open(url);
    const signIn = async (...actions: string[]): Promise<void> => {
      const Action = ['Get*', ...actions].map((action) => `sqs:${action}`);
      const data = await new TestKeys(database).issue(policyOf({ Action, Resource: '*' }));
      await page.request.post(`${url}api/session`, { data });
    };
    for (const actions of [['DeleteMessage'], ['SendMessage'], ['DeleteMessage', 'SendMessage']]) {
      await signIn('ReceiveMessage', ...actions);
      await page.goto(`${url}queues/failed-jobs/messages?id=${id}`);
      await page.getByText('Stack trace').waitFor();
      const retry = page.getByRole('button', { name: 'Retry', exact: true });
      expect([actions, await retry.isVisible()]).toEqual([actions, actions.length === 2]);
    }
    await signIn();
    for (const part of ['stack-trace', 'report']) {
      const refused = await page.request.get(`${url}api/queues/failed-jobs/messages/1/${part}`);
      expect([part, refused.status()]).toEqual([part, 403]);
    }
  });
});
