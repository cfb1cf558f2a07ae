import fastify from 'fastify';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Console } from '../../../src/admin/console/console.ts';
import { readConfig } from '../../../src/config/config.ts';
import { type ConsoleUser, createConsole } from '../../../src/entries/console/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue, send } from '../../support/sql-api-calls.ts';
import { admin, path, reader, startApplication } from './application.ts';

const database = useDatabase();
const { pool } = database;

/** Returns every route of the server's console, such as `POST /api/queues/:name/pause`. */
async function listRoutes(): Promise<string[]> {
  const routes: string[] = [];
  const app = fastify().addHook('onRoute', ({ method, url }) => {
    routes.push(...[method].flat().map((one) => `${one} ${url.replace(/^\/console/, '')}`));
  });
  new Console(readConfig({})).addTo(app);
  await app.ready();
  // fetch refuses to send TRACE.
  return routes.filter((route) => !route.startsWith('TRACE'));
}

/** The routes other than GET and HEAD that a reader may call. Add one only if it changes nothing. */
const readingRoutes = [
  'POST /api/actions/GetQueueAttributes',
  'POST /api/actions/GetQueueUrl',
  'POST /api/actions/ListDeadLetterSourceQueues',
  'POST /api/actions/ListMessageMoveTasks',
  'POST /api/actions/ListQueueTags',
  'POST /api/actions/ListQueues',
  'POST /api/policy/explain',
  'POST /api/topics/test-filter',
];

function muteLog(): () => string {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  return () => write.mock.calls.join();
}

it('refuses every route to nobody, and every change to a reader', {
  timeout: 240_000,
}, async () => {
  muteLog();
  const queue = await createQueue(pool);
  const { message_id: messageId } = await send(pool, queue, 'kept');
  let user: ConsoleUser | undefined;
  const { url } = await startApplication(database.url, () => user);
  const routes = await listRoutes();
  expect(routes).toEqual(
    expect.arrayContaining(['GET /*', 'POST /api/queues/:name/pause-group', ...readingRoutes]),
  );
  const groupByStatus = async (name: string): Promise<Record<number, string[]>> => {
    const groups: Record<number, string[]> = {};
    for (const route of routes) {
      const [method = '', pattern = ''] = route.split(' ');
      const address = pattern.replace(':name', name).replace(':messageId', messageId);
      const response = await fetch(url + address.replace(/:\w+|\*/g, '1'), {
        method,
        ...(method === 'POST' && { headers: { 'content-type': 'application/json' }, body: '{}' }),
      });
      await response.arrayBuffer();
      groups[response.status] = [...(groups[response.status] ?? []), route];
    }
    return groups;
  };
  const readState = async (): Promise<unknown[]> =>
    (
      await pool.query(`select queues::text from trunkline.queues
        union all select messages::text from trunkline.messages
        union all select event_log::text from trunkline.event_log`)
    ).rows;
  const before = await readState();

  expect(await groupByStatus(queue)).toEqual({ 401: routes });

  user = reader;
  const asReader = await groupByStatus(queue);
  // A mounted console has no routes to sign in and out, and the wildcard only reports unknown routes.
  const isChange = (route: string): boolean =>
    !/^(GET|HEAD) | \/api\/(session|\*)$/.test(route) && !readingRoutes.includes(route);
  expect(asReader[403]).toEqual(routes.filter(isChange));
  expect(asReader[404]).toContain('POST /api/session');
  expect(Object.keys(asReader)).toEqual(['200', '400', '403', '404']);
  expect(await readState()).toEqual(before);

  user = admin;
  expect(Object.keys(await groupByStatus('missing'))).toEqual(['200', '400', '404']);
});

