import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { encryptionKey, rootKey } from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { startApplication } from '../../entries/console/application.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const field = (page: Page, label: string) => page.getByLabel(label, { exact: true });

/** Submits the open dialog, and returns what it then says. */
async function refusalOf(page: Page): Promise<string | null> {
  const dialog = page.getByRole('dialog');
  await dialog.locator('[type=submit]').click();
  await dialog.locator('[type=submit]:enabled').waitFor();
  return await dialog.getByRole('alert').textContent();
}

describe.runIf(hasBrowser)('The console reports only what has happened', () => {
  it('to a queue and its messages, when it is mounted', async () => {
    const { url } = await startApplication(database.url);
    const page = await browser.open(url);
    await click(page, 'Create queue');
    await field(page, 'Name').fill('steps');
    await field(page, 'Type').selectOption('fifo');
    await createQueue(pool, 'steps.fifo', { FifoQueue: true, ContentBasedDeduplication: true });
    expect(await refusalOf(page)).toContain('A queue named steps.fifo already exists.');

    await click(page, 'Cancel');
    await click(page, 'Find a queue or message f');
    await page.route('**/api/queues?search=steps.fifo*', async (route) => {
      await page.keyboard.press('Enter');
      await route.continue();
    });
    await page.getByRole('dialog').getByRole('combobox').fill('steps.fifo');
    await click(page, 'Send a message');
    await field(page, 'Body').fill('same');
    await field(page, 'Message group').fill('b');
    const { rows } = await pool.query(
      `select message_id as id from trunkline.send_message('steps.fifo', 'same', message_group_id => 'a')`,
    );
    expect(await refusalOf(page)).toContain(`dropped as a duplicate of ${rows[0].id}`);

    await field(page, 'Deduplication id').fill('another');
    await click(page, 'Add an attribute');
    await field(page, 'Name').fill('photo');
    await field(page, 'Type').selectOption('Binary');
    await field(page, 'Value').fill('not base64!');
    expect(await refusalOf(page)).toContain('not valid base64');
    await click(page, 'Remove');
    await click(page, 'Send');
    await page.getByText('Sent as').waitFor();
  });

  it('to a topic, its subscriptions and its messages', async () => {
    await createQueue(pool, 'audit.fifo', { FifoQueue: true });
    const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;
    const url = await consoleUrl(database, { access });
    const page = await browser.open(url);
    await page.request.post(`${url}api/session`, { data: rootKey });
    await page.goto(`${url}topics`);
    await click(page, 'Create a topic');
    await field(page, 'Name').fill('my events');
    expect(await refusalOf(page)).toContain('Use up to 256 letters');
    await field(page, 'Name').fill('events ');
    await field(page, 'Type').selectOption('fifo');
    await pool.query(`select trunkline.create_topic('events.fifo', $1)`, [
      { FifoTopic: 'true', ContentBasedDeduplication: 'true' },
    ]);
    expect(await refusalOf(page)).toContain('A topic named events.fifo already exists.');
    await click(page, 'Cancel');

    await click(page, 'Subscribe a queue');
    await page.getByRole('checkbox').uncheck();
    await field(page, 'Queue').fill('adit.fifo');
    expect(await refusalOf(page)).toContain('The queue adit.fifo does not exist.');
    await field(page, 'Queue').fill('audit.fifo');
    await page.getByRole('checkbox').check();
    await field(page, 'Filter policy').fill('{"type": ["paid"]}');
    await click(page, 'Subscribe');
    await page.getByText('Subscribed audit.fifo.').waitFor();
    await click(page, 'Subscribe a queue');
    await field(page, 'Queue').fill('audit.fifo');
    expect(await refusalOf(page)).toMatch(/already subscribed, and its filter .* not changed/);
    await field(page, 'Filter policy').fill('{"type": ["sent"]}');
    expect(await refusalOf(page)).toContain('The subscription has not changed.');
    await click(page, 'Cancel');

    const publish = async (group: string) => {
      await click(page, 'Publish a message');
      await field(page, 'Body').fill('same');
      await field(page, 'Message group').fill(group);
    };
    await publish('a');
    await click(page, 'Publish');
    await page.getByText('Published as').waitFor();
    await publish('b');
    expect(await refusalOf(page)).toContain('dropped as a duplicate');
    await click(page, 'Cancel');

    const policy = async () =>
      (await pool.query(`select policy from trunkline.queues where name = 'audit.fifo'`)).rows[0]
        .policy;
    expect(await policy()).toContain('events.fifo');
    await click(page, 'Unsubscribe audit.fifo');
    await click(page, 'Unsubscribe');
    await page.getByText('Unsubscribed audit.fifo.', { exact: true }).waitFor();
    expect(await policy()).toBeNull();
  });

  it('to a schedule', async () => {
    const job = await jobHarness(database).deploy({ cron: '@daily' });
    await pool.query(`select trunkline.create_queue('gone'), trunkline.create_topic('ticks');
      select trunkline.subscribe('ticks', 'gone');
      select trunkline.create_schedule('tick', topic_name => 'ticks', message_body => 'x', cron => '@daily')`);
    const page = await browser.open(`${await consoleUrl(database)}schedules`);
    await click(page, `Edit: job:${job.name}`);
    await page.getByRole('dialog').getByText('the next deploy will undo').waitFor();
    await page.getByLabel('Message group').fill('edited');
    await click(page, 'Save');
    await page.getByText('the next deploy will undo this change').waitFor();

    await click(page, `Delete: job:${job.name}`);
    await page.getByRole('dialog').getByText('the next deploy will create it again').waitFor();
    await click(page, 'Cancel');

    await click(page, 'Send now: tick');
    await pool.query(`select trunkline.delete_queue('gone')`);
    expect(await refusalOf(page)).toMatch(/gone.*the queue does not exist.*Nothing was published/);
  });

  it("to a job's attempts, which a deploy restores", async () => {
    const job = await jobHarness(database).deploy();
    const page = await browser.open(`${await consoleUrl(database)}queues/${job.name}/settings`);
    const warning = page.getByText('the next deploy will undo this change');
    await page.getByLabel('Visibility timeout').fill('90');
    expect(await warning.count()).toBe(0);
    await page.getByLabel('Receives before').fill('2');
    await warning.waitFor();
  });

  it('to a worker whose jobs are briefer than its samples', async () => {
    const { deploy, start } = jobHarness(database);
    const job = await deploy();
    const [sampled, fail] = [await job.send('sampled'), await start(job)];
    const jobs = [
      {
        queue_name: job.name,
        concurrency: 1,
        running: 1,
        message_ids: [sampled],
        durations_ms: [0],
      },
    ];
    await pool.query('select trunkline._record_worker(gen_random_uuid(), $1)', [
      { host: 'busy', pid: 1, uptimeMs: 0, isStopping: false, jobs },
    ]);
    await fail();
    await job.send('next');
    await start(job);
    const page = await browser.open(`${await consoleUrl(database)}workers`);
    await page.getByText('None of the sampled jobs is still running.').waitFor();
  });
});

