import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { type IncomingMessage, request, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { Hono } from 'hono';
import { expect, it, onTestFinished, vi } from 'vitest';
import { packageDirectory, pagesDirectory } from '../../../src/config/package.ts';
import { type ConsoleHandler, createConsole } from '../../../src/entries/console/index.ts';
import { TestKeys } from '../../access/access-keys.ts';
import { hasCitus, useDatabase } from '../../support/database.ts';
import { createQueue, receive, send } from '../../support/sql-api-calls.ts';
import { admin, path, startApplication } from './application.ts';

/** The console as a guest in an application's process and database. */

const database = useDatabase();
const empty = useDatabase({ isMigrated: false });
const { pool } = database;

async function listConnections(): Promise<string[]> {
  const { rows } = await pool.query(
    `select query from pg_stat_activity
    where datname = current_database() and backend_type = 'client backend' and application_name <> 'trunkline test'`,
  );
  return rows.map(({ query }) => query);
}

it('connects on the first request, and uses at most two connections', async () => {
  const queue = await createQueue(pool);
  const { url, call } = await startApplication(database.url);
  await (await fetch(url)).text();
  expect(await listConnections()).toEqual([]);
  const responses = await Promise.all([
    call('actions/ReceiveMessage', { QueueUrl: queue, WaitTimeSeconds: 1 }),
    ...['health', 'topics', 'schedules', ...Array(15).fill('queues')].map((route) => call(route)),
  ]);
  expect(responses.filter(({ ok }) => !ok)).toEqual([]);
  // Idle connections stay for a minute, so this is the most that were open. On Citus, a third lists the nodes.
  expect(await listConnections()).toHaveLength(hasCitus ? 3 : 2);
});

it('never migrates, and says what the database lacks', async () => {
  const response = await (await startApplication(empty.url)).call('queues');
  expect(response.status).toBe(503);
  expect(await response.text()).toContain('call migrate()');
  const schemas = await empty.pool.query(`select from pg_namespace where nspname = 'trunkline'`);
  expect(schemas.rowCount).toBe(0);
});

it("works with the manual's grants, and records the user's name", async () => {
  const role = `console_${randomBytes(4).toString('hex')}`;
  await pool.query(`create role ${role} login password 'console'`);
  onTestFinished(async () => void (await pool.query(`drop owned by ${role}; drop role ${role}`)));
  const url = Object.assign(new URL(database.url), { username: role, password: 'console' });
  const { call } = await startApplication(url.href);
  expect(await (await call('queues')).text()).toContain('must own the schema');

  const manual = await readFile(join(packageDirectory, 'docs/reference/console.md'), 'utf8');
  const grants = manual.match(/^(grant|select) .*jobs_console.*;$/gm) ?? [];
  await pool.query(grants.join('').replaceAll('jobs_console', role));
  await pool.query(`select trunkline.create_queue('other');
    select trunkline.create_schedule('of-the-owner', queue_name => 'other', cron => '0 0 * * *', message_body => '{}')`);
  const queue = 'granted';
  const changes: [route: string, body: object][] = [
    ['actions/CreateQueue', { QueueName: queue }],
    ['actions/SendMessage', { QueueUrl: queue, MessageBody: 'order 1' }],
    [`queues/${queue}/pause`, {}],
    [`queues/${queue}/pause-group`, { messageGroupId: 'tenant' }],
    [`queues/${queue}/archive`, { retentionSeconds: 3_600 }],
    [`queues/${queue}/limits`, { maxInFlight: 5 }],
    [
      `queues/${queue}/messages/redrive`,
      { filter: {}, to: 'other', keepsIds: true, isDryRun: false },
    ],
    ['queues/other/messages/discard', { filter: {}, isDryRun: false }],
    ['schedules/create', { name: 'daily', queueName: queue, cron: '0 0 * * *', messageBody: '{}' }],
    ['schedules/pause', { name: 'of-the-owner' }],
    ['schedules/update', { name: 'of-the-owner', cron: '0 1 * * *' }],
    ['actions/PurgeQueue', { QueueUrl: queue }],
  ];
  for (const [route, body] of changes) {
    const response = await call(route, body);
    expect(response.status, `${route}: ${await response.text()}`).toBe(200);
  }
  const edited = await pool.query(
    `select cron, created_by from trunkline.schedules where name = 'of-the-owner'`,
  );
  expect(edited.rows).toEqual([{ cron: '0 1 * * *', created_by: null }]);
  const byId = '/messages?id=00000000-0000-4000-8000-000000000000';
  const tabs = [
    '',
    byId,
    '/messages?text=a',
    '/events',
    '/history',
    '/archive',
    '/dead-letter-reasons',
  ];
  for (const route of [
    'queues',
    'schedules',
    'health',
    ...tabs.map((tab) => `queues/other${tab}`),
  ]) {
    const response = await call(route);
    expect(await response.text(), route).not.toMatch(/denied|denying/i);
    expect(response.status, route).toBe(200);
  }
  const { rows } = await pool.query(
    'select action, actor from trunkline.queue_events where login_role = $1',
    [role],
  );
  // A send is no event.
  expect(rows).toHaveLength(changes.length - 1);
  for (const { action, actor } of rows) {
    expect(actor, action).toBe(admin.name);
  }
});

it('shows the account that the library would use', async () => {
  const url = new URL(database.url);
  url.searchParams.set('options', '-ctrunkline.account_id=123456789012');
  const response = await (await startApplication(url.href)).call('session');
  expect(await response.json()).toMatchObject({ accountId: '123456789012', userName: admin.name });
});

it("does not report the servers' access keys as unusable", async () => {
  await new TestKeys(database).issue();
  const findings = await (await (await startApplication(database.url)).call('health')).text();
  expect(findings).toContain('autovacuum');
  expect(findings).not.toContain('TRUNKLINE_ENCRYPTION_KEY');
});

it("does not plan connections for a server's pools", async () => {
  const response = await (await startApplication(database.url)).call('health');
  const { findings } = (await response.json()) as { findings: unknown[] };
  expect(findings).toContainEqual({
    level: 'ok',
    about: 'connections',
    text: expect.stringMatching(/in use \(max_connections\), \d+ by other clients\.$/),
  });
});

/** Returns a queue whose download is too large for the buffers on its way. */
async function createLargeQueue(): Promise<string> {
  const queue = await createQueue(pool);
  await pool.query(
    `select trunkline.send_message($1, repeat('x', 50000)) from generate_series(1, 300)`,
    [queue],
  );
  return queue;
}

function watchLog(): unknown {
  const write = vi.spyOn(process.stderr, 'write');
  onTestFinished(() => write.mockRestore());
  return write;
}

// Vitest fails the run on an uncaught exception or an unhandled rejection, which would end an application.
it('survives an aborted upload, download and long poll', async () => {
  const log = watchLog();
  const [large, idle] = [await createLargeQueue(), await createQueue(pool)];
  const { server, url, call } = await startApplication(database.url);
  const abort = async (route: string, body: string | undefined, length = body?.length) => {
    const headers = { 'content-type': 'application/json', 'content-length': length };
    const sent = request(`${url}/api/${route}`, body ? { method: 'POST', headers } : {});
    sent.on('error', () => {}).write(body ?? '');
    const [, response] = await once(server, 'request');
    // Another request gives this one time to reach its handler.
    await (body ? call('queues') : once(sent.end(), 'response'));
    sent.destroy();
    await once(response, 'close');
  };
  await abort('actions/SendMessage', '{"QueueUrl":', 1_000);
  await abort(`queues/${large}/messages.ndjson`, undefined);
  await abort('actions/ReceiveMessage', JSON.stringify({ QueueUrl: idle, WaitTimeSeconds: 20 }));

  // A poll that still waited would be woken by this send, and would hide the message.
  await call('actions/SendMessage', { QueueUrl: idle, MessageBody: 'for a worker' });
  expect((await call('queues')).status).toBe(200);
  await expect.poll(() => receive(pool, idle)).toMatchObject([{ receive_count: 1 }]);
  expect(log).not.toHaveBeenCalled();
});

it('survives an application that has already responded', async () => {
  const responses = new WeakMap<IncomingMessage, ServerResponse>();
  const { server, url } = await startApplication(database.url, (given) => {
    responses.get(given)?.writeHead(302, { location: '/login' }).end();
    return undefined;
  });
  server.prependListener('request', (given, response) => responses.set(given, response));
  expect((await fetch(url, { redirect: 'manual' })).status).toBe(302);
});

function openHandler(): ConsoleHandler<unknown> {
  const handler = createConsole({ databaseUrl: database.url, path, authorize: () => admin });
  onTestFinished(() => handler.close());
  return handler;
}

it('returns a Response to Hono, even after a middleware has read the body', async () => {
  const queue = await createQueue(pool);
  await send(pool, queue, 'first');
  const app = new Hono()
    .use(async (context, next) => {
      if (context.req.query('parsed')) {
        await context.req.json();
      }
      await next();
    })
    .all(`${path}/*`, openHandler());
  for (const query of ['', '?parsed=true']) {
    const response = await app.request(`${path}/api/actions/SendMessage${query}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', origin: 'http://localhost' },
      body: JSON.stringify({ QueueUrl: queue, MessageBody: 'Grüße' }),
    });
    expect(response.status).toBe(200);
  }
  const download = await app.request(`${path}/api/queues/${queue}/messages.ndjson`);
  expect((await download.text()).match(/first|Grüße/g)).toEqual(['first', 'Grüße', 'Grüße']);
  const etag =
    (await app.request(`${path}/icon.svg`, { method: 'HEAD' })).headers.get('etag') ?? '';
  const cached = await app.request(`${path}/icon.svg`, { headers: { 'if-none-match': etag } });
  expect(cached.status).toBe(304);
});

it.runIf(existsSync('/proc/self/fd'))('closes the file behind a canceled Response', async () => {
  const log = watchLog();
  const handler = openHandler();
  const script = (await readdir(`${pagesDirectory}/assets`)).find((name) => name.endsWith('.js'));
  const download = `api/queues/${await createLargeQueue()}/messages.ndjson`;
  for (const address of [`assets/${script}`, download]) {
    const response: Response = await handler(new Request(`http://localhost${path}/${address}`));
    const chunks = response.body?.getReader();
    expect((await chunks?.read())?.done).toBe(false);
    await chunks?.cancel();
  }
  const listOpenFiles = async (): Promise<string> => {
    const descriptors = await readdir('/proc/self/fd');
    const targets = descriptors.map((one) => readlink(`/proc/self/fd/${one}`).catch(() => ''));
    return (await Promise.all(targets)).join();
  };
  await expect.poll(listOpenFiles).not.toContain(script);
  expect(log).not.toHaveBeenCalled();
});
