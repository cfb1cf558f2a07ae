import { connect } from 'node:net';
import { SQS } from '@aws-sdk/client-sqs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Config, RequestLimit } from '../../../src/config/config.ts';
import { encryptionKey, rootKey, TestKeys } from '../../access/access-keys.ts';
import { refusal } from '../../support/both-protocols.ts';
import { jsonClient, queryClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue, receive } from '../../support/plain-requests.ts';
import { jsonError, send, sendForm, sendJson, xmlError } from '../../support/protocol-requests.ts';
import { openServer } from '../../support/server.ts';
import { unlimitedWait, useWaitingPolls } from '../../support/server-events.ts';

const { untilWaiting } = useWaitingPolls();

const database = useDatabase();

async function openLimited(
  limits: { address?: Partial<RequestLimit>; accessKey?: Partial<RequestLimit> },
  settings: Partial<Config> = {},
): Promise<string> {
  const none = { requestsPerSecond: undefined, activeRequests: undefined };
  const server = await openServer(database.url, {
    requestLimits: {
      address: { ...none, ...limits.address },
      accessKey: { ...none, ...limits.accessKey },
    },
    ...settings,
  });
  onTestFinished(() => server.close());
  return server.url;
}

/** Keeps all requests in one window of the limit, because on a busy machine they can take more than a second. */
function stopClock(): void {
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now());
  onTestFinished(() => clock.mockRestore());
}

const guarded = { access: { rootKey, encryptionKeys: undefined, isOpenWithoutKeys: false } };

const throttled = { status: 403, message: 'Request is throttled.' };

function times<Result>(count: number, call: () => Promise<Result>): Promise<Result[]> {
  return Promise.all(Array.from({ length: count }, call));
}

describe('Requests of an address', () => {
  it('are refused beyond so many a second, before signatures are looked at', async () => {
    const url = await openLimited({ address: { requestsPerSecond: 3 } }, guarded);
    stopClock();
    const answers = await times(8, () => sendJson(url, 'ListQueues'));
    const codes = answers.map((answer) => jsonError(answer).queryError);
    expect(codes.filter((code) => code === 'MissingAuthenticationToken;Sender')).toHaveLength(3);
    expect(codes.filter((code) => code === 'RequestThrottled;Sender')).toHaveLength(5);

    const refused = await sendForm(url, { Action: 'ListQueues' });
    expect(xmlError(refused)).toEqual({ code: 'RequestThrottled', ...throttled });
    expect(refused.headers.get('retry-after')).toBe('1');
    expect((await send(`${url}/health`)).status).toBe(200);
  });

  it('count for the client behind a trusted proxy, and for its IPv6 network', async () => {
    const url = await openLimited(
      { address: { requestsPerSecond: 1 } },
      { trustedProxies: ['127.0.0.1'] },
    );
    stopClock();
    const sendFrom = async (address: string) =>
      (await sendJson(url, 'ListQueues', {}, { 'x-forwarded-for': address })).status;
    expect(
      await Promise.all(['192.0.2.1', '192.0.2.2', '2001:db8::1', '2001:db8:0:1::1'].map(sendFrom)),
    ).toEqual([200, 200, 200, 200]);
    // Some proxies add the port of the client.
    const again = ['192.0.2.1', '2001:db8::ffff', '192.0.2.2:4711', '[2001:db8::1]:4711'];
    expect(await Promise.all(again.map(sendFrom))).toEqual([403, 403, 403, 403]);
  });

  it('are refused while so many are active, waiting polls included', async () => {
    const url = await openLimited({ address: { activeRequests: 2 } });
    const queueUrl = await createQueue(url, 'polled');
    const hangUp = new AbortController();
    const polls = await Promise.all([
      receive(url, queueUrl, { WaitTimeSeconds: 20 }),
      // Its client hangs up.
      receive(url, queueUrl, { WaitTimeSeconds: 20 }, hangUp.signal).catch(() => 'ended'),
      (async () => {
        const status = async () => (await sendJson(url, 'ListQueues')).status;
        await untilWaiting(queueUrl, 2);
        const refused = await sendJson(url, 'ListQueues');
        hangUp.abort();
        await expect.poll(status).toBe(200);
        await sendJson(url, 'SendMessage', { QueueUrl: queueUrl, MessageBody: 'x' });
        return jsonError(refused);
      })(),
    ]);
    expect(polls).toEqual([
      [expect.objectContaining({ Body: 'x' })],
      'ended',
      {
        type: 'com.amazonaws.sqs#RequestThrottled',
        queryError: 'RequestThrottled;Sender',
        ...throttled,
      },
    ]);
  });

  it('are active from their first byte until their answer', async () => {
    const url = await openLimited({ address: { activeRequests: 2 } });
    const { hostname, port } = new URL(url);
    const uploads = [1, 2].map(() => {
      const socket = connect(Number(port), hostname);
      socket.write('POST / HTTP/1.1\r\nHost: here\r\nContent-Length: 100\r\n\r\nhalf of');
      return socket;
    });
    const status = async (method: string) => (await fetch(url, { method })).status;
    await expect.poll(() => status('POST')).toBe(403);
    for (const socket of uploads) {
      socket.destroy();
    }
    await expect.poll(() => status('POST')).toBe(404);
    // Nor do requests that reach no action stay active.
    for (const method of ['PUT', 'PUT', 'POST', 'POST', 'GET']) {
      expect(await status(method)).toBe(404);
    }
  });
});

describe('Requests of an access key', () => {
  it.each([
    { protocol: 'JSON', open: jsonClient },
    { protocol: 'Query', open: queryClient },
  ])(
    'are refused beyond so many a second over $protocol, and not those of other keys',
    async ({ open }) => {
      const url = await openLimited(
        { accessKey: { requestsPerSecond: 2 } },
        { access: { ...guarded.access, encryptionKeys: [encryptionKey] } },
      );
      const keys = new TestKeys(database);
      const clients = [open(url, await keys.issue()), open(url, await keys.issue())];
      onTestFinished(() => {
        for (const client of clients) {
          client.destroy();
        }
      });
      stopClock();
      for (const client of clients) {
        const answers = await times(5, () =>
          client.listQueues({}).then(
            () => 'accepted',
            (error: unknown) => refusal(Promise.reject(error)),
          ),
        );
        expect(answers.filter((answer) => answer === 'accepted')).toHaveLength(2);
        expect(answers).toContainEqual({ code: 'RequestThrottled', ...throttled });
      }
    },
  );

  it('succeed when the SDK repeats them', async () => {
    const url = await openLimited({ accessKey: { requestsPerSecond: 5 } }, guarded);
    const sqs = new SQS({
      endpoint: url,
      region: 'us-east-1',
      credentials: rootKey,
      maxAttempts: 20,
    });
    onTestFinished(() => sqs.destroy());
    expect(await times(10, () => sqs.listQueues({}))).toHaveLength(10);
  });

  it('are refused while so many are active', async () => {
    const url = await openLimited({ accessKey: { activeRequests: 1 } }, guarded);
    const sqs = jsonClient(url, rootKey);
    onTestFinished(() => sqs.destroy());
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'polled-with-key' });
    const poll = sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: unlimitedWait() });
    await untilWaiting(QueueUrl);
    expect(await refusal(sqs.listQueues({}))).toEqual({ code: 'RequestThrottled', ...throttled });
    await database.pool.query(`select trunkline.send_message('polled-with-key', 'x')`);
    await poll;
    await sqs.listQueues({});
  });
});
