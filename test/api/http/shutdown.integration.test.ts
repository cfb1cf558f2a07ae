import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SQS } from '@aws-sdk/client-sqs';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { responseTimeoutMs } from '../../../src/api/http/shutdown.ts';
import type { Server } from '../../../src/server/server.ts';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { inMainDatabase } from '../../support/other-databases.ts';
import { send } from '../../support/plain-requests.ts';
import { openServer } from '../../support/server.ts';
import { holdTimers, until, useWaitingPolls } from '../../support/server-events.ts';

const { untilWaiting } = useWaitingPolls();

const database = useDatabase();

/** The time limit of a shutdown is held back, so a server that waits for it fails the test. */
let timeLimits: (() => void)[];
beforeEach(() => {
  timeLimits = holdTimers(responseTimeoutMs);
});

/** A server and a client of it that keeps its connections, as SDKs do. */
async function openBoth(queueName: string): Promise<{ server: Server; sqs: SQS; url: string }> {
  const server = await openServer(database.url);
  const sqs = jsonClient(server.url);
  const { QueueUrl: url = '' } = await sqs.createQueue({
    QueueName: queueName,
    tags: inMainDatabase,
  });
  onTestFinished(async () => {
    sqs.destroy();
    // Whatever a server waits for here must not outlive the test.
    server.app.server.closeAllConnections();
    await server.close().catch(() => {});
  });
  return { server, sqs, url };
}

async function expectClosed(closing: Promise<void>): Promise<void> {
  await expect(closing).resolves.toBeUndefined();
  expect(timeLimits).toHaveLength(1);
}

function httpRequest(action: string, input: object): string {
  const body = JSON.stringify(input);
  return `POST / HTTP/1.1\r\nHost: here\r\nX-Amz-Target: AmazonSQS.${action}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

describe('A server that closes', () => {
  it('answers waiting polls empty', async () => {
    const { server, sqs, url } = await openBoth('waited-for');
    const polls = Promise.all(
      Array.from({ length: 20 }, () => sqs.receiveMessage({ QueueUrl: url, WaitTimeSeconds: 20 })),
    );
    await untilWaiting(url, 20);
    const closing = server.close();
    const answers = await polls;
    expect(answers.map(({ Messages }) => Messages)).toEqual(answers.map(() => undefined));
    await expectClosed(closing);
  });

  it('tells waiting polls that their connections will close', async () => {
    const { server, url } = await openBoth('told');
    const { hostname, port } = new URL(server.url);
    const socket = connect(Number(port), hostname);
    onTestFinished(() => {
      socket.destroy();
    });
    socket.write(httpRequest('ReceiveMessage', { QueueUrl: url, WaitTimeSeconds: 20 }));
    await untilWaiting(url);
    const closing = server.close();
    const [answer] = await once(socket, 'data');
    expect(String(answer).toLowerCase()).toContain('\r\nconnection: close\r\n');
    await expectClosed(closing);
  });

  it('finishes the active requests, and accepts no more', async () => {
    const { server, sqs, url } = await openBoth('worked-on');
    const blocker = await database.pool.connect();
    await blocker.query('begin');
    await blocker.query('lock table trunkline.messages in access exclusive mode');
    const sent = sqs.sendMessage({ QueueUrl: url, MessageBody: 'sent' });
    await untilStatementsWait(database.pool, '_send_');
    const closing = server.close();
    await until(() => !server.app.server.listening);
    await expect(send(server.url, url, 'late')).rejects.toThrow('ECONNREFUSED');
    await blocker.query('commit');
    blocker.release();
    expect((await sent).MessageId).toBeDefined();

    const { rows } = await database.pool.query<{ body: string }>(
      `select message.body from trunkline.messages as message
      join trunkline.queues as queue on queue.id = message.queue_id
      where queue.name = 'worked-on'`,
    );
    expect(rows).toEqual([{ body: 'sent' }]);
    await expectClosed(closing);
  });

  it('does not wait for clients with idle connections', async () => {
    const { server } = await openBoth('idle');
    await expectClosed(server.close());
  });

  it('does not wait for clients that connected and sent nothing', async () => {
    const { server } = await openBoth('silent');
    const { hostname, port } = new URL(server.url);
    const socket = connect(Number(port), hostname);
    onTestFinished(() => {
      socket.destroy();
    });
    await once(server.app.server, 'connection');
    await expectClosed(server.close());
  });

  it('answers requests that wait behind others on their connection', async () => {
    const { server, url } = await openBoth('pipelined');
    const { hostname, port } = new URL(server.url);
    const socket = connect(Number(port), hostname);
    let answered = '';
    socket.on('data', (chunk) => {
      answered += chunk;
    });
    const ended = once(socket, 'close');
    const poll = httpRequest('ReceiveMessage', { QueueUrl: url, WaitTimeSeconds: 20 });
    const describe = httpRequest('GetQueueAttributes', { QueueUrl: url });
    socket.write(poll + describe + describe);
    await untilWaiting(url);
    await expectClosed(server.close());
    await ended;
    expect(answered.split('HTTP/1.1 200 OK').length - 1).toBe(3);
  });

  it('does not wait for requests behind others of a client that hung up', async () => {
    const { server, url } = await openBoth('hung-up');
    const { hostname, port } = new URL(server.url);
    const poll = httpRequest('ReceiveMessage', { QueueUrl: url, WaitTimeSeconds: 20 });
    const [pipelining, silent] = [connect(Number(port), hostname), connect(Number(port), hostname)];
    onTestFinished(() => {
      silent.destroy();
    });
    pipelining.write(poll + poll);
    await untilWaiting(url, 2);
    pipelining.destroy();
    await untilWaiting(url, 0);
    await expectClosed(server.close());
  });

  it('answers requests that were on their way on idle connections', async () => {
    const { server, url } = await openBoth('on-the-way');
    const { hostname, port } = new URL(server.url);
    const request = httpRequest('GetQueueAttributes', { QueueUrl: url, AttributeNames: ['All'] });
    const sockets = Array.from({ length: 5 }, () => connect(Number(port), hostname));
    onTestFinished(() => {
      for (const socket of sockets) {
        socket.destroy();
      }
    });
    const answerTo = async (socket: Socket) => {
      socket.write(request);
      const [answer] = await once(socket, 'data');
      return String(answer).toLowerCase();
    };
    const before = await Promise.all(sockets.map(answerTo));
    expect(before.filter((answer) => answer.includes('connection: close'))).toEqual([]);

    const closing = server.close();
    const answers = await Promise.all(sockets.map(answerTo));
    for (const answer of answers) {
      expect(answer).toContain('http/1.1 200 ok');
      expect(answer).toContain('\r\nconnection: close\r\n');
    }
    await expectClosed(closing);
  });

  it('waits some seconds at most for a client to send the rest of a request', async () => {
    const { server } = await openBoth('stalled');
    const { hostname, port } = new URL(server.url);
    const socket = connect(Number(port), hostname);
    onTestFinished(() => {
      socket.destroy();
    });
    socket.on('error', () => {}).resume();
    socket.write('POST / HTTP/1.1\r\nHost: here\r\nContent-Length: 100\r\n\r\nhalf of');
    await once(server.app.server, 'request');
    const closing = server.close();
    await until(() => timeLimits.length > 0);
    // Past the moment at which idle connections are closed.
    await sleep(200);
    expect(socket.readableEnded).toBe(false);
    timeLimits[0]?.();
    await expectClosed(closing);
  });
});
