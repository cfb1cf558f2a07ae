import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { DeleteMessageBatchRequest, SendMessageBatchRequest } from '@aws-sdk/client-sqs';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { type Endpoint, openEndpoint } from '../../src/cli/copy/endpoint.ts';
import { MessageMove, type MoveProgress } from '../../src/cli/copy/messages.ts';
import { copyQueues, findQueues } from '../../src/cli/copy/queues.ts';
import { Trunkline } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';
import { useServer } from '../support/server.ts';

const [sourceDatabase, targetDatabase] = [useDatabase(), useDatabase()];
const [from, alias, to] = [
  useServer(sourceDatabase),
  useServer(sourceDatabase),
  useServer(targetDatabase),
];
const [source, target] = [new Trunkline(sourceDatabase.pool), new Trunkline(targetDatabase.pool)];

beforeEach(() => {
  vi.stubEnv('AWS_PROFILE', undefined);
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'any');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'any');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  return () => vi.unstubAllEnvs();
});

function open(url: string, timeoutSeconds = 60): Endpoint {
  const endpoint = openEndpoint(url, undefined, timeoutSeconds);
  onTestFinished(() => endpoint.sqs.destroy());
  return endpoint;
}

async function copy(a: Endpoint, b: Endpoint, pattern = '*'): Promise<string[]> {
  return await copyQueues(a, b, await findQueues(a, b, pattern));
}

async function move(a: Endpoint, b: Endpoint, pattern = '*'): Promise<MoveProgress> {
  const messages = new MessageMove(a, b, new AbortController().signal);
  await messages.run(await findQueues(a, b, pattern));
  return messages.progress;
}

async function bodies(side: Trunkline, queueName: string): Promise<string[]> {
  const messages = await side.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  return messages.map(({ body }) => body);
}

it("never substitutes the caller's account for the one in a URL", async () => {
  await source.createQueue({ queueName: 'q' });
  await source.sendMessage({ queueName: 'q', messageBody: 'mine' });
  const [own, foreign] = [open(`${from.url}/000000000000/q`), open(`${to.url}/999999999999/q`)];
  await expect(copy(own, foreign)).rejects.toThrow('account 999999999999');
  expect(await target.listQueues()).not.toContain('q');

  await copy(own, open(`${to.url}/000000000000/q`));
  await expect(copy(own, foreign)).rejects.toThrow('account 999999999999');
  await expect(move(own, foreign)).rejects.toThrow('account 999999999999');
  for (const path of ['999999999999/q', '999999999999']) {
    await expect(move(open(`${from.url}/${path}`), open(to.url))).rejects.toThrow(
      'account 999999999999',
    );
  }
  expect(await target.listQueues()).toContain('q');
  expect(await bodies(source, 'q')).toEqual(['mine']);
});

it('recognizes one queue under two addresses, and tells it from a twin', async () => {
  const queueName = 'twin';
  for (const { pool } of [sourceDatabase, targetDatabase]) {
    await new Trunkline(pool).createQueue({ queueName });
    await pool.query(`update trunkline.queues set created_at = '2020-01-01' where name = 'twin'`);
  }
  for (const url of [from.url, `${from.url}/`, alias.url]) {
    await expect(move(open(from.url), open(url), queueName)).rejects.toThrow('are the same queue');
  }
  expect(await move(open(from.url), open(to.url), queueName)).toMatchObject({ left: 0 });
  expect(await source.listQueueTags({ queueName })).toEqual({});
  expect(await target.listQueueTags({ queueName })).toEqual({});
});

it('keeps FIFO order when an entry fails, once or for good', async () => {
  const queueName = 'ordered.fifo';
  await source.createQueue({
    queueName,
    attributes: { FifoQueue: true, ContentBasedDeduplication: true },
  });
  for (const messageBody of ['a1', 'b1', 'a2', 'b2', 'a3', 'b3']) {
    await source.sendMessage({ queueName, messageBody, messageGroupId: messageBody.charAt(0) });
  }
  const flaky = open(to.url);
  await copy(open(from.url), flaky, queueName);
  const failOnce = new Set(['a2']);
  const send = flaky.sqs.sendMessageBatch.bind(flaky.sqs);
  flaky.sqs.sendMessageBatch = async ({ QueueUrl, Entries = [] }: SendMessageBatchRequest) => {
    const failed = Entries.filter(
      ({ MessageBody = '' }) => MessageBody === 'b2' || failOnce.delete(MessageBody),
    );
    const rest = Entries.filter((entry) => !failed.includes(entry));
    return {
      $metadata: {},
      Successful: rest.length > 0 ? (await send({ QueueUrl, Entries: rest })).Successful : [],
      Failed: failed.map(({ Id, MessageBody }) => ({
        Id,
        Code: 'Injected',
        SenderFault: MessageBody === 'b2',
      })),
    };
  };
  expect(await move(open(from.url), flaky, queueName)).toEqual({
    moved: 4,
    refused: 1,
    reason: 'Injected',
    left: 2,
  });
  expect((await bodies(target, queueName)).filter((body) => body !== 'b1')).toEqual([
    'a1',
    'a2',
    'a3',
  ]);
});

