import { randomUUID } from 'node:crypto';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { readConfig } from '../../../src/config/config.ts';
import {
  forwardMessagesService,
  queuesToForward,
} from '../../../src/engine/maintenance/forward-messages.ts';
import { createQueueDatabase } from '../../../src/engine/queue-database.ts';
import { DatabaseSet } from '../../../src/engine/routing/database-set.ts';
import { AccessKeyStore } from '../../../src/postgres/stores/access-key-store.ts';
import { defaults } from '../../../src/sqs/defaults.ts';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { basicAuthorization } from '../../access/requests.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { nightly, runLength } from '../../support/run-length.ts';
import { callerOf, openAdminPort } from './console-port.ts';

/** The console and the commands while one of two databases is down. */

const databases = { main: useDatabase(), shop: useDatabase() };
const proxies = { main: useDatabaseProxy(databases.main), shop: useDatabaseProxy(databases.shop) };
const browser = useBrowser();
const harnesses = { main: jobHarness(databases.main), shop: jobHarness(databases.shop) };
const messageIds = { main: '', shop: '' };

type Name = keyof typeof databases;

beforeAll(async () => {
  for (const name of ['main', 'shop'] as const) {
    const { pool } = databases[name];
    await pool.query(`
      select trunkline.create_queue('${name}-queue'), trunkline.create_topic('${name}-topic');
      select trunkline.create_schedule('${name}-schedule', '${name}-queue', message_body => 'x', cron => '@yearly')`);
    const { rows } = await pool.query(
      `select * from trunkline.send_message('${name}-queue', 'hello')`,
    );
    messageIds[name] = rows[0].message_id;
  }
});

const environment = () => ({
  TRUNKLINE_DATABASES: `main=${proxies.main.url} shop=${proxies.shop.url}`,
});

function open(settings: Parameters<typeof openAdminPort>[1] = {}): Promise<string> {
  return openAdminPort(
    { ...databases.main, url: proxies.main.url },
    { databases: readConfig(environment()).databases, ...settings },
  );
}

/** Returns a function that ends the outage, as the end of the test does too. */
function startOutage(name: Name, kind: 'down' | 'frozen'): () => void {
  const proxy = proxies[name];
  if (kind === 'down') {
    proxy.refuse(true);
  } else {
    proxy.forNewConnections = 'swallows';
    proxy.swallowPresent();
  }
  const end = (): void => {
    proxy.forNewConnections = 'forwards';
    proxy.refuse(true);
    proxy.refuse(false);
  };
  onTestFinished(end);
  return end;
}

describe.runIf(hasBrowser)('every page', () => {
  // Each page takes half a second, so the other outages visit only a list and a queue, except at full length.
  const some = runLength({ quick: 2, full: Infinity });

  it.each([
    ['main', 'down', 'shop', some],
    ['main', 'frozen', 'shop', some],
    ...nightly(['shop', 'down', 'main', some]),
  ] as const)('says that %s is %s, and shows what %s has', async (name, kind, other, count) => {
    const url = `${await open()}/console/`;
    const end = startOutage(name, kind);
    const page = await browser.open('about:blank');
    const main = page.getByRole('main');
    const queue = `queues/${other}-queue`;
    const texts = {
      '': `${other}-queue`,
      [`${queue}/messages`]: 'hello',
      workers: 'No workers in the databases that can be reached',
      tenants: 'No paused tenants in the databases that can be reached',
      topics: `${other}-topic`,
      schedules: `${other}-schedule`,
      health: `${name}: connection`,
      [queue]: `Queues in ${other}`,
      [`${queue}/groups`]: `Queues in ${other}`,
      [`${queue}/dead-letters`]: 'No dead-letter queue',
      [`${queue}/archive`]: `Queues in ${other}`,
      [`${queue}/settings`]: 'ARN',
      [`${queue}/events`]: `Queues in ${other}`,
      [`${queue}/messages/${messageIds[other]}`]: messageIds[other],
    };
    for (const [path, text] of Object.entries(texts).slice(0, count)) {
      await page.goto(url + path);
      await expect.poll(() => main.textContent(), { message: path }).toContain(text);
      await expect.poll(() => main.locator('.loading').count(), { message: path }).toBe(0);
      await expect
        .poll(() => page.getByRole('alert').allTextContents(), { message: path })
        .toEqual([
          `The database ${name} cannot be reached, so this page lacks what is stored there.`,
        ]);
    }

    await page.goto(`${url}topics`);
    await page.getByRole('alert').waitFor();
    end();
    await page.getByText(`${name}-topic`).first().waitFor();
    await page.getByRole('alert').waitFor({ state: 'detached' });
  });
});

