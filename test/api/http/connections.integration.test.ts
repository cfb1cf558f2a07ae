import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import aws4 from 'aws4';
import { expect, it, onTestFinished } from 'vitest';
import { type Config, readConfig } from '../../../src/config/config.ts';
import { createAdminApp } from '../../../src/server/admin-server.ts';
import { createCertificate, writeCertificate } from '../../support/certificates.ts';
import { useDatabase } from '../../support/database.ts';
import { inMainDatabase } from '../../support/other-databases.ts';
import { createQueue, receive, send } from '../../support/plain-requests.ts';
import { sendOnOwnConnection } from '../../support/protocol-requests.ts';
import { openServer, requiresSignatures } from '../../support/server.ts';

const database = useDatabase();

async function open(settings: Partial<Config> = {}) {
  const server = await openServer(database.url, { logLevel: 'silent', ...settings });
  onTestFinished(() => server.close());
  return server;
}

/** Its time limits are a hundredth of what they are. One that is off stays off. */
async function openImpatientServer(checkEveryMs?: number): Promise<string> {
  const { app, url } = await open();
  if (checkEveryMs !== undefined) {
    // Node.js reads the interval when the server starts to listen.
    Object.assign(app.server, { connectionsCheckingInterval: checkEveryMs }).emit('listening');
  }
  app.server.headersTimeout /= 100;
  app.server.requestTimeout /= 100;
  app.server.timeout /= 100;
  return url;
}

function connectTo(url: string, localAddress?: string): Socket {
  const { hostname, port } = new URL(url);
  const socket = connect({
    host: hostname,
    port: Number(port),
    ...(localAddress && { localAddress }),
  });
  socket.on('error', () => {});
  onTestFinished(() => {
    socket.destroy();
  });
  return socket;
}

/** Requires that the server closes the connection instead of responding. A time limit would close it later too. */
async function expectClosedOn(socket: Socket, requests: string): Promise<void> {
  const outcome = new Promise((resolve) => {
    socket.once('data', (chunk) => resolve(String(chunk)));
    socket.once('close', () => resolve('closed'));
  });
  socket.write(requests);
  expect(await outcome).toBe('closed');
}

const healthRequest = 'GET /health HTTP/1.1\r\nHost: here\r\n\r\n';

it.each(['HTTP', 'HTTPS'])('has the documented time limits over %s', async (protocol) => {
  const isSecure = protocol === 'HTTPS';
  const { app } = await open({
    statementTimeoutMs: 7_000,
    ...(isSecure && { certificateFiles: await writeCertificate(await createCertificate()) }),
  });
  const { requestTimeout, keepAliveTimeout, timeout } = app.server;
  expect([requestTimeout, keepAliveTimeout, timeout]).toEqual([60_000, 75_000, 67_000]);
  // Node.js keeps this option under a private symbol.
  const handshakeTimeouts = Object.getOwnPropertySymbols(app.server)
    .filter(({ description }) => description === 'handshake-timeout')
    .map((symbol) => Reflect.get(app.server, symbol));
  expect(handshakeTimeouts).toEqual(isSecure ? [10_000] : []);
});

it('keeps idle connections for TRUNKLINE_KEEP_ALIVE_SECONDS on both ports', async () => {
  const config = readConfig({ TRUNKLINE_KEEP_ALIVE_SECONDS: '620' });
  const { url } = await open({ keepAliveTimeoutMs: config.keepAliveTimeoutMs });
  const socket = connectTo(url);
  socket.write(healthRequest);
  expect(String(await once(socket, 'data'))).toContain('Keep-Alive: timeout=620');
  expect(createAdminApp(config).server.keepAliveTimeout).toBe(620_000);
  expect(() => readConfig({ TRUNKLINE_KEEP_ALIVE_SECONDS: '0' })).toThrow('KEEP_ALIVE_SECONDS=0');
});

/** Sends only the head of a request, and returns the status. A server that waits for the body never responds. */
async function statusBeforeBody(url: string, headers: Record<string, unknown>): Promise<number> {
  const socket = connectTo(url);
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.write(`POST / HTTP/1.1\r\n${lines.join('')}\r\n`);
  const [response] = await once(socket, 'data', { signal: AbortSignal.timeout(20_000) });
  return Number(String(response).split(' ')[1]);
}

const form = { Host: 'here', 'Content-Type': 'application/x-www-form-urlencoded' };

it('reads no body that is too long for any message', async () => {
  const { url } = await open();
  expect(await statusBeforeBody(url, { ...form, 'Content-Length': 8 * 1024 * 1024 })).toBe(413);
});

it('stops reading a chunked body once it is too long for any message', async () => {
  const socket = connectTo((await open()).url);
  const chunk = 'x'.repeat(8 * 1024 * 1024);
  socket.write(`POST / HTTP/1.1\r\nHost: here\r\nContent-Type: ${form['Content-Type']}\r\n`);
  socket.write(`Transfer-Encoding: chunked\r\n\r\n${chunk.length.toString(16)}\r\n`);
  socket.write(`${chunk}\r\n0\r\n\r\n`);
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 413 /);
});

