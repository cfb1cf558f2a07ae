import { describe, expect, it } from 'vitest';
import type { History } from '../../../src/admin/console/shapes.ts';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { PausableQueue } from '../../sql/lanes/pausable-queue.ts';
import { pass } from '../../sql/reporting/passing-time.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly, nightly } from '../../support/run-length.ts';
import { receiveOne, send } from '../../support/sql-api-calls.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const browser = useBrowser();
const down = { status: 503, json: { code: 'ServiceUnavailable', message: 'It is down.' } };

it.each(['standard', 'fifo'] as const)(
  'plots the wait of a %s queue without its paused groups',
  async (type) => {
    const queue = await PausableQueue.of(database.pool, type);
    await queue.send('held', { group: 'soylent' });
    const call = await openConsole(database);
    const latestWait = async () => {
      await pass(database.pool, 120);
      await pass(database.pool, 120);
      const { points }: History = (await call(`queues/${queue.name}/history?hours=1`)).body;
      return points.at(-2)?.oldestVisibleSeconds;
    };
    expect(await latestWait()).toBeGreaterThan(60);
    await queue.pause('soylent');
    expect(await latestWait()).toBe(0);
    await queue.send('free', { group: 'globex' });
    expect(await latestWait()).toSatisfy((seconds) => seconds > 60 && seconds < 300);
    await queue.resume('soylent');
    expect(await latestWait()).toBeGreaterThan(700);
    await database.pool.query('select trunkline.delete_queue($1)', [queue.name]);
  },
);