it.runIf(hasBrowser)('names the database that a change of a tenant has left out', async () => {
  const jobs = [await harnesses.main.deploy(), await harnesses.shop.deploy()];
  const page = await browser.open(`${await open()}/console/tenants`);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const expectResult = (text: string) =>
    expect
      .poll(() => page.locator('.tenant-failures p').allTextContents())
      .toEqual([text, expect.stringContaining('The database shop could not be reached')]);
  await page.getByLabel('Tenant', { exact: true }).fill('acme');
  await page.getByLabel('Pause it in').selectOption('Chosen queues');
  for (const { name } of jobs) {
    await page.getByRole('checkbox', { name, exact: true }).check();
  }
  await jobs[1]?.pauseGroup('acme');
  startOutage('shop', 'down');
  await press('Pause in 1 queue');
  await expectResult('acme was paused in 1 queue.');
  await press('Resume acme');
  await press('Resume in 1 queue');
  await expectResult('acme was resumed in 1 queue.');
  await page.getByLabel('Pause it in').selectOption('All jobs');
  await press('Pause in 1 job');
  await expectResult('acme was paused in 1 queue.');
  expect(await page.getByText(/^(Paused|Resumed) acme/).count()).toBe(0);
});

it('names the missing database in the response of every route that reads several', async () => {
  const call = callerOf(await open());
  const queries: Record<string, string> = {
    keys: '?key=a',
    'topics/details': '?name=main-topic',
    'queues/main-queue/losses': '?change=delete',
  };
  const { paths } = (await call('openapi.json')).body;
  const routes = Object.keys(paths)
    .filter((path) => paths[path].get !== undefined)
    .map((path) =>
      path
        .replace('/console/api/', '')
        .replace('{name}', 'main-queue')
        .replace('{messageId}', randomUUID())
        .replace('{id}', '1'),
    )
    .map((path) => path + (queries[path] ?? ''));
  const queryAll = vi.spyOn(DatabaseSet.prototype, 'queryAll');
  onTestFinished(() => queryAll.mockRestore());
  const end = startOutage('shop', 'down');
  const partial: string[] = [];
  for (const route of routes) {
    queryAll.mockClear();
    const { body } = await call(route);
    if (queryAll.mock.calls.length > 0) {
      expect.soft(body, route).toMatchObject({ isComplete: false, unavailableDatabases: ['shop'] });
      partial.push(route);
    }
  }
  expect(partial).toEqual(expect.arrayContaining(['queues', 'workers', 'topics', 'schedules']));

  end();
  await expect.poll(async () => (await call('topics')).body.isComplete).toBe(true);
  for (const route of partial) {
    const { body } = await call(route);
    expect([body.isComplete, body.unavailableDatabases], route).toEqual([true, undefined]);
  }
});

