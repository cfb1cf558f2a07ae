import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SQS } from '@aws-sdk/client-sqs';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { stallLimit } from '../../../src/api/http/bytes-in-transit.ts';
import { budgets } from '../../../src/engine/byte-budget.ts';
import { jsonClient, queryClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { createBacklog, mebibyte, occupy } from '../../support/large-messages.ts';
import { call, receive } from '../../support/plain-requests.ts';
import { useServer } from '../../support/server.ts';

const database = useDatabase();
const server = useServer(database);
const usualLimit = { ...stallLimit };
const MessageBody = 'x'.repeat(mebibyte);

afterEach(() => {
  Object.assign(stallLimit, usualLimit);
});

const expectAllReleased = () =>
  expect.poll(() => Object.values(budgets).map(({ isEmpty }) => isEmpty)).not.toContain(false);

function begin(action: string, length: number) {
  const outgoing = request(server.url, {
    method: 'POST',
    agent: false,
    headers: {
      'content-type': 'application/x-amz-json-1.0',
      'content-length': length,
      'x-amz-target': `AmazonSQS.${action}`,
    },
  }).on('error', () => {});
  onTestFinished(() => void outgoing.destroy());
  return outgoing;
}

/** Returns an unread response that is larger than the buffers of the operating system. */
async function receiveQuotes() {
  const QueueUrl = await createBacklog(database.pool, 0);
  await database.pool.query(
    `select trunkline.send($1, repeat('"', $2)) from generate_series(1, 10)`,
    [QueueUrl, mebibyte],
  );
  const body = JSON.stringify({ QueueUrl, MaxNumberOfMessages: 10 });
  const [response] = await once(begin('ReceiveMessage', body.length).end(body), 'response');
  return { QueueUrl, response: response as IncomingMessage };
}

it('disconnects a stalled reader only while room is short, and gives its messages back', async () => {
  stallLimit.intervalMs = 10;
  const { QueueUrl, response } = await receiveQuotes();
  budgets.responses.reserve(60 * mebibyte);
  await sleep(300);
  budgets.responses.reserve(-60 * mebibyte);
  expect(budgets.responses.isEmpty).toBe(false);
  const release = occupy(budgets.responses, 50);
  expect(await receive(server.url, QueueUrl, { WaitTimeSeconds: 20 })).toHaveLength(1);
  await expect(text(response)).rejects.toThrow('aborted');
  release();
  await expectAllReleased();
});

it('lets a slow reader finish, and keep its messages', async () => {
  stallLimit.intervalMs = 10;
  stallLimit.checks = 100;
  const { QueueUrl, response } = await receiveQuotes();
  const release = occupy(budgets.responses, 50);
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    await sleep(chunk.length / 8_192);
  }
  expect(bytes).toBe(Number(response.headers['content-length']));
  release();
  await expectAllReleased();
  expect(await receive(server.url, QueueUrl)).toEqual([]);
});

it('disconnects a stalled upload, but not a slow one', async () => {
  stallLimit.intervalMs = 50;
  const body = JSON.stringify({ QueueUrl: await createBacklog(database.pool, 0), MessageBody });
  const release = occupy(budgets.uploads, 100);
  const [stalled, slow] = [begin('SendMessage', body.length), begin('SendMessage', body.length)];
  stalled.write(body.slice(0, -1));
  const responded = once(slow, 'response');
  for (let start = 0; start < body.length; start += 2_000) {
    slow.write(body.slice(start, start + 2_000));
    await sleep(2);
  }
  expect(await responded).toMatchObject([{ statusCode: 200 }]);
  await expect.poll(() => stalled.destroyed).toBe(true);
  release();
  await expectAllReleased();
});

it('counts an upload by what has arrived, until its client hangs up', async () => {
  const QueueUrl = await createBacklog(database.pool, 0);
  const uploads = Array.from({ length: 50 }, () => begin('SendMessage', 7 * mebibyte));
  await Promise.all(
    uploads.map((upload) => new Promise((done) => upload.write(' '.repeat(10_000), done))),
  );
  expect((await call(server.url, 'SendMessage', { QueueUrl, MessageBody })).status).toBe(200);
  expect(budgets.uploads).toMatchObject({ isEmpty: false, isShort: false });
  for (const upload of uploads) {
    upload.destroy();
  }
  await expectAllReleased();
});

it.each([
  ['uploads', 160],
  ['requests', 80],
] as const)('throttles only large sends when %s have no room', async (kind, mebibytes) => {
  const QueueUrl = await createBacklog(database.pool, 0);
  const release = occupy(budgets[kind], mebibytes);
  for (const sqs of [jsonClient(server.url), queryClient(server.url) as unknown as SQS]) {
    await expect(sqs.sendMessage({ QueueUrl, MessageBody })).rejects.toMatchObject({
      name: 'RequestThrottled',
    });
    await sqs.sendMessage({ QueueUrl, MessageBody: 'x'.repeat(60_000) });
    sqs.destroy();
  }
  const { output } = await call(server.url, 'ReceiveMessage', {
    QueueUrl,
    MaxNumberOfMessages: 10,
  });
  expect(output['Messages']).toHaveLength(2);
  release();
  await expectAllReleased();
});
