import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import cookies from '@fastify/cookie';
import express from 'express';
import fastify, { type FastifyInstance, type FastifyReply } from 'fastify';
import { type Context, Hono } from 'hono';
import { setCookie } from 'hono/cookie';
import { cors } from 'hono/cors';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { pagesDirectory } from '../../../src/config/package.ts';
import {
  type ConsoleHandler,
  type ConsoleOptions,
  type ConsoleUser,
  createConsole,
} from '../../../src/entries/console/index.ts';
import { useDatabase } from '../../support/database.ts';
import { admin, path, reader } from './application.ts';

const database = useDatabase();

type Fetch = (address: string, options?: RequestInit) => Promise<Response>;
type Decide = () => ConsoleUser | undefined;

function mount<Given>(authorize: ConsoleOptions<Given>['authorize']): ConsoleHandler<Given> {
  const handler = createConsole({ databaseUrl: database.url, path, authorize });
  onTestFinished(() => handler.close());
  return handler;
}

async function listen(server: Server): Promise<Fetch> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
  return (address, options) => fetch(url + address, { redirect: 'manual', ...options });
}

async function listenWithFastify(
  app: FastifyInstance,
  authorize: ConsoleOptions<unknown>['authorize'],
): Promise<Fetch> {
  await app.all(`${path}*`, mount(authorize)).ready();
  return await listen(app.server);
}

/** What the application sets on all its responses. */
const ownHeaders = {
  'x-request-id': 'seven',
  vary: 'Origin',
  'cache-control': 'public, max-age=60',
  'content-security-policy': 'default-src *',
  'x-frame-options': 'SAMEORIGIN',
};

function startWithHono(decide: Decide, app: Hono): Fetch {
  app.use(async (context, next) => {
    setCookie(context, 'early', '1');
    for (const [name, value] of Object.entries(ownHeaders)) {
      context.header(name, value);
    }
    await next();
  });
  const handler = mount((context: Context) => {
    setCookie(context, 'login', 'renewed');
    return decide();
  });
  app.all(`${path}/*`, handler);
  return async (address, options) => await app.request(path + address, options);
}

/** Each sets the cookie `early` and its own headers before the handler, and renews `login` in `authorize`. */
const applications: Record<string, (decide: Decide) => Fetch | Promise<Fetch>> = {
  'node:http'(decide) {
    const handler = mount((_, response: ServerResponse) => {
      response.appendHeader('set-cookie', 'login=renewed');
      return decide();
    });
    const headers = new Headers({ ...ownHeaders, 'set-cookie': 'early=1' });
    return listen(createServer((request, reply) => handler(request, reply.setHeaders(headers))));
  },
  Express(decide) {
    const app = express().use((_, response, next) => {
      response.cookie('early', '1').set(ownHeaders);
      next();
    });
    const handler = mount((request: express.Request) => {
      request.res?.cookie('login', 'renewed');
      return decide();
    });
    return listen(createServer(app.use(path, handler)));
  },
  Fastify(decide) {
    const app = fastify().register(cookies);
    app.addHook('onRequest', async (_, reply) => {
      reply.header('set-cookie', 'early=1').headers(ownHeaders);
    });
    return listenWithFastify(app, (_, reply: FastifyReply) => {
      reply.setCookie('login', 'renewed');
      return decide();
    });
  },
  // Session plugins save the session, and set its cookie, in such a hook.
  'Fastify with an onSend hook'(decide) {
    const app = fastify().addHook('onSend', async (_, reply) => {
      await setImmediate();
      reply.header('set-cookie', ['early=1', 'login=renewed']).headers(ownHeaders);
    });
    return listenWithFastify(app, decide);
  },
  Hono: (decide) => startWithHono(decide, new Hono()),
  // This middleware creates the context's response, whose headers Hono prefers to a handler's.
  'Hono with cors()': (decide) => startWithHono(decide, new Hono().use(cors())),
};

const asBrowser = { headers: { accept: 'text/html,*/*;q=0.8' } };

function fail(): never {
  throw new Error('secret');
}

function muteLog(): void {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
}

it.each(Object.entries(applications))(
  "keeps the cookies and headers of %s, and the console's security headers",
  async (_, start) => {
    muteLog();
    let decide: Decide = () => admin;
    const get = await start(() => decide());
    const script = (await readdir(`${pagesDirectory}/assets`)).find((name) => name.endsWith('.js'));
    const etag = (await get('/icon.svg', { method: 'HEAD' })).headers.get('etag') ?? '';
    const cases: [Decide, string, RequestInit, number, string][] = [
      [() => admin, '/', asBrowser, 200, 'trunkline-root'],
      [() => admin, '/', { method: 'HEAD' }, 200, ''],
      [() => admin, `/assets/${script}`, {}, 200, 'trunkline-root'],
      [() => admin, '/icon.svg', { headers: { 'if-none-match': etag } }, 304, ''],
      [() => admin, '/api/session', {}, 200, admin.name],
      [() => reader, '/api/queues/mail/pause', { method: 'POST' }, 403, 'AccessDenied'],
      [() => undefined, '/', asBrowser, 401, '<h1>'],
      [() => undefined, '/api/session', {}, 401, 'SignedOut'],
      [fail, '/api/session', {}, 500, 'InternalFailure'],
    ];
    for (const [verdict, address, options, status, text] of cases) {
      decide = verdict;
      const response = await get(address, options);
      const { headers } = response;
      expect(
        {
          ...Object.fromEntries(headers),
          status: response.status,
          text: await response.text(),
          cookies: headers.getSetCookie().map((cookie) => cookie.split(';')[0]),
        },
        `${status} ${address}`,
      ).toMatchObject({
        status,
        text: expect.stringContaining(text),
        cookies: ['early=1', 'login=renewed'],
        'x-request-id': 'seven',
        vary: expect.stringContaining('Origin'),
        'cache-control': expect.stringMatching(/^(private|no-store)/),
        'content-security-policy': expect.stringContaining("frame-ancestors 'none'"),
        'x-frame-options': 'DENY',
      });
    }
  },
);