describe.skipIf(!hasBrowser)('The console in a browser', () => {
  it.each(['fifo', ...nightly('standard')] as const)(
    'pauses and resumes the groups of a %s queue',
    async (type) => {
      const queue = await PausableQueue.of(database.pool, type);
      await queue.send('held', { group: 'acme' });
      await queue.send('free', { group: 'globex' });
      await queue.pause('empty');
      const page = await browser.open(`${await consoleUrl(database)}queues/${queue.name}/groups`);
      await page.getByRole('button', { name: 'Pause: acme' }).click();
      await page.getByLabel('Duration').selectOption('1 hour');
      await page.getByRole('button', { name: 'Pause group' }).click();
      await page.getByRole('row', { name: /acme.*paused by console until/ }).waitFor();
      await expectNoBarriers(page);
      expect(await queue.bodies()).toEqual(['free']);

      for (const group of ['empty', 'acme']) {
        await page.getByRole('button', { name: `Resume: ${group}` }).click();
        await page.getByRole('button', { name: 'Resume group' }).click();
        await page.getByText(`Resumed ${group}.`).waitFor();
      }
      expect(await queue.bodies()).toEqual(['held']);
    },
  );

  it('shows how long a FIFO group has been stuck, and why, through all its attempts', async () => {
    const { pool } = database;
    const queue = await PausableQueue.of(pool, 'fifo');
    const receive = () =>
      receiveOne(pool, queue.name, { visibility_timeout: 900 }).then((held) => held.receipt_handle);
    const fail = (handle: string, seconds: number) =>
      pool.query(`select trunkline.fail_message($1, $2, 'No currency', $3)`, [
        queue.name,
        handle,
        seconds,
      ]);
    await queue.send('bad', { group: 'acme' });
    await fail(await receive(), 0);
    await pass(pool, 7_200);
    await queue.send('good', { group: 'globex' });
    const page = await browser.open(`${await consoleUrl(database)}queues/${queue.name}/groups`);
    const firstRow = page.locator('.groups tbody tr').first();
    const untilStuck = (state: string) =>
      firstRow.filter({ hasText: new RegExp(`Stuck for 2 h.*${state}.*No currency`) }).waitFor();
    await untilStuck('can be received again');

    // The other group's receive is the earlier one, but the stuck group stays first.
    await queue.pause('acme');
    await receive();
    await queue.resume('acme');
    const handle = await receive();
    await page.reload();
    await untilStuck('twice and is in flight');
    await page.getByRole('row', { name: /globex.*Blocked for .* is in flight/ }).waitFor();

    await fail(handle, 600);
    await page.reload();
    await untilStuck('is waiting to be retried');
    await expectNoBarriers(page);
    await pool.query('select trunkline.delete_queue($1)', [queue.name]);
  });

  it('pauses a tenant by its name in all jobs, and resumes it', async () => {
    const { deploy, trunkline } = jobHarness(database);
    const name = 'Acme <b>Ltd</b> (for now)';
    const limited = await deploy({ limits: { maxInFlightPerGroup: 5 }, onFailed() {} });
    const [serial, plain] = [await deploy({ limits: { maxInFlightPerGroup: 1 } }), await deploy()];
    await trunkline.setQueueAttributes({
      queueName: limited,
      attributes: { MessageRetentionPeriod: 7_200 },
    });
    const receiveAll = async (): Promise<string[]> => {
      const received = [limited, serial].map((queueName) =>
        trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 }),
      );
      return (await Promise.all(received)).flat().map(({ body }) => JSON.parse(body));
    };

    const page = await browser.open(`${await consoleUrl(database)}tenants`);
    const form = page.getByRole('form', { name: 'Pause a tenant' });
    const warning = form.getByText(`can expire held messages in ${limited.name} (2 h).`);
    await form.getByLabel('Tenant').fill(`${name} `);
    await form.getByText(`It will not be paused in ${plain.name}.`).waitFor();
    await warning.waitFor();
    await form.getByLabel('Duration').selectOption('1 hour');
    await warning.waitFor({ state: 'detached' });
    await form.getByLabel('Duration').selectOption('1 day');
    await form.getByRole('button', { name: 'Pause in 2 jobs' }).click();
    // The table of largest backlogs will list this tenant too.
    const row = page.getByRole('row', { name }).filter({ hasText: 'Resume' });
    await row.getByRole('link', { name: serial.name }).waitFor();
    await row.getByText(`can expire held messages in ${limited.name} (2 h).`).waitFor();
    await row.getByText('by console', { exact: true }).waitFor();
    await expectNoBarriers(page);

    for (const job of [limited, serial]) {
      await job.send('held', { key: name });
      await job.send('free', { key: 'Globex Inc' });
    }
    expect(await receiveAll()).toEqual(['free', 'free']);
    await row.getByRole('button', { name: 'Resume' }).click();
    await page.getByRole('button', { name: 'Resume in 2 queues' }).click();
    await row.waitFor({ state: 'detached' });
    expect(await receiveAll()).toEqual(['held', 'held']);

    await limited.pauseGroup('Initech Corp');
    await page.getByLabel('Search paused tenants').fill('Initech Corp');
    await page.getByRole('rowheader', { name: 'Initech Corp' }).waitFor();
  });

  it.runIf(isNightly)(
    'lists the tenants with the most queued jobs, to a read-only user too',
    async () => {
      const { deploy, trunkline, failNext } = jobHarness(database);
      const limited = await deploy({ limits: { maxInFlightPerGroup: 5 } });
      const plain = await deploy({ attempts: 1 });
      const send = (job: typeof plain, count: number, options: object) =>
        Promise.all(Array.from({ length: count }, () => job.send('a', options)));
      await send(plain, 1, { messageGroupId: 'failed' });
      await failNext(plain);
      await send(plain, 9, { messageGroupId: 'reminded', delaySeconds: 600 });
      await send(plain, 5, { messageGroupId: 'hooli' });
      await send(plain, 4, { messageGroupId: 'initech' });
      await send(limited, 3, { messageGroupId: 'initech' });
      await send(limited, 1, { key: 'Stark Ltd' });

      const page = await browser.open(
        `${await consoleUrl(database, { console: 'read-only' })}tenants`,
      );
      const rows = page.getByRole('region', { name: 'Largest backlogs' }).locator('tbody tr');
      await rows.first().waitFor();
      const texts = await rows.allTextContents();
      expect(texts.filter((text) => /^(failed|reminded|hooli|initech|Stark)/.test(text))).toEqual(
        [
          `^initech${plain.name} 4${limited.name} 37`,
          `^hooli${plain.name} 5`,
          `^Stark Ltd${limited.name} 1`,
        ].map((pattern) => expect.stringMatching(pattern)),
      );
      await rows.first().getByRole('link', { name: limited.name }).click();
      await page.getByText('found 3.').waitFor();
      for (const { name: queueName } of [limited, plain]) {
        await trunkline.deleteQueue({ queueName });
      }
    },
  );

  it.runIf(isNightly)(
    'says on the page of a job that its tenant or its queue is paused',
    async () => {
      const job = await jobHarness(database).deploy();
      const held = await job.send('held', { messageGroupId: 'wayne' });
      await job.pauseGroup('stark');
      await job.pauseGroup('wayne');
      const page = await browser.open(
        `${await consoleUrl(database)}queues/${job.name}/messages/${held}`,
      );
      await page.getByText('The group wayne is paused by').waitFor();
      await job.pause();
      await page.getByText('This queue is paused').waitFor();
      await expectNoBarriers(page);
      await job.resumeGroup('wayne');
      await page.getByText('tenant is paused').waitFor({ state: 'detached' });
    },
  );

  it.runIf(isNightly)('does not call a queue paused when only a tenant is', async () => {
    const queue = await PausableQueue.of(database.pool, 'standard');
    await queue.send('held', { group: 'forgotten' });
    await queue.pause('forgotten');
    await database.pool.query(
      `update trunkline.group_pauses set paused_at = paused_at - interval '1 hour' where group_id = 'forgotten'`,
    );
    const page = await browser.open(await consoleUrl(database));
    await page.getByRole('row', { name: queue.name }).getByText('tenant paused').waitFor();
  });

  it.runIf(isNightly)('says when the pause of a tenant ends in only some queues', async () => {
    const [first, second] = [
      await PausableQueue.of(database.pool, 'standard'),
      await PausableQueue.of(database.pool, 'standard'),
    ];
    await Promise.all([first.pause('cyberdyne'), second.pause('cyberdyne', 300)]);
    await Promise.all([first.pause('tyrell', 300), second.pause('tyrell', 301)]);
    const page = await browser.open(`${await consoleUrl(database)}tenants`);
    const endOf = (name: string) =>
      page.getByRole('row', { name }).locator('[data-label=Ends]').textContent();
    expect(await endOf('cyberdyne')).toMatch(/^When resumed.*In some queues as early as/);
    expect(await endOf('tyrell')).not.toMatch(/some queues/);
  });

  it.runIf(isNightly)('offers the form once an outage has ended', async () => {
    await PausableQueue.of(database.pool, 'standard');
    const page = await browser.open(await consoleUrl(database));
    await page.route(/tenants\/queues/, (route) => route.fulfill(down), { times: 1 });
    await page.getByRole('link', { name: 'Tenants', exact: true }).click();
    await page.getByText('It is down.').waitFor();
    await page.getByRole('form', { name: 'Pause a tenant' }).waitFor();
    expect(await page.getByText('It is down.').count()).toBe(0);
  });

  it.runIf(isNightly)('lists the messages once an outage has ended', async () => {
    const queue = await PausableQueue.of(database.pool, 'standard');
    await queue.send('survivor', { group: 'acme' });
    const page = await browser.open(`${await consoleUrl(database)}queues/${queue.name}`);
    await page.route(/messages\?.*cursor=/, (route) => route.fulfill(down), { times: 2 });
    await page.getByRole('link', { name: 'Messages', exact: true }).click();
    await page.getByText('It is down.').waitFor();
    await page.getByRole('link', { name: 'survivor' }).waitFor();
  });

  it('names the queues in which a pause has failed, and tries them again', async () => {
    await database.pool.query(
      `select trunkline.create_queue('shard-' || number) from generate_series(1, 60) as number`,
    );
    const page = await browser.open(`${await consoleUrl(database)}tenants`);
    await page.getByLabel('Tenant', { exact: true }).fill('hooli');
    await page.getByLabel('Pause it in').selectOption('Chosen queues');
    await page.getByLabel('Filter the queues').fill('shard-');
    await page.getByLabel('All 60').check();
    await database.pool.query(`select trunkline.delete_queue('shard-2')`);
    await page.getByRole('button', { name: 'Pause in 60 queues' }).click();
    await page.getByText('hooli was paused in 59 queues, but not in 1.').waitFor();
    await page.getByText('shard-2: The specified queue does not exist.').waitFor();
    await createQueue(database.pool, 'shard-2');
    await page.getByRole('button', { name: 'Try these again' }).click();
    await page.getByRole('row', { name: /^hooli.*and 40 more/ }).waitFor();
  });
});

