import type { Page } from 'playwright-core';
import { beforeAll, expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();
const keys = new TestKeys(database);
const access = { rootKey, encryptionKeys: [encryptionKey] as const, isOpenWithoutKeys: false };

beforeAll(async () => {
  await createQueue(pool, 'failed');
  await createQueue(pool, 'mail', {
    RedrivePolicy: {
      deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:failed',
      maxReceiveCount: 5,
    },
  });
  await pool.query(`
    select trunkline.set_archive_retention('mail', 86400);
    select trunkline.send_message('mail', 'dead');
    select trunkline.dead_letter_message('mail', receipt_handle, 'Bounced') from trunkline.receive_message('mail');
    select trunkline.send_keyed_message('mail', message_body => 'welcome', message_group_id => 'acme', message_key => 'user-7');
    select trunkline.fail_message('mail', receipt_handle, 'Timeout', 3600) from trunkline.receive_message('mail');
    select trunkline.create_topic('events');
    select trunkline.subscribe('events', 'mail');
    select trunkline.create_schedule('nightly', queue_name => 'mail', message_body => 'run', cron => '@daily')`);
});

/** Pages, each with a text that appears once it has loaded. */
const pages = {
  '': 'Bounced',
  'queues/failed': 'Bounced',
  'queues/failed/messages?text=dead&open=first': 'It failed in',
  'queues/mail': 'Timeout',
  'queues/mail/messages?id=2': 'user-7',
  'queues/mail/messages?text=welcome': 'Timeout',
  'queues/mail/groups': 'acme',
  'queues/mail/dead-letters': 'Bounced',
  'queues/mail/archive': 'The archive has no messages',
  'queues/mail/settings': 'Limits',
  topics: 'envelope',
  schedules: 'nightly',
};

const changes =
  /^(Add|Ask|Cancel|Change|Create|Delete|Discard|Edit|Expedite|Move|Pause|Publish|Purge|Receive|Redrive|Replay|Retry|Save|Send|Subscribe|Unsubscribe)\b/;

async function findButtons(page: Page, url: string): Promise<string[]> {
  const found = new Set<string>();
  for (const [path, text] of Object.entries(pages)) {
    await page.goto(url + path);
    await page.getByRole('main').getByText(text).first().waitFor();
    await page.getByText('Loading…').first().waitFor({ state: 'detached' });
    for (const label of await page.getByRole('button', { name: changes }).allInnerTexts()) {
      found.add(label);
    }
  }
  return [...found].sort();
}

it.runIf(hasBrowser)('offers a key only the changes that it may make', async () => {
  const url = await consoleUrl(database, { access });
  const key = await keys.issue(
    policyOf({
      Action: [
        'sqs:Get*',
        'sqs:List*',
        'sqs:ReceiveMessage',
        'sqs:PurgeQueue',
        'sns:Get*',
        'sns:List*',
      ],
      Resource: '*',
    }),
  );
  const page = await browser.open(url);
  await page.request.post(`${url}api/session`, { data: key });
  expect(await findButtons(page, url)).toEqual(['Purge', 'Receive']);
});

it('finds what a key may do on some queue, by its own policy or that of a queue', async () => {
  const call = await openConsole(database, { access });
  const allowed = async (...statements: Record<string, unknown>[]) =>
    (await call('session', { body: await keys.issue(policyOf(...statements)) })).body
      .allowedActions;
  const viewing = { Action: 'sqs:Get*', Resource: '*' };
  expect(await allowed(viewing)).toEqual([]);
  expect(
    await allowed(
      { Action: 'sqs:*', Resource: 'arn:aws:sqs:*:*:team-*' },
      { Effect: 'Deny', Action: 'sqs:SetQueueAttributes', Resource: '*' },
      { Effect: 'Deny', Action: 'sqs:CreateQueue', Resource: 'arn:aws:sqs:*:*:team-x' },
    ),
  ).toEqual(['CreateQueue', 'SendMessage']);
  await createQueue(pool, 'inbox', {
    Policy: policyOf({
      Principal: { AWS: 'arn:aws:iam::000000000000:user/ann' },
      Action: 'sqs:SendMessage',
      Resource: '*',
    }),
  });
  expect(await allowed(viewing)).toEqual(['SendMessage']);
});

it('offers to start or stop a redrive only with all permissions for that', async () => {
  const call = await openConsole(database, { access });
  const offered = async (denied: string) => {
    const policy = policyOf(
      { Action: 'sqs:*', Resource: '*' },
      { Effect: 'Deny', Action: `sqs:${denied}`, Resource: '*' },
    );
    const session = await call('session', { body: await keys.issue(policy) });
    const cookie = session.headers.get('set-cookie')?.split(';')[0] ?? '';
    const { body } = await call('queues/failed', { headers: { cookie } });
    return body.allowedActions.filter((action: string) => action.includes('MoveTask'));
  };
  expect(await offered('PurgeQueue')).toHaveLength(3);
  expect(await offered('ReceiveMessage')).toEqual(['ListMessageMoveTasks']);
  expect(await offered('DeleteMessage')).toEqual(['ListMessageMoveTasks']);
});

it.runIf(hasBrowser && isNightly)('shows that a list is loading', async () => {
  const url = await consoleUrl(database, { access });
  const page = await browser.open(url);
  await page.request.post(`${url}api/session`, { data: rootKey });
  await page.route(/api\/(queues\?|topics|schedules|health|queues\/mail\/)/, () => {});
  await page.goto(`${url}queues/mail`);
  for (const name of ['Messages', 'Groups', 'Archive', 'Queues', 'Topics', 'Schedules', 'Health']) {
    await page.getByRole('navigation').getByRole('link', { name }).click();
    await page.locator('[aria-current=page]', { hasText: name }).waitFor();
    await page.getByRole('status').getByText('Loading…').first().waitFor();
  }
});

it.runIf(hasBrowser)(
  'lists the workers of the jobs that a key may view, longest first',
  async () => {
    const { deploy, start } = jobHarness(database);
    const [old, recent, hidden] = [await deploy(), await deploy(), await deploy()];
    const ids = [await old.send('hung'), await recent.send('busy'), await hidden.send('secret')];
    await Promise.all([old, recent, hidden].map((job) => start(job)));
    await pool.query(
      `update trunkline.messages set received_at = now() - interval '3 hours' where message_id = any ($1)`,
      [ids],
    );
    // A real worker would take ten seconds to report these.
    await pool.query(
      `insert into trunkline.worker_reports (id, started_at, seen_at, pid, is_stopping, account_id, role_name, host, label, jobs)
    select gen_random_uuid(), now(), now(), 7, false, '000000000000', 'app', 'host-' || place, '<b>v2</b>',
      array[row(name, 5, 1, array[id], array[duration_ms])::trunkline.reported_job]
    from unnest($1::text[], $2::uuid[], '{7200000, 600000, 9000000}'::integer[])
      with ordinality as job (name, id, duration_ms, place)`,
      [[old.name, recent.name, hidden.name], ids],
    );
    const url = await consoleUrl(database, { access });
    const page = await browser.open(url);
    const data = await keys.issue(
      policyOf(
        {
          Action: 'sqs:Get*',
          Resource: [old, recent].map(({ name }) => `arn:aws:sqs:*:*:${name}`),
        },
        { Action: 'sqs:ReceiveMessage', Resource: `arn:aws:sqs:*:*:${old.name}` },
      ),
    );
    await page.request.post(`${url}api/session`, { data });
    await page.goto(`${url}workers`);
    await page.getByRole('rowheader', { name: '<b>v2</b>' }).first().waitFor();
    const jobs = page.getByRole('region', { name: 'Running jobs' }).locator('tbody tr');
    expect(await jobs.allTextContents()).toEqual([
      expect.stringMatching(`^${old.name}${ids[0]}2 h.*host-1`),
      expect.stringMatching(`^${recent.name}–1\\d min.*host-2`),
    ]);
    expect(await page.getByRole('main').textContent()).not.toContain('host-3');

    await pool.query(
      "update trunkline.worker_reports set seen_at = now() - interval '90 seconds' where host = 'host-1'",
    );
    await page.reload();
    await jobs.first().waitFor();
    expect(await jobs.allTextContents()).toEqual([
      expect.stringContaining('may have crashed'),
      expect.not.stringContaining('may have crashed'),
    ]);
    await expectNoBarriers(page);
    await jobs.first().getByRole('link').click();
    await page.getByRole('article').getByText('hung').waitFor();
  },
);
