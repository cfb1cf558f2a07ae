import { expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';
import { call, createQueue, receive, send } from '../support/plain-requests.ts';
import { openServer } from '../support/server.ts';
import { useWaitingPolls, watchRequests } from '../support/server-events.ts';

const { untilWaiting } = useWaitingPolls();

/** A database that goes away without closing connections, as when its host fails or a firewall forgets them. */

const database = useDatabase();
const proxy = useDatabaseProxy(database);

/** Shorter than in production, where it is twenty times as much. */
const statementTimeoutMs = 500;

async function openProxiedServer() {
  const server = await openServer(proxy.url, {
    poolSize: 4,
    statementTimeoutMs,
    logLevel: 'silent',
  });
  onTestFinished(() => server.close());
  return server;
}

async function health(url: string): Promise<number> {
  return (await fetch(`${url}/health`)).status;
}

async function unfoldedDeltas(): Promise<number> {
  const { rows } = await database.pool.query(
    'select count(*)::int as count from trunkline.count_deltas',
  );
  return rows[0].count;
}

it('works again soon after new connections reach the database, and is unhealthy until then', async () => {
  const server = await openProxiedServer();
  const queueUrls = await Promise.all(
    ['one', 'other'].map((name) => createQueue(server.url, name)),
  );
  const [queueUrl = ''] = queueUrls;
  await send(server.url, queueUrl);
  expect(await health(server.url)).toBe(200);

  proxy.forNewConnections = 'swallows';
  proxy.swallowPresent();
  const lost = Promise.all(
    queueUrls.map((QueueUrl) => call(server.url, 'SendMessage', { QueueUrl, MessageBody: 'lost' })),
  );
  expect(await health(server.url)).toBe(503);
  expect((await lost).map(({ status }) => status)).toEqual([503, 503]);
  const requests = watchRequests();
  const waiting = call(server.url, 'SendMessage', { QueueUrl: queueUrl, MessageBody: 'waiting' });
  await requests.untilArrived();

  proxy.forNewConnections = 'forwards';
  await waiting;
  for (const QueueUrl of queueUrls) {
    await expect
      .poll(() => call(server.url, 'SendMessage', { QueueUrl, MessageBody: 'later' }))
      .toMatchObject({ status: 200 });
  }
  expect(await health(server.url)).toBe(200);
  await expect.poll(unfoldedDeltas).toBe(0);
});

it('returns messages of SQL transactions to waiting polls over new connections', async () => {
  const server = await openProxiedServer();
  const queueUrl = await createQueue(server.url, 'polled');
  const lost = call(server.url, 'ReceiveMessage', { QueueUrl: queueUrl, WaitTimeSeconds: 20 });
  await untilWaiting(queueUrl);
  proxy.swallowPresent();
  await database.pool.query(`select trunkline.send_message('polled', 'hello')`);
  // It is given its turn by a new connection. If it takes an old one for itself, the next poll gets the message.
  const { status, output } = await lost;
  const messages =
    status === 503
      ? await receive(server.url, queueUrl, { WaitTimeSeconds: 20 })
      : output['Messages'];
  expect(messages).toMatchObject([{ Body: 'hello' }]);
});