it('explains bad input', async () => {
  const { name } = await PausableQueue.of(database.pool, 'standard');
  const call = await openConsole(database);
  for (const [body, cause] of [
    [{}, 'messageGroupId'],
    [{ messageGroupId: 'a\0' }, 'messageGroupId'],
    [{ messageGroupId: 'a', seconds: 1e12 }, 'seconds'],
    [{ messageGroupId: 'a', seconds: 'soon' }, 'seconds'],
  ] as const) {
    expect(await call(`queues/${name}/pause-group`, { body })).toMatchObject({
      status: 400,
      body: { message: expect.stringContaining(cause) },
    });
  }
});

it('lets no viewer pause a group, and names groups only to those who may receive', async () => {
  const queue = await PausableQueue.of(database.pool, 'standard');
  await queue.pause('acme');
  const access = { rootKey, encryptionKeys: [encryptionKey] as const, isOpenWithoutKeys: false };
  const call = await openConsole(database, { access });
  const keys = new TestKeys(database);
  const tryWith = async (...actions: string[]): Promise<unknown[]> => {
    const key = await keys.issue(policyOf({ Action: ['sqs:Get*', ...actions], Resource: '*' }));
    const session = await call('session', { body: key });
    const headers = { cookie: session.headers.get('set-cookie')?.split(';')[0] ?? '' };
    const path = `queues/${queue.name}`;
    return [
      JSON.stringify((await call(`${path}/events`, { headers })).body).includes('acme'),
      (await call(`${path}/paused-groups`, { headers })).status,
      (await call(`${path}/pause-group`, { headers, body: { messageGroupId: 'b' } })).status,
      (await call(`${path}/resume-group`, { headers, body: { messageGroupId: 'b' } })).status,
    ];
  };
  expect(await tryWith()).toEqual([false, 403, 403, 403]);
  expect(await tryWith('sqs:ReceiveMessage')).toEqual([true, 200, 403, 403]);
  expect(await tryWith('sqs:ReceiveMessage', 'sqs:ChangeMessageVisibility')).toEqual([
    true,
    200,
    200,
    200,
  ]);
});

