import { once } from 'node:events';
import { type AddressInfo, createServer, Socket } from 'node:net';
import { SQSClient } from '@aws-sdk/client-sqs';
import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { PgConnections } from '../../../src/client/consumer/database/pools/pg-connections.ts';
import { SqsSource } from '../../../src/client/index.ts';

it.each([
  { options: {}, timeoutMs: 30_000 },
  { options: { connectionTimeoutMillis: 90_000 }, timeoutMs: 90_000 },
])('frees the pool slot of a hung login after $timeoutMs ms', async ({ options, timeoutMs }) => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    vi.useRealTimers();
    silent.close();
  });
  const { port } = silent.address() as AddressInfo;
  const socket = new Socket();
  const login = { host: '127.0.0.1', port, user: 'app', password: 'secret' };
  const pool = new Pool({ ...login, ...options, stream: () => socket });

  const outcome = new PgConnections(pool)
    .transaction(async () => {}, new AbortController())
    .catch(String);
  await once(silent, 'connection');
  // The next timer need not be the pool's, because the files of a worker share the global timers.
  vi.advanceTimersByTime(timeoutMs - 1);
  expect(socket.destroyed).toBe(false);
  vi.advanceTimersByTime(1);

  expect(socket.destroyed).toBe(true);
  expect(await outcome).toContain('timeout');
  expect(pool.totalCount).toBe(0);
  await pool.end();
});

it('tells the caller to pass an SQS instead of an SQSClient', () => {
  const endpoint = 'http://127.0.0.1:9324';
  const credentials = { accessKeyId: 'any', secretAccessKey: 'any' };
  const client = new SQSClient({ endpoint, credentials, region: 'us-east-1' });
  // @ts-expect-error JavaScript callers get no compile error.
  expect(() => new SqsSource(client, `${endpoint}/000000000000/orders`)).toThrow('new SQS(');
});
