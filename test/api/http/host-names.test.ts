import aws4 from 'aws4';
import { describe, expect, it } from 'vitest';
import { openAdminPort } from '../../admin/console/console-port.ts';
import { testKey } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { sendOnOwnConnection } from '../../support/protocol-requests.ts';
import { requiresSignatures, useServer } from '../../support/server.ts';

const database = useDatabase();
const server = useServer(database);
const listing = '/?Action=ListQueues';
const rebound = 'rebound.example:9324';

/** Every request goes to the test's own server, whatever its Host header says. */
async function statusOf(
  url: string,
  path: string,
  headers: object,
  method = 'GET',
): Promise<number> {
  const { hostname, port } = new URL(url);
  return (await sendOnOwnConnection({ hostname, port, path, method, headers: { ...headers } }))
    .status;
}

function signedGet(url: string, host: string, signQuery = false): Promise<number> {
  const request = { host, path: listing, service: 'sqs', region: 'us-east-1', signQuery };
  const { path = '', headers = {} } = aws4.sign(request, testKey);
  return statusOf(url, path, headers);
}

const pagePost = (url: string, host: string) =>
  statusOf(url, listing, { host, origin: `http://${host}` }, 'POST');

describe('A server without keys', () => {
  it.each([
    rebound,
    'REBOUND.example.:9324',
    'localhost.rebound.example',
    '127.0.0.1.rebound.example',
    'trunkline.default.svc.rebound.example',
    'my-site.xn--p1ai',
  ])('refuses a page at %s, but no SDK and no health check', async (host) => {
    expect(await statusOf(server.url, listing, { host })).toBe(403);
    expect(await signedGet(server.url, host)).toBe(403);
    expect(await pagePost(server.url, host)).toBe(403);
    expect(await statusOf(server.url, listing, { host }, 'POST')).toBe(200);
    expect(await statusOf(server.url, '/health', { host })).toBe(200);
  });

  it.each([
    '192.0.2.1:9324',
    '[::1]:9324',
    '[::ffff:127.0.0.1]',
    'LOCALHOST:9324',
    'sqs.localhost',
    'trunkline:9324',
    'host.docker.internal:9324',
    'trunkline.shop_default',
    'trunkline.default',
    'trunkline.my-shop',
    'trunkline.shop.svc:9324',
    'trunkline.shop.svc.cluster.local.:9324',
  ])('answers as %s', async (host) => {
    expect(await statusOf(server.url, listing, { host })).toBe(200);
    expect(await signedGet(server.url, host)).toBe(200);
    expect(await signedGet(server.url, host, true)).toBe(200);
    expect(await pagePost(server.url, host)).toBe(200);
  });
});

describe('A server behind a proxy', () => {
  const settings = { baseUrl: 'https://sqs.example.com', trustedProxies: ['127.0.0.1'] };
  const proxied = useServer(database, settings);

  it('answers under the name in its base URL', async () => {
    expect(await pagePost(proxied.url, 'sqs.example.com')).toBe(200);
    expect(await pagePost(proxied.url, rebound)).toBe(403);
  });

  it.each([
    { host: rebound, 'x-forwarded-host': 'localhost' },
    { host: 'localhost', 'x-forwarded-host': rebound },
  ])('refuses %j', async (headers) => {
    expect(await statusOf(proxied.url, listing, headers)).toBe(403);
  });
});

describe('A server with keys', () => {
  const guarded = useServer(database, requiresSignatures);

  it('answers a signed GET under any name', async () => {
    expect(await signedGet(guarded.url, rebound)).toBe(200);
  });
});

describe('An admin port on loopback', () => {
  it('shows a page neither metrics nor queues', async () => {
    const url = await openAdminPort(
      database,
      {},
      {
        TRUNKLINE_ADMIN_URL: 'https://admin.example.com',
        TRUNKLINE_TRUSTED_PROXIES: '127.0.0.1',
      },
    );
    const page = { host: rebound, 'x-forwarded-host': 'localhost' };
    expect(await statusOf(url, '/metrics', page)).toBe(403);
    expect(await statusOf(url, '/console/api/queues', page)).toBe(403);
    expect(await statusOf(url, '/health/live', page)).toBe(200);
    expect(await statusOf(url, '/metrics', { host: 'admin.example.com' })).toBe(200);
    expect(await statusOf(url, '/metrics', { host: 'host.docker.internal:9325' })).toBe(200);
  });

  it('serves metrics under any name if the server has keys', async () => {
    const url = await openAdminPort(database, requiresSignatures);
    expect(await statusOf(url, '/metrics', { host: rebound })).toBe(200);
  });
});