it('shows and changes a tenant only in the queues that a key allows', async () => {
  const access = { rootKey, encryptionKeys: [encryptionKey] as const, isOpenWithoutKeys: false };
  const call = await openConsole(database, { access });
  const queueNames = ['team-own', 'team-viewed', 'hidden'];
  for (const name of queueNames) {
    await createQueue(database.pool, name);
    await database.pool.query(`select trunkline.pause_group($1, 'umbrella')`, [name]);
    await send(database.pool, name, 'held', { message_group_id: 'umbrella' });
  }
  const key = await new TestKeys(database).issue(
    policyOf(
      { Action: 'sqs:ReceiveMessage', Resource: 'arn:aws:sqs:*:*:team-*' },
      { Action: 'sqs:ChangeMessageVisibility', Resource: 'arn:aws:sqs:*:*:team-own' },
    ),
  );
  const headers = { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` };
  const listed = async () => (await call('tenants/paused', { headers })).body.tenants;
  expect(await listed()).toMatchObject([{ name: 'umbrella', queueCount: 2, mayResume: true }]);
  expect((await call('tenants/queues', { headers })).body.queues).toMatchObject([
    { name: 'team-own' },
  ]);
  expect((await call('tenants/backlogs', { headers })).body).toMatchObject({
    tenants: [{ name: 'umbrella', visible: 2 }],
    uncountedQueues: 0,
  });
  const body = { name: 'umbrella', queueNames };
  for (const action of ['pause', 'resume']) {
    expect((await call(`tenants/${action}`, { headers, body })).body).toMatchObject({
      done: ['team-own'],
      failed: [{ code: 'AccessDenied' }, { code: 'AccessDenied' }],
    });
    expect((await call(`tenants/${action}`, { body })).status).toBe(401);
  }
  expect(await listed()).toMatchObject([{ queues: [{ name: 'team-viewed' }], mayResume: false }]);
});