describe('a schedule that sends to another database', () => {
  async function createSchedule(queueName: string, from: Name = 'main'): Promise<void> {
    await runCli(['queues', 'forward', queueName, '--from', from], environment());
    await databases[from].pool.query(
      `select trunkline.create_schedule($1, queue_name => $1, cron => '@yearly', message_body => '{}')`,
      [queueName],
    );
  }

  function statementsOf(name: Name) {
    const { pool } = databases[name];
    const pools = { requests: pool, polling: pool, maintenance: pool };
    const settings = { name, takesNewQueues: true, queuePatterns: [] };
    return createQueueDatabase(settings, pools, { ...defaults, warn() {} }).statements;
  }

  async function forward(): Promise<void> {
    const source = statementsOf('main');
    const service = forwardMessagesService({
      source,
      findQueues: queuesToForward(source),
      sourceName: 'main',
      target: statementsOf('shop'),
      targetName: 'shop',
      onMessages() {},
    });
    await service.runOnce();
    // The second run settles the transfer.
    await service.runOnce();
  }

  it('shows what has become of its runs', async () => {
    const job = await harnesses.shop.deploy({ attempts: 1 });
    const call = callerOf(await open());
    await createSchedule(job.name);
    const read = async () => (await call(`schedules?prefix=${job.name}`)).body.schedules[0];
    const run = () => call('schedules/send', { body: { name: job.name } });
    await run();
    expect(await read()).toMatchObject({ database: 'main', lastRunPhase: 'queued' });
    await forward();
    expect(await read()).toMatchObject({ lastRunPhase: 'queued', failedRunMessageId: null });
    await harnesses.shop.failNext(job, 'No report');
    const failed = await read();
    expect(failed).toMatchObject({ lastRunPhase: 'dead_lettered', hasEarlierFailure: false });

    const end = startOutage('shop', 'down');
    expect(await read()).toMatchObject({ name: job.name, lastRunPhase: null });
    end();
    await expect.poll(read).toEqual(failed);
    await run();
    expect(await read()).toMatchObject({
      lastRunPhase: 'queued',
      hasEarlierFailure: true,
      failedRunMessageId: failed.lastRunMessageId,
    });
    await forward();
    await databases.shop.pool.query(
      'select trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1)',
      [job.name],
    );
    expect(await read()).toMatchObject({ lastRunPhase: 'done', failedRunMessageId: null });
    const refused = await call('schedules/update', { body: { name: job.name, messageBody: 'a' } });
    expect(refused.body.message).toContain('must be JSON');
  });

  it('shows a run that has failed into a dead-letter queue there', async () => {
    const { pool } = databases.main;
    await databases.shop.pool.query(`select trunkline.create_queue('dead-there')`);
    await runCli(['queues', 'forward', 'dead-there', '--from', 'main'], environment());
    await pool.query(`
      select trunkline.create_queue('near', '{"RedrivePolicy": {"deadLetterTargetArn": "dead-there", "maxReceiveCount": 1}}');
      select trunkline.create_schedule('near', 'near', message_body => 'x', cron => '@yearly');
      select trunkline.send_schedule_now('near')`);
    await pool.query(
      `select trunkline.fail_message('near', receipt_handle, 'No report') from trunkline.receive_message('near')`,
    );
    await forward();
    const { body } = await callerOf(await open())('schedules?prefix=near');
    expect(body.schedules).toMatchObject([{ lastRunPhase: 'dead_lettered' }]);
  });

  it.for([
    { from: 'main', home: 'shop' },
    { from: 'shop', home: 'main' },
  ] as const)(
    'stays in the list of a key while $home is down, unless its queue denies the key',
    async ({ from, home }) => {
      const Policy = JSON.stringify({
        Statement: { Effect: 'Deny', Principal: '*', Action: 'sqs:*', Resource: '*' },
      });
      const prefix = `from-${from}-`;
      await databases[home].pool.query(
        `select trunkline.create_queue('${prefix}open'), trunkline.create_queue('${prefix}secret', $1::jsonb)`,
        [{ Policy }],
      );
      await createSchedule(`${prefix}open`, from);
      await createSchedule(`${prefix}secret`, from);
      const key = await new TestKeys(databases.main).issue(
        policyOf({ Action: '*', Resource: '*' }),
      );
      onTestFinished(async () => {
        await databases.main.pool.query('delete from trunkline.access_keys');
      });
      const access = {
        rootKey,
        encryptionKeys: [encryptionKey],
        isOpenWithoutKeys: false,
      } as const;
      // A server can start without any database but the main one.
      if (home !== 'main') {
        startOutage(home, 'down');
      }
      const call = callerOf(await open({ access }));
      const read = () => call(`schedules?prefix=${prefix}`, { headers: basicAuthorization(key) });
      // Only a key that the server has seen can sign in while the main database is down.
      await call('session', { headers: basicAuthorization(key) });
      startOutage(home, 'down');
      expect((await read()).body).toMatchObject({
        schedules: [{ name: `${prefix}open` }],
        unavailableDatabases: [home],
      });
    },
  );
});

