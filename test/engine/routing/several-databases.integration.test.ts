import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Config } from '../../../src/config/config.ts';
import type { DatabaseSettings, PerDatabase } from '../../../src/config/database-settings.ts';
import { Reservations } from '../../../src/engine/routing/reservations.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import type { Server } from '../../../src/server/server.ts';
import { encryptionKey, TestKeys } from '../../access/access-keys.ts';
import { jsonClient } from '../../support/clients.ts';
import { type TestDatabase, useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { call, receive, send } from '../../support/plain-requests.ts';
import { openServer } from '../../support/server.ts';

/** Servers with queues in several databases, of which two can go away. */

const main = useDatabase();
const second = useDatabase();
/** Nobody has set it up. */
const third = useDatabase({ isMigrated: false });
const wayToMain = useDatabaseProxy(main);
const wayToThird = useDatabaseProxy(third);
const stores: Record<string, TestDatabase> = { main, second, third };

const settingsOf = (name: string, url: string, more: Partial<DatabaseSettings> = {}) => ({
  name,
  url,
  directUrl: undefined,
  takesNewQueues: true,
  queuePatterns: [],
  ...more,
});

async function open(settings: Partial<Config> = {}): Promise<Server> {
  const databases: PerDatabase<DatabaseSettings> = [
    settingsOf('main', wayToMain.url),
    settingsOf('second', second.url, { queuePatterns: ['reports-*', 'audit'] }),
    settingsOf('third', wayToThird.url),
  ];
  return await openServer(wayToMain.url, { databases, logLevel: 'silent', ...settings });
}

const servers: Server[] = [];
let url = '';
let otherUrl = '';

beforeAll(async () => {
  servers.push(await open(), await open());
  [url = '', otherUrl = ''] = servers.map((server) => server.url);
});
afterAll(() => Promise.all(servers.map((server) => server.close())));

/** Returns the databases that have a queue of the name. */
async function homesOf(name: string): Promise<string[]> {
  const found = await Promise.all(
    Object.entries(stores).map(async ([store, { pool }]) => {
      const { rowCount } = await pool.query('select from trunkline.queues where name = $1', [name]);
      return rowCount === 0 ? [] : [store];
    }),
  );
  return found.flat();
}

/** Repeats what is answered with 503, as SDKs do. */
async function create(name: string, input: object = {}, server = url): Promise<string> {
  for (let tries = 1; ; tries += 1) {
    const { status, output } = await call(server, 'CreateQueue', { QueueName: name, ...input });
    if (status !== 503 || tries === 30) {
      expect({ status, output }).toMatchObject({ status: 200 });
      return String(output['QueueUrl']);
    }
  }
}

const inDatabase = (name: string) => ({ tags: { 'trunkline:database': name } });

/** As if all reservations were a minute older. */
async function letMinutePass(): Promise<void> {
  await main.pool.query(
    `update trunkline.queue_reservations set reserved_at = reserved_at - interval '61 seconds'`,
  );
}

const statusOf = async (action: string, input: object) => (await call(url, action, input)).status;

it('creates each queue once, when two servers do it at the same time', async () => {
  const names = Array.from({ length: 60 }, () => randomUUID());
  await Promise.all(
    names.flatMap((name) => [url, otherUrl, url].map((server) => create(name, {}, server))),
  );
  const homes = await Promise.all(names.map(homesOf));
  expect(homes.filter((found) => found.length !== 1)).toEqual([]);
  expect(new Set(homes.flat())).toEqual(new Set(['main', 'second', 'third']));
});

it('creates a queue where a server that died has reserved its name, for a minute', async () => {
  const reservations = new Reservations(new StatementRunner(main.pool));
  const reserve = async (name: string) => {
    await reservations.reserve({ accountId: '000000000000', name }, 'third', true);
  };
  await reserve('reports-begun');
  await create('reports-begun');
  expect(await homesOf('reports-begun')).toEqual(['third']);

  await reserve('reports-given-up');
  await letMinutePass();
  await create('reports-given-up');
  expect(await homesOf('reports-given-up')).toEqual(['second']);
});

it('chooses the database by the dead-letter queue, the tag and the name, in this order', async () => {
  await create('reports-dead', inDatabase('third'));
  const RedrivePolicy = JSON.stringify({
    deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:reports-dead',
    maxReceiveCount: 3,
  });
  await create('reports-source', { Attributes: { RedrivePolicy }, ...inDatabase('main') });
  await create('reports-tagged', inDatabase('main'));
  await create('reports-daily');
  expect(await homesOf('reports-dead')).toEqual(['third']);
  expect(await homesOf('reports-source')).toEqual(['third']);
  expect(await homesOf('reports-tagged')).toEqual(['main']);
  expect(await homesOf('reports-daily')).toEqual(['second']);
  expect(
    await call(url, 'CreateQueue', { QueueName: 'nowhere', ...inDatabase('fourth') }),
  ).toMatchObject({ status: 400, output: { message: /main, second, third/ } });
  const sources = await call(url, 'ListDeadLetterSourceQueues', { QueueUrl: 'reports-dead' });
  expect(sources.output).toEqual({ queueUrls: [`${url}/000000000000/reports-source`] });
});

it('lists the queues of all databases in pages', async () => {
  const names = Array.from({ length: 7 }, (_, index) => `page-${index}`);
  for (const [index, name] of names.entries()) {
    await create(name, inDatabase(['main', 'second', 'third'][index % 3] ?? ''));
  }
  const pages: string[][] = [];
  let NextToken: unknown;
  do {
    const input = { QueueNamePrefix: 'page-', MaxResults: 3, NextToken };
    const { output } = await call(url, 'ListQueues', input);
    pages.push((output['QueueUrls'] as string[]).map((found) => found.split('/').at(-1) ?? ''));
    NextToken = output['NextToken'];
  } while (NextToken !== undefined);
  expect(pages).toEqual([names.slice(0, 3), names.slice(3, 6), names.slice(6)]);
});

it('finds a queue that lives elsewhere by now', async () => {
  const QueueUrl = await create('wanderer', inDatabase('second'));
  await send(url, QueueUrl, 'before');
  await second.pool.query(`select trunkline.delete_queue('wanderer')`);
  await main.pool.query(`select trunkline.create_queue('wanderer')`);
  await send(url, QueueUrl, 'after');
  expect(await receive(otherUrl, QueueUrl)).toMatchObject([{ Body: 'after' }]);
});

it('keeps the name of a deleted queue in its database for a minute, as others may be creating it there', async () => {
  const QueueUrl = await create('short-lived', inDatabase('second'));
  const deleteIt = async () => {
    expect(await statusOf('DeleteQueue', { QueueUrl })).toBe(200);
    expect(await statusOf('SendMessage', { QueueUrl, MessageBody: 'x' })).toBe(400);
  };
  await deleteIt();
  await create('short-lived', inDatabase('third'));
  expect(await homesOf('short-lived')).toEqual(['second']);
  await deleteIt();
  await letMinutePass();
  await create('short-lived', inDatabase('third'));
  expect(await homesOf('short-lived')).toEqual(['third']);
});

it('does without a database that is down, and uses it as soon as it is back', async () => {
  const health = async (server = url) => await (await fetch(`${server}/health`)).json();
  const there = await create('there', inDatabase('third'));
  const here = await create('here', inDatabase('second'));
  const message = { MessageBody: 'x' };
  expect(await statusOf('SendMessage', { QueueUrl: there, ...message })).toBe(200);
  wayToThird.refuse(true);
  for (const server of [url, otherUrl]) {
    expect(await call(server, 'SendMessage', { QueueUrl: there, ...message })).toMatchObject({
      status: 503,
      output: { message: expect.stringMatching(/third.* TRUNKLINE_DATABASES/) },
    });
  }
  expect(await statusOf('SendMessage', { QueueUrl: here, ...message })).toBe(200);
  expect(await statusOf('CreateQueue', { QueueName: 'there' })).toBe(503);
  await create('new-meanwhile');
  expect(await homesOf('new-meanwhile')).not.toEqual(['third']);
  const { output } = await call(url, 'ListQueues', { QueueNamePrefix: 'here' });
  expect(output['QueueUrls']).toEqual([here]);
  expect(await health()).toEqual({
    status: 'ok',
    warnings: [expect.stringMatching(/^The queues of the database third cannot be used: /)],
  });

  const late = await open();
  onTestFinished(() => late.close());
  const poll = receive(url, there, { WaitTimeSeconds: 1 }).catch(() => []);
  wayToThird.refuse(false);
  await poll;
  await expect.poll(() => health(late.url)).toEqual({ status: 'ok' });
  await expect.poll(() => statusOf('SendMessage', { QueueUrl: there, ...message })).toBe(200);
  expect(await receive(late.url, there)).toMatchObject([{ Body: 'x' }]);
});

it('purges and deletes no queue whose old place is down, since its messages would still arrive', async () => {
  const QueueUrl = await create('arriving', inDatabase('second'));
  wayToThird.refuse(true);
  await second.pool.query(
    `update trunkline.queues set moves_from = 'third', previous_home = 'third' where name = 'arriving'`,
  );
  onTestFinished(() => wayToThird.refuse(false));
  expect(await statusOf('PurgeQueue', { QueueUrl })).toBe(503);
  expect(await statusOf('DeleteQueue', { QueueUrl })).toBe(503);
  wayToThird.refuse(false);
  await expect.poll(() => statusOf('DeleteQueue', { QueueUrl })).toBe(200);
});

it('goes on without the main database', async () => {
  const QueueUrl = await create('independent', inDatabase('second'));
  const unused = await open();
  onTestFinished(() => unused.close());
  wayToMain.refuse(true);
  onTestFinished(() => wayToMain.refuse(false));
  expect(await statusOf('SendMessage', { QueueUrl, MessageBody: 'x' })).toBe(200);
  await create('independent');
  expect(await receive(unused.url, QueueUrl)).toMatchObject([{ Body: 'x' }]);
  expect(await statusOf('DeleteQueue', { QueueUrl })).toBe(200);
});

// The last test, because it closes the servers that are open without keys.
it('accepts an access key that it knows, without the main database', async () => {
  const guarded = await open({
    access: { rootKey: undefined, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  onTestFinished(() => guarded.close());
  const client = jsonClient(guarded.url, await new TestKeys(main).issue());
  onTestFinished(() => client.destroy());
  const { QueueUrl } = await client.createQueue({ QueueName: 'signed', ...inDatabase('second') });
  wayToMain.refuse(true);
  onTestFinished(() => wayToMain.refuse(false));
  // Longer than a key is used without asking the database.
  await sleep(1_100);
  expect(await client.sendMessage({ QueueUrl, MessageBody: 'x' })).toHaveProperty('MessageId');
});
