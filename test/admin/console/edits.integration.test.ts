import type { Locator, Page } from 'playwright-core';
import { beforeAll, describe, expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { createEntangledQueue } from '../losses.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

beforeAll(async () => {
  await createQueue(pool, 'dead-a');
  await createQueue(pool, 'dead-b');
});

const deadLettersTo = (deadLetterTargetArn: string, maxReceiveCount = 3) => ({
  RedrivePolicy: { deadLetterTargetArn, maxReceiveCount },
});

async function openSettings(name: string): Promise<Page> {
  const page = await browser.open(`${await consoleUrl(database)}queues/${name}/settings`);
  await page.getByLabel('Retention, seconds').waitFor();
  return page;
}

function press(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name, exact: true }).click();
}

async function setElsewhere(name: string, attributes: object): Promise<void> {
  await pool.query('select trunkline.set_queue_attributes($1, $2::jsonb)', [name, attributes]);
}

async function readQueue(name: string): Promise<unknown> {
  return (await pool.query('select * from trunkline.queues where name = $1', [name])).rows[0];
}

function expectValue(field: Locator, value: string): Promise<void> {
  return expect.poll(() => field.inputValue(), { timeout: 30_000 }).toBe(value);
}

function expectConflict(page: Page, stored: string, yours: string): Promise<void> {
  const values = () => page.getByRole('dialog').getByRole('definition').allTextContents();
  return expect.poll(values, { timeout: 30_000 }).toEqual([stored, yours]);
}