it.each([{ 'Content-Length': 64 * 1024 + 1 }, { 'Transfer-Encoding': 'chunked' }])(
  'reads no body with %j from a client without a known key',
  async (length) => {
    const { url } = await open(requiresSignatures);
    const { headers: signed } = aws4.sign(
      { service: 'sqs', method: 'POST', headers: { ...form } },
      { accessKeyId: 'UNKNOWNUNKNOWNUNKNOWN', secretAccessKey: 'unknown' },
    );
    expect(await statusBeforeBody(url, { ...form, ...length })).toBe(403);
    expect(await statusBeforeBody(url, { ...signed, ...length })).toBe(403);
  },
);

it.each([
  { part: 'headers', begin: 'GET /health HTTP/1.1\r\nHost: here\r\nX-Slow: ' },
  {
    part: 'body',
    begin: 'POST / HTTP/1.1\r\nHost: here\r\nContent-Length: 1000\r\n\r\n',
  },
])('closes the connection of a client that sends its $part byte by byte', async ({ begin }) => {
  const socket = connectTo(await openImpatientServer(100));
  socket.write(begin);
  socket.resume();
  const sending = setInterval(() => socket.write('x'), 100);
  await once(socket, 'close');
  clearInterval(sending);
});

it('closes the connection of a client that does not read, and makes its messages visible again', async () => {
  const url = await openImpatientServer();
  const queueUrl = await createQueue(url, 'unread', inMainDatabase);
  // More than the buffers of a connection hold.
  for (let count = 0; count < 10; count += 1) {
    await send(url, queueUrl, 'x'.repeat(900_000));
  }
  const socket = connectTo(url);
  const body = JSON.stringify({ QueueUrl: queueUrl, MaxNumberOfMessages: 10 });
  socket.write(
    `POST / HTTP/1.1\r\nHost: here\r\nX-Amz-Target: AmazonSQS.ReceiveMessage\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  const countInFlight = async () => {
    const { rows } = await database.pool.query<{ count: number }>(
      'select count(*)::int as count from trunkline.in_flight_messages',
    );
    return rows[0]?.count;
  };
  await expect.poll(countInFlight).toBe(10);
  await expect.poll(countInFlight, { timeout: 60_000 }).toBe(0);
  expect(await receive(url, queueUrl)).toHaveLength(1);
});

it.each([
  { what: 'a long header', headers: { 'x-long': 'x'.repeat(20_000) } },
  {
    what: 'thousands of headers',
    headers: Object.fromEntries(Array.from({ length: 3_000 }, (_, index) => [`x-${index}`, 'x'])),
  },
])('refuses a request with $what', async ({ headers }) => {
  const { hostname, port } = new URL((await open()).url);
  expect(await sendOnOwnConnection({ hostname, port, headers })).toMatchObject({ status: 431 });
});

it('answers ten requests that come at once on a connection, and refuses further ones', async () => {
  const { url } = await open();
  const queueUrl = await createQueue(url, 'pipelined');
  const request = (parameters: string) =>
    `GET ${new URL(queueUrl).pathname}?${parameters} HTTP/1.1\r\nHost: here\r\n\r\n`;
  const send = request('Action=SendMessage&MessageBody=sent');
  const socket = connectTo(url);
  let answers = '';
  socket.on('data', (chunk) => {
    answers += chunk;
  });
  const statuses = () => [...answers.matchAll(/HTTP\/1.1 (\d+)/g)].map(([, status]) => status);
  socket.write(send.repeat(12));
  const expected = [...Array(10).fill('200'), '403', '403'];
  await expect.poll(statuses).toEqual(expected);
  // The connection goes on.
  socket.write(send);
  await expect.poll(statuses).toEqual([...expected, '200']);

  answers = '';
  socket.write(send.repeat(100));
  await expect.poll(statuses).toEqual([...Array(10).fill('200'), ...Array(90).fill('403')]);
  await expectClosedOn(connectTo(url), send.repeat(101));
});

it('closes new connections beyond the limit, and accepts them again when others have ended', async () => {
  const { connectionLimit } = readConfig({ TRUNKLINE_CONNECTION_LIMIT: '2' });
  const { url } = await open({ connectionLimit });
  const held = [connectTo(url), connectTo(url)];
  await Promise.all(held.map((socket) => once(socket, 'connect')));
  await expectClosedOn(connectTo(url), healthRequest);

  held[0]?.destroy();
  const { hostname, port } = new URL(url);
  await expect
    .poll(() => sendOnOwnConnection({ hostname, port, path: '/health' }).catch(() => undefined))
    .toMatchObject({ status: 200 });
});

// Other systems have one address on loopback.
it.runIf(process.platform === 'linux')('applies the limit to all addresses together', async () => {
  const { url } = await open({ connectionLimit: 2 });
  const held = [connectTo(url), connectTo(url)];
  await Promise.all(held.map((socket) => once(socket, 'connect')));
  await expectClosedOn(connectTo(url, '127.0.0.2'), healthRequest);
});

it.runIf(process.platform === 'linux')(
  'keeps a quarter of the connections for other addresses',
  async () => {
    const { url } = await open({ connectionLimit: 4 });
    const held = [connectTo(url), connectTo(url), connectTo(url)];
    await Promise.all(held.map((socket) => once(socket, 'connect')));
    await expectClosedOn(connectTo(url), healthRequest);

    const { hostname, port } = new URL(url);
    const other = { hostname, port, path: '/health', localAddress: '127.0.0.2' };
    expect(await sendOnOwnConnection(other)).toMatchObject({ status: 200 });
  },
);
