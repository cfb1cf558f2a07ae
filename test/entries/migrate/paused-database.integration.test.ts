import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseConnectionString } from '../../../src/config/connection-string.ts';
import { applyQueues, migrate } from '../../../src/entries/migrate/index.ts';
import { withTimeToResume } from '../../../src/postgres/connections/paused-database.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();

/** Returns the URL of a proxy that moves the clock forward before it passes on its first connection. */
async function pausedFor(seconds: number): Promise<URL> {
  const url = new URL(database.url);
  const { hostname, port } = url;
  const proxy = createServer().listen(0, '127.0.0.1');
  proxy.once('connection', () => vi.advanceTimersByTime(seconds * 1_000));
  proxy.on('connection', (client) => {
    const server = connect(Number(port), hostname).on('error', () => client.destroy());
    client.on('error', () => server.destroy());
    client.pipe(server).pipe(client);
  });
  await once(proxy, 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    vi.useRealTimers();
    proxy.close();
  });
  url.host = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  return url;
}

async function command(url: string, ...words: string[]): Promise<void> {
  const { exitCode, errors } = await runCli(words, { DATABASE_URL: url });
  if (exitCode !== 0) {
    throw new Error(errors);
  }
}

describe.each<[string, (url: string) => Promise<unknown>]>([
  ['migrate', (url) => migrate(url)],
  ['applyQueues', (url) => applyQueues(url, { queues: {} })],
  ['trunkline migrate', (url) => command(url, 'migrate')],
  ['trunkline apply', (url) => command(url, 'apply', 'examples/shop/queues.yaml')],
])('%s on a paused database', (_name, run) => {
  it('waits until it has resumed', async () => {
    const url = await pausedFor(29);
    await expect(run(url.href).then(() => 'done')).resolves.toBe('done');
  });

  it.each([
    { seconds: 30, search: '' },
    { seconds: 2, search: '?connect_timeout=2' },
  ])('names the database and the setting after $seconds seconds', async ({ seconds, search }) => {
    const url = await pausedFor(seconds);
    url.search = search;
    await expect(run(url.href)).rejects.toThrow(
      new RegExp(`${url.host}${url.pathname} .*connect_timeout`),
    );
  });
});

it.each([
  ['host=one dbname=app', '30'],
  ['postgresql://one,two/app', undefined],
  ['hostaddr=10.0.0.1,10.0.0.2', undefined],
  ['/var/run/postgresql app', undefined],
])('gives %s a connect_timeout of %s', (given, seconds) => {
  expect(parseConnectionString(withTimeToResume(given))).toEqual({
    ...parseConnectionString(given),
    connect_timeout: seconds,
  });
});