describe.skipIf(!hasBrowser)('A form, while another user makes changes', () => {
  it('keeps a new dead-letter queue when only the receives were edited', async () => {
    await createQueue(pool, 'orders', deadLettersTo('dead-a'));
    const page = await openSettings('orders');
    await page.getByLabel('Receives before').fill('7');
    await page.getByLabel('Visibility timeout').fill('5m');
    await page.getByLabel('Delay of new messages').fill(' 60');
    await setElsewhere('orders', deadLettersTo('dead-b'));
    await press(page, 'Save attributes');
    await page.getByText('The attributes are saved.').waitFor();
    expect(await readQueue('orders')).toMatchObject({
      dead_letter_target_arn: expect.stringMatching(/:dead-b$/),
      max_receive_count: 7,
      visibility_timeout_seconds: 300,
      delay_seconds: 60,
    });

    for (const [name, error] of Object.entries({
      'orders ': 'A queue cannot be its own dead-letter queue.',
      daed: 'The dead-letter queue daed does not exist.',
    })) {
      await page.getByLabel('Dead-letter queue').fill(name);
      await press(page, 'Save attributes');
      await page.getByText(error, { exact: true }).waitFor();
    }
  });

  it('shows both values and the losses, and again after a further change', async () => {
    await createEntangledQueue(pool, 'reports');
    await setElsewhere('reports', { MessageRetentionPeriod: 345_600 });
    const page = await openSettings('reports');
    await page.getByLabel('Retention, seconds').fill('604800');
    await setElsewhere('reports', { MessageRetentionPeriod: 1_209_600 });
    await press(page, 'Save attributes');
    await expectConflict(page, '1209600 (14 d)', '604800 (7 d)');
    await page.getByText('1 message older than 7d will be deleted.').waitFor();
    await expectNoBarriers(page);
    await setElsewhere('reports', { MessageRetentionPeriod: 2_000_000 });
    await press(page, 'Save anyway');
    await expectConflict(page, '2000000 (23 d 3 h)', '604800 (7 d)');
    await press(page, 'Cancel');
    await press(page, 'Undo edits');
    await expectValue(page.getByLabel('Retention, seconds'), '2000000');
  });

  it('asks before it replaces a limit, a tag or a policy', async () => {
    await createQueue(pool, 'mail');
    const page = await openSettings('mail');
    const policy = { Statement: { Effect: 'Allow', Principal: '*', Action: 'sqs:SendMessage' } };
    await page.getByLabel('Messages in flight').fill('5');
    await page.getByLabel('Key', { exact: true }).fill('team ');
    await page.getByLabel('Value', { exact: true }).fill('shop');
    await page.getByLabel('Who may do what').fill('{}');
    await setElsewhere('mail', { Policy: JSON.stringify(policy) });
    await pool.query(`
      select trunkline.set_queue_limits('mail', max_in_flight => 9, max_per_second => 2);
      select trunkline.tag_queue('mail', '{"team": "billing"}');
    `);
    await press(page, 'Save limits');
    await expectConflict(page, '9', '5');
    await press(page, 'Save anyway');
    await page.getByText('Saved the limits.').waitFor();
    await press(page, 'Add tag');
    await expectConflict(page, 'billing', 'shop');
    await press(page, 'Cancel');
    await press(page, 'Save policy');
    await expectConflict(page, JSON.stringify(policy, null, 2), '{}');
    expect(await readQueue('mail')).toMatchObject({
      max_in_flight: 5,
      max_per_second: 2,
      tags: { team: 'billing' },
    });
  });

  it('keeps edits while the user looks at other pages, for their own queue only', async () => {
    await createQueue(pool, 'drafted');
    const page = await openSettings('drafted');
    const follow = (name: string) => page.getByRole('link', { name, exact: true }).first().click();
    const typed = {
      'Delay of new messages, seconds': '5m',
      'Messages in flight, at most': '5',
      Key: 'team',
      Value: 'shop',
      'Who may do what with this queue': '{"Statement":',
    };
    const field = (label: string) => page.getByLabel(label, { exact: true });
    const readFields = () => Promise.all(Object.keys(typed).map((one) => field(one).inputValue()));
    for (const [label, value] of Object.entries(typed)) {
      await field(label).fill(value);
    }
    await follow('Events');
    await field('Key').waitFor({ state: 'detached' });
    await setElsewhere('drafted', { DelaySeconds: 7 });
    await follow('Settings');
    expect(await readFields()).toEqual(Object.values(typed));
    expect(await page.getByText('Not saved yet').count()).toBe(3);
    await press(page, 'Save attributes');
    await expectConflict(page, '7', '300 (5 min)');
    await press(page, 'Save anyway');
    await press(page, 'Add tag');
    await expectValue(field('Key'), '');
    await expectValue(field('Delay of new messages, seconds'), '300');

    for (const [name, values] of Object.entries({
      'dead-b': ['0', '', '', '', ''],
      drafted: ['300', '5', '', '', '{"Statement":'],
    })) {
      await follow('Queues');
      await follow(name);
      await follow('Settings');
      expect(await readFields()).toEqual(values);
    }
  });

  it('shows nothing of a deleted queue in its successor', async () => {
    await createQueue(pool, 'again', { VisibilityTimeout: 99, ...deadLettersTo('dead-a') });
    await pool.query(`update trunkline.queues set created_at = '2020-01-01' where name = 'again'`);
    const page = await openSettings('again');
    await page.getByLabel('Delay of new messages').fill('10');
    await pool.query(`select trunkline.delete_queue('again'), trunkline.create_queue('again')`);
    await expectValue(page.getByLabel('Visibility timeout'), '30');
    await expectValue(page.getByLabel('Dead-letter queue'), '');
    await expectValue(page.getByLabel('Delay of new messages'), '0');
  });

  it('follows a schedule in its untouched fields, and asks about the others', async () => {
    await pool.query(`select trunkline.create_schedule(
      'digest', queue_name => 'dead-a', message_body => 'first', cron => '0 3 * * *', time_zone => 'Europe/Oslo'
    )`);
    const page = await browser.open(`${await consoleUrl(database)}schedules`);
    await press(page, 'Edit: digest');
    await page.getByLabel('Time zone').fill('Asia/Tokyo ');
    await page.getByLabel('Runs', { exact: true }).selectOption('once');
    await page.getByLabel('Runs', { exact: true }).selectOption('cron');
    await page.getByLabel('Body').fill('mine');
    await pool.query(`select trunkline.update_schedule(
      'digest', message_body => 'theirs', cron => '0 4 * * *',
      message_attributes => '{"team": {"DataType": "String", "StringValue": "shop"}}'::jsonb
    )`);
    await expectValue(page.getByLabel('Cron expression'), '0 4 * * *');
    await expectValue(page.getByLabel('Value'), 'shop');
    await page.getByLabel('Value').fill('billing');
    await press(page, 'Save');
    await expectConflict(page, 'theirs', 'mine');
    await press(page, 'Save anyway');
    await page.getByText('Saved digest.').waitFor();
    const { rows } = await pool.query(`select * from trunkline.schedules where name = 'digest'`);
    expect(rows).toMatchObject([
      {
        body: 'mine',
        cron: '0 4 * * *',
        time_zone: 'Asia/Tokyo',
        attributes: { team: { StringValue: 'billing' } },
      },
    ]);
  });
});

it.skipIf(!hasBrowser)('creates a queue with a dead-letter queue', async () => {
  const page = await browser.open(await consoleUrl(database));
  await press(page, 'Create queue');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('fresh ');
  await dialog.getByLabel('Dead-letter queue').fill('daed');
  await page.keyboard.press('Enter');
  await page.getByText('The dead-letter queue daed does not exist.').waitFor();
  await dialog.getByLabel('Dead-letter queue').fill('dead-a');
  await page.keyboard.press('Enter');
  await expectValue(page.getByLabel('Receives before'), '5');
});

it.skipIf(!hasBrowser)(
  'does not count the messages of a queue that names itself as failed',
  async () => {
    await createQueue(pool, 'loop');
    await setElsewhere('loop', deadLettersTo('loop'));
    await pool.query(`select trunkline.send_message('loop', 'new')`);
    const page = await browser.open(`${await consoleUrl(database)}queues/loop/dead-letters`);
    await page.getByText('1 queued').waitFor();
  },
);
