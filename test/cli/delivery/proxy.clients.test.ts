import { once } from 'node:events';
import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import https from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TunnelAgent } from '../../../src/cli/proxy.ts';
import { createCertificate, writeCertificate } from '../../support/certificates.ts';
import { nightly } from '../../support/run-length.ts';
import { startEndpoint, useDeliveries } from './deliveries.ts';

/** This file is among the tests of clients because those run on a Node.js that supports proxies. */

const { fill, stored, emptied, start } = useDeliveries();
const certificate = await createCertificate();
const password = 'proxy-secret';

type Behavior = 'forwards' | 'refuses' | 'is slow' | 'is silent' | 'stalls';

/** Starts an endpoint and a proxy on loopback. The environment replaces every proxy setting of the machine. */
async function startBehindProxy(
  protocol: string,
  behavior: Behavior = 'forwards',
  respond?: Parameters<typeof startEndpoint>[0],
) {
  const endpoint = await startEndpoint(respond, protocol === 'https' ? certificate : undefined);
  const target = { host: '127.0.0.1', port: Number(new URL(endpoint.url).port) };
  const logins: unknown[] = [];
  const sockets: Duplex[] = [];
  const server = http.createServer((request, response) => {
    const { method, headers, url = '' } = request;
    logins.push(headers['proxy-authorization']);
    if (behavior === 'refuses') {
      response.writeHead(407).end();
      return;
    }
    const onward = http.request({ ...target, method, headers, path: url, agent: false }, (answer) =>
      answer.pipe(response.writeHead(Number(answer.statusCode), answer.headers)),
    );
    request.pipe(onward).on('error', () => response.destroy());
  });
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  server.on('connect', async ({ headers }: IncomingMessage, socket: Duplex) => {
    logins.push(headers['proxy-authorization']);
    if (behavior === 'refuses') {
      // The connection stays open for a second request with another login.
      socket.write('HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n');
      socket.on('end', () => socket.destroy()).resume();
    } else if (behavior !== 'is silent') {
      await sleep(behavior === 'is slow' ? 1_500 : 0);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      if (behavior !== 'stalls') {
        pipeline(socket, connect(target), socket, () => {});
      }
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) {
      socket.destroy();
    }
  });
  const url = `http://shop:${password}@127.0.0.1:${(server.address() as AddressInfo).port}`;
  const environment = {
    NODE_USE_ENV_PROXY: '1',
    NODE_OPTIONS: '',
    NODE_EXTRA_CA_CERTS: (await writeCertificate(certificate)).certFile,
    HTTP_PROXY: url,
    HTTPS_PROXY: url,
    NO_PROXY: '',
    http_proxy: '',
    https_proxy: '',
    no_proxy: '',
  };
  return { endpoint, logins, sockets, environment };
}

let lastQueue = 0;

async function queueWithMessage(): Promise<string> {
  const name = `proxied-${++lastQueue}`;
  await fill(name, ['one'], { maxReceiveCount: 1 });
  return name;
}

async function wordsOf(command: string, url: string): Promise<string[]> {
  const queueUrl = `${url}/000000000000/orders`;
  return command === 'copy'
    ? ['copy', '--from', url, '--to', url.replace('127.0.0.1', 'localhost')]
    : [command, await queueWithMessage(), command === 'push' ? '--url' : '--to', queueUrl];
}

const hasProxies = process.allowedNodeEnvironmentFlags.has('--use-env-proxy');

describe.each(['push', 'relay', 'copy'])('%s', (command) => {
  it.each([
    ['https', {}, true],
    ['https', { NO_PROXY: '127.0.0.1' }, false],
    ...nightly(['http', {}, true], ['http', { NODE_USE_ENV_PROXY: '' }, false]),
  ] as const)('follows Node.js over %s with %o', async (protocol, settings, isProxied) => {
    const { endpoint, logins, environment } = await startBehindProxy(protocol);
    start(await wordsOf(command, endpoint.url), { ...environment, ...settings });
    await expect.poll(() => endpoint.requests.length).toBeGreaterThan(0);
    expect(logins[0]).toBe(
      isProxied && hasProxies ? `Basic ${btoa(`shop:${password}`)}` : undefined,
    );
  });

  it.runIf(hasProxies)('reports a refused tunnel without the password', async () => {
    const { endpoint, environment } = await startBehindProxy('https', 'refuses');
    const { output } = start(await wordsOf(command, endpoint.url), environment);
    await expect.poll(output, { timeout: 30_000 }).toContain('407 Proxy Authentication');
    expect(output()).not.toContain(password);
  });
});