it('stops and names the cause when the source refuses to delete a copied message', async () => {
  const queueName = 'undeleted';
  await source.createQueue({ queueName });
  await source.sendMessage({ queueName, messageBody: 'a' });
  const refusing = open(from.url);
  await copy(refusing, open(to.url), queueName);
  refusing.sqs.deleteMessageBatch = async ({ Entries = [] }: DeleteMessageBatchRequest) => ({
    $metadata: {},
    Successful: [],
    Failed: Entries.map(({ Id }) => ({ Id, Code: 'Injected', SenderFault: true })),
  });
  await expect(move(refusing, open(to.url), queueName)).rejects.toThrow(
    'did not delete a message that was already copied to the target: Injected',
  );
  expect(await bodies(target, queueName)).toEqual(['a']);
});

/** Makes the target deny that a queue exists, for as long as the function says so. */
function hideQueues(endpoint: Endpoint, isHidden: (action: string, name: string) => boolean): void {
  endpoint.sqs.middlewareStack.add(
    (next, { commandName = '' }) =>
      (call) => {
        const { QueueUrl } = call.input as { QueueUrl?: string };
        const isMissing = QueueUrl && isHidden(commandName, QueueUrl.split('/').at(-1) ?? '');
        return next(
          isMissing ? { input: { ...call.input, QueueUrl: `${QueueUrl}-hidden` } } : call,
        );
      },
    { step: 'initialize' },
  );
}

it('waits for new queues, and for a dead-letter queue before it refers to it', async () => {
  await source.createQueue({ queueName: 'new-dead' });
  const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:new-dead';
  const attributes = { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 3 } };
  await source.createQueue({ queueName: 'new', attributes });
  await source.tagQueue({ queueName: 'new', tags: { team: 'a' } });
  const slow = open(to.url);
  const calls: string[] = [];
  const hidden = new Set([
    'GetQueueAttributesCommand new-dead',
    'TagQueueCommand new',
    'SetQueueAttributesCommand new-dead',
  ]);
  hideQueues(slow, (action, name) => {
    calls.push(`${action} ${name}`);
    return hidden.delete(`${action} ${name}`);
  });
  expect(await copy(open(from.url), slow, 'new*')).toEqual([]);
  expect(hidden.size).toBe(0);
  expect(calls.slice(0, 3)).toEqual(Array(3).fill(expect.stringMatching(/^GetQueueAttributes/)));
  expect(await target.getQueueAttributes({ queueName: 'new' })).toHaveProperty('RedrivePolicy');
  expect(await target.listQueueTags({ queueName: 'new' })).toEqual({ team: 'a' });
});

it('gives up on a new queue that never appears', async () => {
  await source.createQueue({ queueName: 'never' });
  const broken = open(to.url);
  const isHidden = vi.fn(() => true);
  hideQueues(broken, isHidden);
  await expect(copy(open(from.url), broken, 'never')).rejects.toThrow('does not exist');
  expect(isHidden).toHaveBeenCalledTimes(6);
});

it.each(['headers', 'body'])('stops waiting for the %s of a response', async (part) => {
  const server = createServer((_request, response) => part === 'body' && response.write('{'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const silent = open(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, 0.2);
  await expect(copy(silent, open(to.url))).rejects.toThrow('did not respond within 0.2 s');
});

it('does not write a policy that requires TLS to a plain HTTP target', async () => {
  const queueName = 'secure';
  const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
  const Resource = `arn:aws:sqs:us-east-1:000000000000:${queueName}`;
  const Policy = JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Deny', Principal: '*', Action: 'sqs:*', Resource, Condition }],
  });
  await source.createQueue({ queueName, attributes: { Policy, DelaySeconds: 7 } });
  expect(await copy(open(from.url), open(to.url), queueName)).toEqual([
    expect.stringContaining('aws:SecureTransport'),
  ]);
  const attributes = await target.getQueueAttributes({ queueName });
  expect(attributes).toMatchObject({ DelaySeconds: '7' });
  expect(attributes).not.toHaveProperty('Policy');
});

it.each([
  ['regional', 'eu-west-1:000000000000', 'us-east-1:000000000000'],
  ['any-region', '*:000000000000', 'us-east-1:000000000000'],
  ['any-account', '*:*', '*:*'],
])('keeps a Deny in force when the queue %s is renamed', async (queueName, before, after) => {
  const foreign = `arn:aws:sqs:us-east-1:999999999999:${queueName}`;
  const policy = (arn: string) => ({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Deny', Principal: '*', Action: 'sqs:*', Resource: [arn, foreign] }],
  });
  await source.createQueue({
    queueName,
    attributes: { Policy: JSON.stringify(policy(`arn:aws:sqs:${before}:${queueName}`)) },
  });
  const path = `000000000000/${queueName}`;
  expect(await copy(open(`${from.url}/${path}`), open(`${to.url}/${path}-2`))).toEqual([]);
  const { Policy = '' } = await target.getQueueAttributes({ queueName: `${queueName}-2` });
  expect(JSON.parse(Policy)).toEqual(policy(`arn:aws:sqs:${after}:${queueName}-2`));
});