it('names a database that responds, but whose statement times out', async () => {
  const call = callerOf(await open({ statementTimeoutMs: 1_000 }));
  const client = await databases.shop.pool.connect();
  onTestFinished(() => client.release(true));
  await client.query('begin; lock trunkline.topics');
  await expect
    .poll(async () => (await call('topics')).body)
    .toMatchObject({
      topics: [{ topicName: 'main-topic' }],
      isComplete: false,
      unavailableDatabases: ['shop'],
    });
});

it('shows the problem that the doctor reports, and checks no names without the database', async () => {
  const call = callerOf(await open());
  startOutage('shop', 'down');
  const { findings } = (await call('health')).body;
  const { output } = await runCli(['doctor', '--json'], environment());
  // A cut connection has several names.
  const problems = (all: { level: string; about: string; text: string }[]) =>
    all
      .filter(({ about }) => about === 'shop: connection')
      .map(({ level, text }) => [level, text.replace(/reached: .*?\. /, 'reached. ')]);
  expect(problems(findings)).toEqual(problems(JSON.parse(output)));
  expect(problems(findings)).toEqual([['problem', expect.stringContaining('cannot be reached')]]);
  expect(findings).toContainEqual(
    expect.objectContaining({ about: 'names of queues', level: 'notice' }),
  );
});

it('makes a command say which database it has left out', async () => {
  startOutage('shop', 'down');
  expect(await runCli(['topics', 'list'], environment())).toMatchObject({
    output: expect.stringContaining('main-topic'),
    errors: 'The database shop cannot be reached, so what is stored there is left out.\n',
  });
});

it('tells strangers no names, and access keys no addresses', async () => {
  const key = await new TestKeys(databases.main).issue();
  onTestFinished(async () => {
    await databases.main.pool.query('delete from trunkline.access_keys');
  });
  const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;
  const call = callerOf(await open({ access }));
  startOutage('shop', 'down');
  expect((await call('session')).body).not.toHaveProperty('unavailableDatabases');
  const { body } = await call('health', { headers: basicAuthorization(key) });
  expect(body.findings).toContainEqual({
    level: 'problem',
    about: 'shop: connection',
    text: 'The database shop in TRUNKLINE_DATABASES cannot be reached at the moment. Try again.',
  });
});

it('stays closed without the main database, if a key was created while nobody used it', async () => {
  const access = {
    rootKey: undefined,
    encryptionKeys: [encryptionKey],
    isOpenWithoutKeys: true,
  } as const;
  const call = callerOf(await open({ access }));
  // No request sees the end of this earlier outage.
  const end = startOutage('main', 'down');
  expect((await call('queues')).status).toBe(200);
  await new TestKeys(databases.main).issue();
  end();
  onTestFinished(async () => {
    await databases.main.pool.query('delete from trunkline.access_keys');
  });
  const hasAny = vi.spyOn(AccessKeyStore.prototype, 'hasAny');
  onTestFinished(() => hasAny.mockRestore());
  await expect.poll(() => hasAny, { timeout: 60_000 }).toHaveResolvedWith(true);
  startOutage('main', 'down');
  expect((await call('queues')).status).toBe(401);
});