it('knows the schedules of a queues file, until they are deleted', async () => {
  const schedule = { queueName: 'reports', cron: '@daily', messageBody: 'x' };
  await applyQueues(database.url, { queues: { reports: {} }, schedules: { nightly: schedule } });
  const call = await openConsole(database);
  const fields = async () => (await call('schedules/fields?name=nightly')).body;
  await call('schedules/update', { body: { name: 'nightly', cron: '@hourly' } });
  expect(await fields()).toMatchObject({ cron: '@hourly', isDeclared: true });
  await call('schedules/delete', { body: { name: 'nightly' } });
  await call('schedules/create', { body: { name: 'nightly', ...schedule } });
  expect(await fields()).toMatchObject({ cron: '@daily' });
  expect(await fields()).not.toHaveProperty('isDeclared');
});

it('refuses invalid base64 in a publish and in a schedule', async () => {
  await pool.query(`select trunkline.create_topic('photos'), trunkline.create_queue('photos')`);
  const call = await openConsole(database);
  const attributes = { photo: { DataType: 'Binary', BinaryValue: 'not base64!' } };
  const TopicArn = 'arn:aws:sns:us-east-1:000000000000:photos';
  const schedule = { name: 'photo', queueName: 'photos', cron: '@daily', messageBody: 'x' };
  for (const [path, body] of Object.entries({
    'actions/Publish': { TopicArn, Message: 'x', MessageAttributes: attributes },
    'schedules/create': { ...schedule, messageAttributes: attributes },
  })) {
    expect(await call(path, { body })).toMatchObject({
      status: 400,
      body: { message: expect.stringContaining('not valid base64') },
    });
  }
});