it.runIf(hasProxies).each(['stalls', ...nightly('refuses', 'is silent')] as const)(
  'copy ends if the proxy %s',
  async (behavior) => {
    const { endpoint, environment } = await startBehindProxy('https', behavior);
    const words = [...(await wordsOf('copy', endpoint.url)), '--timeout', '2'];
    expect(await start(words, environment).ended).toBe(1);
  },
);

it.runIf(hasProxies).each(['push', 'relay'])('%s closes a refused tunnel', async (command) => {
  const { endpoint, sockets, environment } = await startBehindProxy('https', 'refuses');
  const { child } = start(await wordsOf(command, endpoint.url), environment);
  await expect.poll(() => sockets[0]?.destroyed).toBe(true);
  expect(child.exitCode).toBeNull();
});

it.runIf(hasProxies).each([
  ['a tunnel', ''],
  ['a direct connection', '127.0.0.1'],
])('The deadline for opening a tunnel spares %s that is in use', async (_, direct) => {
  const responses: ServerResponse[] = [];
  const { endpoint, environment } = await startBehindProxy('https', 'forwards', (_, response) =>
    responses.push(response),
  );
  const proxyEnv = { ...environment, NO_PROXY: direct };
  const options = { ca: certificate.cert, proxyEnv };
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const agent = new TunnelAgent(options, 60_000);
  const responded = once(https.get(endpoint.url, { agent }), 'response');
  await expect.poll(() => responses.length).toBe(1);
  vi.advanceTimersByTime(60_000);
  responses[0]?.end();
  expect(await responded).toMatchObject([{ statusCode: 200 }]);
});

it.runIf(hasProxies)('relay asks for the credentials of a role through the proxy', async () => {
  const { endpoint, logins, environment } = await startBehindProxy('https');
  start(await wordsOf('relay', endpoint.url), {
    ...environment,
    AWS_ACCESS_KEY_ID: '',
    AWS_ROLE_ARN: 'arn:aws:iam::000000000000:role/relay',
    AWS_WEB_IDENTITY_TOKEN_FILE: environment.NODE_EXTRA_CA_CERTS,
    AWS_ENDPOINT_URL_STS: endpoint.url,
  });
  await expect.poll(() => endpoint.requests[0]?.body).toContain('AssumeRoleWithWebIdentity');
  expect(logins).not.toEqual([]);
});

describe.runIf(hasProxies)('push through a proxy', () => {
  it('follows --use-env-proxy, and waits for a slow tunnel', async () => {
    const { endpoint, logins, environment } = await startBehindProxy('https', 'is slow');
    const queueName = await queueWithMessage();
    start(['push', queueName, '--url', endpoint.url], {
      ...environment,
      NODE_USE_ENV_PROXY: '',
      NODE_OPTIONS: '--use-env-proxy',
    });
    await emptied(queueName, 20_000);
    expect([logins.length, endpoint.requests.length]).toEqual([1, 1]);
  });

  it.each([['http', 'refuses'], ['https', 'stalls'], ...nightly(['https', 'is silent'])] as const)(
    'uses no attempt over %s if the proxy %s',
    async (protocol, behavior) => {
      const { endpoint, logins, environment } = await startBehindProxy(protocol, behavior);
      const queueName = await queueWithMessage();
      // A refusal that arrived after the deadline would count as a slow response.
      const timeout = behavior === 'refuses' ? '60' : '1';
      const words = ['push', queueName, '--url', endpoint.url, '--timeout', timeout];
      const { child, ended } = start(words, environment);
      await expect.poll(() => logins.length, { timeout: 20_000 }).toBeGreaterThan(1);
      child.kill('SIGTERM');
      expect(await ended).toBe(0);
      expect(await stored(`dead-${queueName}`)).toEqual([]);
    },
  );

  it('uses an attempt if the endpoint behind a tunnel is too slow', async () => {
    const { endpoint, environment } = await startBehindProxy('https', 'forwards', () => {});
    const queueName = await queueWithMessage();
    start(['push', queueName, '--url', endpoint.url, '--timeout', '1'], environment);
    await expect.poll(() => stored(`dead-${queueName}`), { timeout: 20_000 }).toHaveLength(1);
  });
});
