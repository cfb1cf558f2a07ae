import { randomUUID } from 'node:crypto';
import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Messages } from '../../../src/admin/console/shapes.ts';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();
const { trunkline, deploy, start, failNext } = jobHarness(database);

/** Leaves a done, a failed and a waiting job with one key, and a waiting one whose key is longer. */
async function deployWithKey() {
  const job = await deploy({ attempts: 1 });
  const key = `Acme Ltd/${randomUUID()}`;
  await job.send('done', { key });
  const { receiptHandle } = await start(job);
  await trunkline.deleteMessage({ queueName: job, receiptHandle });
  const failedId = await job.send('failed', { key });
  await failNext(job);
  await job.send('waiting', { key, delaySeconds: 600 });
  await job.send('other', { key: `${key}0` });
  return { job, name: job.name, key, query: encodeURIComponent(key), failedId };
}

/** Reports a running job as a worker with a concurrency of 10 would, without waiting for its next sample. */
async function reportRunning(job: Awaited<ReturnType<typeof deploy>>, key: string): Promise<void> {
  const id = await job.send('running', { key });
  await start(job);
  const running = { concurrency: 10, running: 1, message_ids: [id], durations_ms: [1] };
  const jobs = [{ queue_name: job.name, ...running }];
  const report = { host: 'host', pid: 1, uptimeMs: 1, isStopping: false, jobs };
  await pool.query('select trunkline._record_worker($1, $2)', [randomUUID(), report]);
}

const valuesOf = ({ body }: { body: Messages }): string[] =>
  body.messages.map((message) => JSON.parse(message.body));

it('lists the jobs with a key that also meet the other conditions', async () => {
  const { name, query } = await deployWithKey();
  const call = await openConsole(database, { console: 'read-only' });
  const list = async (queue: string, more = ''): Promise<string[]> =>
    valuesOf(await call(`queues/${queue}/messages?key=${query}${more}`));
  expect(await list(name)).toEqual(['waiting']);
  expect(await list(name, '&state=archived')).toEqual(['done']);
  expect(await list('failed-jobs', `&source=${name}`)).toEqual(['failed']);
  expect(await list(name, '&state=delayed&text=wait')).toEqual(['waiting']);
  expect(await list(name, '&state=visible')).toEqual([]);
  expect(await list(name, '&text=other')).toEqual([]);

  const path = `queues/${name}/messages?key=`;
  const bad = ['%00', '', 'k'.repeat(257)].flatMap((key) => [path + key, `keys?key=${key}`]);
  for (const address of [...bad, `${path}k&cursor=x`, `${path}k&since=x`]) {
    expect((await call(address)).body, address).toMatchObject({ code: 'InvalidParameterValue' });
  }
});

it('continues a search for a key where its previous step has ended', async () => {
  const job = await deploy();
  for (const value of ['a', 'b', 'c']) {
    await job.send(value, { key: 'same' });
    await start(job);
    await job.send('unrelated', { delaySeconds: 600 });
  }
  const call = await openConsole(database);
  for (const [newest, expected] of [
    [false, ['a', 'b', 'c']],
    [true, ['c', 'b', 'a']],
  ] as const) {
    const path = `queues/${job.name}/messages?key=same&newest=${newest}&limit=2&cursor=`;
    const first = await call(`${path}start`);
    const second = await call(path + encodeURIComponent(first.body.cursor));
    expect([valuesOf(first), valuesOf(second)]).toEqual([expected.slice(0, 2), expected.slice(2)]);
    expect([first.body.examined + second.body.examined, second.body.cursor]).toEqual([6, null]);
  }
});

it('names the newer job of a superseded one, and of no other', async () => {
  const job = await deploy({ attempts: 1 });
  const call = await openConsole(database);
  const newerOf = async (id: string) => (await call(`messages/${id}/details`)).body.stored.newerJob;
  const failed = await job.send('failed', { key: 'k' });
  await failNext(job);
  expect(await newerOf(failed)).toBeNull();

  const running = await job.send('running', { key: 'k' });
  const { receiptHandle } = await start(job);
  const newest = await job.send('newest', { key: 'k' });
  const newer = { queueName: job.name, messageId: newest };
  expect(await Promise.all([failed, running, newest].map(newerOf))).toEqual([newer, newer, null]);
  await pool.query(`select trunkline.fail_message($1, $2, 'Late')`, [job.name, receiptHandle]);
  expect(await newerOf(running)).toEqual(newer);

  // A retry gives the oldest job the highest row ID, which does not make it newer.
  await failNext(job);
  expect(await job.retry(failed)).toBe(true);
  expect(await newerOf(newest)).toBeNull();
});

it('matches no key in a bulk action or a download', async () => {
  const { job, name, key, query } = await deployWithKey();
  const call = await openConsole(database);
  const before = await job.counts();
  for (const [queue, action, more] of [
    [name, 'discard', {}],
    [name, 'expedite', {}],
    [name, 'replay', { state: 'archived' }],
    ['failed-jobs', 'discard', {}],
    ['failed-jobs', 'redrive', {}],
  ] as const) {
    const run = (filter: object) =>
      call(`queues/${queue}/messages/${action}`, {
        body: { filter: { ...filter, ...more }, isDryRun: false },
      });
    expect((await run({ text: key })).body).toMatchObject({ counts: { matched: 0 } });
    expect((await run({ key })).body).toMatchObject({ code: 'InvalidParameterValue' });
  }
  expect(await job.counts()).toEqual(before);
  expect(valuesOf(await call(`queues/${name}/messages?text=${query}`))).toEqual([]);
  expect((await call(`queues/${name}/messages.ndjson?text=${query}`)).body).toBe('');
});

