import { randomUUID } from 'node:crypto';
import { connect } from 'node:net';
import type { PoolClient } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CommitWatcher } from '../../../src/core/watcher/commit-watcher.ts';
import { DueChecks } from '../../../src/engine/polling/due-checks.ts';
import { WaitingPolls } from '../../../src/engine/polling/waiting-polls.ts';
import { useDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { call, createQueue, receive, send } from '../../support/plain-requests.ts';
import { runLength } from '../../support/run-length.ts';
import { openServer, useServer } from '../../support/server.ts';
import { unlimitedWait, useWaitingPolls, watchRequests } from '../../support/server-events.ts';

const { untilWaiting } = useWaitingPolls();

const database = useDatabase();
const server = useServer(database, { poolSize: 10 });

/** Connections of the server, without that of its watcher and those of this test. */
async function serverConnections(): Promise<{ state: string }[]> {
  const { rows } = await database.pool.query<{ state: string }>(
    `select state from pg_stat_activity
    where datname = current_database()
      and application_name not in ('trunkline test', 'trunkline watcher')`,
  );
  return rows;
}

describe('Clients that wait for messages', () => {
  it('serves many waiting clients over a pool of ten connections, and other requests meanwhile', async () => {
    const queueUrl = await createQueue(server.url, 'popular');
    const otherUrl = await createQueue(server.url, 'other');
    const WaitTimeSeconds = unlimitedWait();
    const clients = runLength({ quick: 100, full: 500 });
    const polls = Promise.all(
      Array.from({ length: clients }, () => receive(server.url, queueUrl, { WaitTimeSeconds })),
    );
    // Awaited in the end; a failure before that is not to be reported apart.
    polls.catch(() => {});
    await untilWaiting(queueUrl, clients);
    await send(server.url, otherUrl, 'hello');
    expect(await receive(server.url, otherUrl)).toMatchObject([{ Body: 'hello' }]);
    const connections = await serverConnections();
    expect(connections.length).toBeLessThanOrEqual(10);
    expect(connections.filter(({ state }) => state !== 'idle').length).toBeLessThanOrEqual(2);

    for (let batch = 0; batch < clients / 10; batch += 1) {
      const Entries = Array.from({ length: 10 }, (_, index) => ({
        Id: `${index}`,
        MessageBody: `${batch * 10 + index}`,
      }));
      await call(server.url, 'SendMessageBatch', { QueueUrl: queueUrl, Entries });
      await untilWaiting(queueUrl, clients - 10 * (batch + 1));
    }
    const answers = await polls;
    const bodies = answers.flatMap((messages) => messages.map(({ Body }) => Body));
    expect(bodies).toHaveLength(clients);
    expect(new Set(bodies).size).toBe(clients);
  });

  it.each(['the same server', 'another server', 'an SQL transaction'])(
    'returns a message to a client that waits, from %s',
    async (sender) => {
      const queueUrl = await createQueue(server.url, randomUUID());
      const other = await openServer(database.url, { poolSize: 2 });
      try {
        for (let round = 1; round <= 3; round += 1) {
          const poll = receive(server.url, queueUrl, {
            WaitTimeSeconds: 20,
            VisibilityTimeout: 600,
          });
          await untilWaiting(queueUrl);
          if (sender === 'the same server') {
            await send(server.url, queueUrl);
          } else if (sender === 'another server') {
            await send(other.url, queueUrl);
          } else {
            await sendBySql(queueUrl);
          }
          expect(await poll).toHaveLength(1);
        }
      } finally {
        await other.close();
      }
    },
  );

  it.each([
    { limit: 10, group: undefined, wakes: 0 },
    { limit: 1, group: undefined, wakes: 1 },
    { limit: 10, group: 'tenant', wakes: 1 },
  ])(
    'wakes $wakes more after one message of the group $group, asked for $limit',
    async ({ limit, group, wakes }) => {
      const watch = vi.spyOn(CommitWatcher.prototype, 'watch').mockReturnValue();
      const start = vi.spyOn(DueChecks.prototype, 'start').mockReturnValue();
      const wake = vi.spyOn(WaitingPolls.prototype, 'wake');
      const own = await openServer(database.url, { poolSize: 2 });
      onTestFinished(async () => {
        await own.close();
        for (const spy of [watch, start, wake]) {
          spy.mockRestore();
        }
      });
      const QueueUrl = await createQueue(own.url, randomUUID());
      const options = { WaitTimeSeconds: 20, MaxNumberOfMessages: limit };
      const poll = receive(own.url, QueueUrl, options);
      await untilWaiting(QueueUrl);
      wake.mockClear();
      await call(own.url, 'SendMessage', { QueueUrl, MessageBody: 'x', MessageGroupId: group });
      expect(await poll).toHaveLength(1);
      // The send is the first wake.
      expect(wake).toHaveBeenCalledTimes(1 + wakes);
    },
  );

  it('wakes the next poll after a retried message, since others may become due', async () => {
    const QueueUrl = await createQueue(server.url, randomUUID());
    await call(server.url, 'SendMessage', { QueueUrl, MessageBody: 'x' });
    await receive(server.url, QueueUrl, { VisibilityTimeout: 0 });
    const wake = vi.spyOn(WaitingPolls.prototype, 'wake');
    const commit = vi.spyOn(WaitingPolls.prototype, 'onCommit').mockReturnValue();
    onTestFinished(() => {
      wake.mockRestore();
      commit.mockRestore();
    });
    const options = { WaitTimeSeconds: 20, MaxNumberOfMessages: 10 };
    expect(await receive(server.url, QueueUrl, options)).toHaveLength(1);
    expect(wake).toHaveBeenCalled();
  });

  it('returns a message of an SQL transaction when it commits, not earlier', async () => {
    const queueUrl = await createQueue(server.url, randomUUID());
    const poll = receive(server.url, queueUrl, { WaitTimeSeconds: 20 });
    await sendBySql(queueUrl, async () => {
      expect(await receive(server.url, queueUrl)).toEqual([]);
      await untilWaiting(queueUrl);
    });
    expect(await poll).toHaveLength(1);
  });

  it('returns no message of an SQL transaction that is rolled back', async () => {
    const queueUrl = await createQueue(server.url, randomUUID());
    const poll = receive(server.url, queueUrl, { WaitTimeSeconds: 1 });
    await sendBySql(queueUrl, async (client) => {
      await client.query('rollback');
      await client.query('begin');
    });
    expect(await poll).toEqual([]);
  });
});

describe('A client that hangs up', () => {
  it('gives no message to a waiting client that hung up', async () => {
    const queueUrl = await createQueue(server.url, randomUUID());
    const hangUp = new AbortController();
    const polls = [1, 2, 3].map(() =>
      receive(server.url, queueUrl, { WaitTimeSeconds: 20 }, hangUp.signal),
    );
    await untilWaiting(queueUrl, 3);
    hangUp.abort();
    expect((await Promise.allSettled(polls)).map(({ status }) => status)).toEqual([
      'rejected',
      'rejected',
      'rejected',
    ]);
    await untilWaiting(queueUrl, 0);
    await send(server.url, queueUrl);
    expect(await receive(server.url, queueUrl)).toMatchObject([
      { Attributes: { ApproximateReceiveCount: '1' } },
    ]);
  });

  it('gives a message to those who still wait when one client hangs up', async () => {
    const queueUrl = await createQueue(server.url, randomUUID());
    const hangUp = new AbortController();
    const gone = Promise.allSettled(
      [1, 2, 3].map(() => receive(server.url, queueUrl, { WaitTimeSeconds: 20 }, hangUp.signal)),
    );
    await untilWaiting(queueUrl, 3);
    const waiting = receive(server.url, queueUrl, { WaitTimeSeconds: 20 });
    await untilWaiting(queueUrl, 4);
    hangUp.abort();
    await gone;
    await send(server.url, queueUrl);
    expect(await waiting).toHaveLength(1);
  });

  it.each([2, 10])(
    'gives no message to a connection that hung up with %d waiting polls',
    async (count) => {
      const warned = vi.fn();
      process.on('warning', warned);
      onTestFinished(() => {
        process.off('warning', warned);
      });
      const queueUrl = await createQueue(server.url, randomUUID());
      const { hostname, port } = new URL(server.url);
      const body = JSON.stringify({ QueueUrl: queueUrl, WaitTimeSeconds: 20 });
      const poll = [
        'POST / HTTP/1.1',
        'Host: here',
        'X-Amz-Target: AmazonSQS.ReceiveMessage',
        `Content-Length: ${body.length}`,
        '',
        body,
      ].join('\r\n');
      const socket = connect(Number(port), hostname);
      socket.write(poll.repeat(count));
      await untilWaiting(queueUrl, count);
      socket.destroy();
      await untilWaiting(queueUrl, 0);
      await send(server.url, queueUrl);
      expect(await receive(server.url, queueUrl)).toMatchObject([
        { Attributes: { ApproximateReceiveCount: '1' } },
      ]);
      expect(warned).not.toHaveBeenCalled();
    },
  );

  it.each([0, 10])(
    'makes messages visible again when the client hangs up while they are fetched, at a wait of %d seconds',
    async (WaitTimeSeconds) => {
      const queueUrl = await createQueue(server.url, randomUUID());
      await send(server.url, queueUrl);
      const blocker = await database.pool.connect();
      const hangUp = new AbortController();
      try {
        // The statement of the receive waits for this lock while its client goes away.
        await blocker.query('begin');
        await blocker.query('lock table trunkline.messages in access exclusive mode');
        const requests = watchRequests();
        const gone = receive(server.url, queueUrl, { WaitTimeSeconds }, hangUp.signal);
        await untilStatementsWait(database.pool, '_receive_messages');
        hangUp.abort();
        await expect(gone).rejects.toThrow();
        await requests.untilHangUp();
        await blocker.query('commit');
      } finally {
        blocker.release();
      }
      expect(await receive(server.url, queueUrl, { WaitTimeSeconds: 20 })).toHaveLength(1);
    },
  );
});

async function sendBySql(
  queueUrl: string,
  beforeCommit: (client: PoolClient) => Promise<void> = async () => {},
): Promise<void> {
  const client = await database.pool.connect();
  try {
    await client.query('begin');
    await client.query(`select trunkline.send_message($1, 'hello')`, [queueUrl.split('/').at(-1)]);
    await beforeCommit(client);
    await client.query('commit');
  } finally {
    client.release();
  }
}