it.each<[string, () => unknown, number]>([
  ['returns null', () => null, 401],
  ['resolves to false', async () => false, 401],
  ['returns true', () => true, 500],
  ['omits mayChange', () => ({ name: 'ann' }), 500],
  ['gives mayChange as a string', () => ({ name: 'ann', mayChange: 'false' }), 500],
  ['gives an empty name', () => ({ name: '', mayChange: true }), 500],
  ['throws', () => JSON.parse('secret'), 500],
  ['rejects', () => Promise.reject('secret'), 500],
])('shows nothing if authorize %s', async (_, authorize, status) => {
  const log = muteLog();
  const { url } = await startApplication(database.url, authorize as () => undefined);
  for (const address of ['/', '/icon.svg', '/api/queues']) {
    const response = await fetch(url + address);
    expect(response.status).toBe(status);
    expect(await response.text()).not.toContain('secret');
  }
  expect(log().includes('could not answer')).toBe(status === 500);
});

it('keeps the cross-site check and the content security policy', async () => {
  muteLog();
  const { url, call } = await startApplication(database.url);
  const create = async (headers: Record<string, string>): Promise<number> =>
    (await call('actions/CreateQueue', { QueueName: 'created' }, { headers })).status;
  expect(await create({ 'sec-fetch-site': 'cross-site' })).toBe(403);
  expect(await create({ 'sec-fetch-site': 'same-site' })).toBe(403);
  expect(await create({ origin: 'https://pages.example' })).toBe(403);
  expect(await create({ origin: new URL(url).origin })).toBe(200);
  for (const address of ['', '/', '/index.html', '/queues/created']) {
    const response = await fetch(url + address, { redirect: 'manual' });
    expect(response.headers.get('content-security-policy')).toContain("default-src 'self'");
    const [, script = ''] = /src="(.+?)"/.exec(await response.text()) ?? [];
    expect(new URL(script, response.url).href).toContain(`${url}/assets/`);
  }
});

it('accepts changes from the option origin, and from no other site', async () => {
  muteLog();
  const origin = 'http://jobs.example';
  const { url, call } = await startApplication(database.url, undefined, {
    origin: 'http://Jobs.example:80/',
  });
  const create = (headers: Record<string, string>): Promise<Response> =>
    call('actions/CreateQueue', { QueueName: 'created' }, { headers });
  expect((await create({ origin })).status).toBe(200);
  expect((await create({ origin: new URL(url).origin })).status).toBe(200);
  for (const headers of [
    { origin, 'sec-fetch-site': 'cross-site' },
    { origin, 'sec-fetch-site': 'same-site' },
    { origin: 'null' },
    { origin: `${origin}:8080` },
    { origin: `${origin}.pages.example` },
    { origin: 'https://jobs.example' },
    { origin: 'http://pages.example', 'x-forwarded-host': 'pages.example' },
  ]) {
    expect((await create(headers)).status, JSON.stringify(headers)).toBe(403);
  }
  const refusal = await create({ origin: `${origin}:8080` });
  expect(await refusal.text()).toContain(`That option is now ${origin}.`);
});

it('refuses a misspelled option', async () => {
  await expect(
    startApplication(database.url, undefined, { orign: 'http://jobs.example' } as never),
  ).rejects.toThrow('createConsole has no option orign.');
});

it('names the option path to a request outside of it', async () => {
  const { url } = await startApplication(database.url);
  const response = await fetch(`${url}-other/api/queues`);
  expect(response.status).toBe(404);
  expect(await response.text()).toContain(`the console is at ${path}/`);
});

it.each<[string, unknown]>([
  ['authorize', undefined],
  ['path', undefined],
  ['path', ''],
  ['path', 'jobs'],
  ['path', '/:tenant/jobs'],
  ['path', '/"><b>'],
  ['origin', 'example.com'],
  ['origin', 'localhost:3000'],
  ['origin', 'http://example.com/admin'],
  ['origin', 'http://*.example.com'],
  ['origin', 'http://ann:secret@example.com'],
  ['origin', ['http://example.com']],
  ['databaseUrl', undefined],
  ['databaseUrl', 'mysql://ann:secret@localhost/app'],
])('refuses the option %s as %j', (name, value) => {
  const options = { databaseUrl: database.url, path, authorize: () => admin, [name]: value };
  expect(() => createConsole(options)).toThrow(new RegExp(`needs ${name}(?!.*secret)`));
});