it('returns a Response to which Next.js can add cookies', async () => {
  for (const user of [admin, undefined]) {
    const handler = mount(() => user);
    const request = new Request(`http://localhost${path}`);
    const response: Response = await handler(request, { params: Promise.resolve({}) });
    response.headers.append('set-cookie', 'login=renewed');
    expect(response.headers.getSetCookie()).toEqual(['login=renewed']);
  }
});

describe('A redirect in authorize', () => {
  it('is kept on Fastify', async () => {
    const app = fastify().addHook('onSend', () => setImmediate());
    const get = await listenWithFastify(app, (_, reply: FastifyReply) => {
      reply.redirect('/login');
      return undefined;
    });
    const { status, headers } = await get('/');
    expect([status, headers.get('location')]).toEqual([302, '/login']);
  });

  it('is kept on Hono', async () => {
    const handler = mount((context: Context) => {
      context.res = context.redirect('/login');
      return undefined;
    });
    const { status, headers } = await new Hono().all('*', handler).request(path);
    expect([status, headers.get('location')]).toEqual([302, '/login']);
  });
});

it("gives Fastify's hooks its JSON as a string", async () => {
  const app = fastify().addHook('onSend', async (_request, _reply, payload: string) =>
    JSON.stringify({ ...JSON.parse(payload), requestId: 7 }),
  );
  const response = await (await listenWithFastify(app, () => admin))('/api/session');
  expect([response.status, await response.json()]).toMatchObject([200, { requestId: 7 }]);
});

describe("A hook that rewrites Fastify's JSON", () => {
  type Rewrite = (json: string, reply: FastifyReply) => unknown;
  const wrap = (json: string): string => `{"code":0,"message":"OK","data":${json}}`;

  function start(rewrite: Rewrite) {
    const app = fastify().addHook('onSend', async (_, reply, payload) => {
      await setImmediate();
      reply.header('set-cookie', 'login=renewed');
      return typeof payload === 'string' ? rewrite(payload, reply) : payload;
    });
    return listenWithFastify(app, () => admin);
  }

  function compress(json: string, reply: FastifyReply): Readable {
    reply.header('content-encoding', 'gzip').removeHeader('content-length');
    return Readable.from([gzipSync(json)]);
  }

  it.each<[string, Rewrite]>([
    ['masks', (json) => json.replace(admin.name, '***')],
    ['removes', (json) => JSON.stringify({ ...JSON.parse(json), userName: undefined, id: 7 })],
    ['masks and compresses', (json, reply) => compress(json.replace(admin.name, '***'), reply)],
  ])('still hides a value that it %s', async (_, rewrite) => {
    const session = await (await (await start(rewrite))('/api/session')).json();
    expect(session).toMatchObject({ isMounted: true });
    expect(JSON.stringify(session)).not.toContain(admin.name);
  });

  it('is sent as it is, with its headers', async () => {
    const response = await (await start(wrap))('/api/session');
    expect(await response.json()).toMatchObject({ data: { userName: admin.name } });
    expect(response.headers.getSetCookie()).toEqual(['login=renewed']);
  });
});

it("lets Fastify report a session that cannot be saved, in place of the console's response", async () => {
  const app = fastify().addHook('onSend', async (_, reply) => {
    await setImmediate();
    if (reply.statusCode === 200) {
      throw new Error('The session store is down.');
    }
  });
  const response = await (await listenWithFastify(app, () => admin))('/api/session');
  expect(response.status).toBe(500);
  expect(await response.json()).toMatchObject({ message: 'The session store is down.' });
});

it.each<[Decide, number, string]>([
  [() => undefined, 401, 'SignedOut'],
  [fail, 500, 'InternalFailure'],
])('gives a browser a page, and the API JSON (%#)', async (decide, status, code) => {
  muteLog();
  const get = await listen(createServer(mount(decide)));
  for (const address of ['', '/', '/queues/api/messages?text=/api/']) {
    const response = await get(address, asBrowser);
    expect(response.status).toBe(status);
    expect(response.headers.get('content-type')).toBe('text/html; charset=utf-8');
    expect(await response.text()).not.toContain('secret');
  }
  for (const response of [await get('/api/queues', asBrowser), await get('/')]) {
    expect(response.status).toBe(status);
    expect(await response.json()).toMatchObject({ code });
  }
});