describe.skipIf(!hasBrowser)('The console in a browser', () => {
  async function find(text: string): Promise<{ page: Page; found: string[] }> {
    const page = await browser.open(await consoleUrl(database, { console: 'read-only' }));
    await page.getByRole('button', { name: 'Find a queue or message' }).click();
    await page.getByRole('combobox').fill(text);
    await page.getByRole('button', { name: 'Search all messages' }).click();
    const matches = page.getByRole('region', { name: 'Matching messages' });
    await matches.getByText(/^Searched/).waitFor();
    return { page, found: (await matches.getByRole('listitem').allTextContents()).sort() };
  }

  it('finds waiting, failed and done jobs by their key in all queues', async () => {
    const { key } = await deployWithKey();
    const { page, found } = await find(key);
    expect(found).toEqual(
      ['Done', 'Failed', 'Scheduled'].map((phase) => expect.stringMatching(`^${phase}.*${key}`)),
    );
    await page.getByRole('link', { name: '"done"' }).click();
    const details = await page.getByRole('article').textContent();
    expect(details).toContain(key);
    expect(details).not.toMatch(/Sender|\d B/);
  });

  it.runIf(isNightly)('finds a job whose key looks like a message ID', async () => {
    const key = randomUUID();
    await (await deploy()).send('order', { key });
    expect((await find(key)).found).toEqual([expect.stringContaining('"order"')]);
  });

  it.runIf(isNightly)('finds a waiting job behind more messages than a search reads', async () => {
    const job = await deploy();
    await job.send('early', { key: 'reminder:7' });
    await pool.query(
      `select from trunkline.send_message_batch($1, array_fill('1'::text, '{20001}'))`,
      [job.name],
    );
    onTestFinished(() => trunkline.deleteQueue({ queueName: job.name }));
    expect((await find('reminder:7')).found).toEqual([expect.stringContaining('"early"')]);
  });

  it('searches a list by key, and offers no action on all matches then', async () => {
    const { name, key, query } = await deployWithKey();
    const page = await browser.open(
      `${await consoleUrl(database)}queues/${name}/messages?text=${query}`,
    );
    const bulkActions = page.getByText(/all matches|Download/);
    await page.getByRole('link', { name: 'Search for this key' }).waitFor();
    expect(await bulkActions.count()).toBeGreaterThan(0);
    await page.getByRole('link', { name: 'Search for this key' }).click();
    await page.getByRole('cell', { name: key, exact: true }).waitFor();
    expect(await page.locator('tbody tr').count()).toBe(1);
    expect(await bulkActions.count()).toBe(0);
    await expectNoBarriers(page);

    await page.goto(page.url().replace('/messages?', '/archive?'));
    await page.getByRole('link', { name: '"done"' }).waitFor();
    expect(await bulkActions.count()).toBe(0);
  });

  it('says that a failed job is superseded, and links to the newer one', async () => {
    const { failedId } = await deployWithKey();
    const page = await browser.open(
      `${await consoleUrl(database)}queues/failed-jobs/messages/${failedId}`,
    );
    await page.getByText('Retry skips this one').waitFor();
    await page.getByRole('link', { name: 'Show the newer job' }).click();
    await page.getByRole('article').getByText('"waiting"').waitFor();
    expect(await page.getByText('newer job').count()).toBe(0);
  });

  it.runIf(isNightly)('shows the key of a running job, and the lower of its limits', async () => {
    const low = await deploy({ limits: { maxInFlight: 2 } });
    const high = await deploy({ limits: { maxInFlight: 50 } });
    await reportRunning(low, 'export:1');
    await reportRunning(high, 'export:2');
    const page = await browser.open(`${await consoleUrl(database)}workers`);
    await page.getByRole('rowheader', { name: `${low.name} key export:1` }).waitFor();
    for (const name of [`${low.name} 1 of 2 for all workers`, `${high.name} 1 of 10`]) {
      await page.getByRole('cell', { name, exact: true }).waitFor();
    }
  });
});

// Last, because the console asks everybody to sign in once an access key exists.
it('reveals keys only to those who may receive', async () => {
  const { name, query, failedId } = await deployWithKey();
  await reportRunning(await deploy(), 'secret');
  const call = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  const ask = async (...actions: string[]) => {
    const key = await new TestKeys(database).issue(policyOf({ Action: actions }));
    const headers = { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` };
    return [
      (await call(`keys?key=${query}`, { headers })).body.messages,
      (await call(`queues/${name}/messages?key=${query}`, { headers })).status,
      (await call('workers', { headers })).body.runningJobs.at(-1).messageKey,
    ];
  };
  expect(await ask('sqs:GetQueueAttributes', 'sqs:ReceiveMessage')).toMatchObject([
    [{ queueName: name }],
    200,
    'secret',
  ]);
  expect(await ask('sqs:GetQueueAttributes')).toEqual([[], 403, null]);

  const key = await new TestKeys(database).issue(
    policyOf({ Action: '*', Resource: 'arn:aws:sqs:*:*:failed-jobs' }),
  );
  const headers = { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` };
  const details = await call(`messages/${failedId}/details`, { headers });
  expect(details.body.stored.newerJob).toBeNull();
});
