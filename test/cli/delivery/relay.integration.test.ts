import { createHash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { numbers, queuesOf, startEndpoint, useDeliveries } from './deliveries.ts';

const { trunkline, fill, stored, emptied, start } = useDeliveries();
const targetDatabase = useDatabase();
const server = useServer(targetDatabase);
const target = queuesOf(targetDatabase);

const urlOf = (queueName: string): string => `${server.url}/000000000000/${queueName}`;

it('keeps attributes, groups and order, and deduplicates by the ID of the message', async () => {
  await fill('outbox.fifo', ['a:1', 'a:2']);
  const last = {
    messageGroupId: 'a',
    traceHeader: 'Root=1-5759e988-bd862e3fe1be46a994272793',
    messageAttributes: {
      price: { dataType: 'Number.euro', stringValue: '1.5' },
      bytes: { dataType: 'Binary', binaryValue: new Uint8Array([0, 255]) },
    },
  };
  const { messageId } = await trunkline.sendMessage({
    ...last,
    queueName: 'outbox.fifo',
    messageBody: 'a:3',
    messageDeduplicationId: 'own',
  });
  await target.fill('orders.fifo', []);
  start(['relay', 'outbox.fifo', '--to', urlOf('orders.fifo')]);
  await emptied('outbox.fifo');
  expect(
    await target.trunkline.receiveMessages({ queueName: 'orders.fifo', maxNumberOfMessages: 10 }),
  ).toMatchObject([
    { body: 'a:1' },
    { body: 'a:2' },
    { body: 'a:3', ...last, messageDeduplicationId: messageId },
  ]);
});

it('leaves the reason of a dead letter behind', async () => {
  await fill('rejected', []);
  const tenant = { dataType: 'String', stringValue: 'a' };
  await trunkline.sendMessage({
    queueName: 'rejected',
    messageBody: 'a',
    messageAttributes: {
      tenant,
      DeadLetterReason: { dataType: 'String', stringValue: 'No stock' },
    },
  });
  await target.fill('again', []);
  start(['relay', 'rejected', '--to', urlOf('again')]);
  await emptied('rejected');
  const [relayed] = await target.trunkline.receiveMessages({ queueName: 'again' });
  expect(relayed?.messageAttributes).toEqual({ tenant });
});

it('waits for a missing target, applies its delay, and dead-letters only what is too large', async () => {
  await fill('outbox', ['x'.repeat(2_000), ...numbers(20)], { maxReceiveCount: 1 });
  const { output } = start(['relay', 'outbox', '--to', urlOf('late')]);
  await expect.poll(output).toMatch(/paused.*does not exist/);
  await expect
    .poll(async () => (await stored('outbox')).map(({ error }) => error))
    .toContainEqual(expect.stringMatching(/^Postponed: .*does not exist/));
  await target.fill('late', [], { MaximumMessageSize: 1_024, DelaySeconds: 900 });
  await emptied('outbox');
  expect(await stored('dead-outbox')).toMatchObject([
    { error: expect.stringContaining('must be shorter than 1024 bytes') },
  ]);
  expect(await target.stored('late')).toHaveLength(20);
  expect(await target.trunkline.receiveMessages({ queueName: 'late' })).toEqual([]);
});

it('tells the faults of a message from all other errors', async () => {
  const ofMessage = [
    'InvalidMessageContents|Invalid characters found.',
    "InvalidParameterValue|Message (user) attribute 'a' must contain a non-empty value.",
    'InvalidParameterValue|Number of message attributes [11] exceeds the allowed maximum [10].',
    'InvalidParameterValue|Value x for parameter AWSTraceHeader is invalid.',
  ];
  const others = [
    'AccessDenied|No policy allows sqs:SendMessage.',
    'InvalidParameterValue|Value x for parameter QueueUrl is invalid.',
    'KmsDisabled|The key is disabled.',
    'SignatureDoesNotMatch|The signature differs.\nx-amz-security-token:hunter2',
  ];
  await fill('refused', [...ofMessage, ...others], { maxReceiveCount: 1 });
  const { url } = await startEndpoint(({ body }, response) => {
    const [type, message] = JSON.parse(body).MessageBody.split('|');
    response.writeHead(400).end(JSON.stringify({ __type: `com.amazonaws.sqs#${type}`, message }));
  });
  const to = `${url.replace('//', '//shop:hunter2@')}/000000000000/jobs`;
  const { child, output, ended } = start(['relay', 'refused', '--to', to]);
  for (const error of others) {
    await expect.poll(output).toContain(error.split(/[|\n]/)[1]);
  }
  child.kill('SIGTERM');
  expect(await ended).toBe(0);
  expect((await stored('dead-refused')).map(({ body }) => body)).toEqual(ofMessage);
  expect(await stored('refused')).toMatchObject(others.map((body) => ({ body, receives: 0 })));
  expect(output()).not.toContain('hunter2');
});

describe('With a credentials file', () => {
  /** Relays to a target that accepts only the key `valid`, and answers any other with this error. */
  async function startRelay(
    queueName: string,
    key: string | undefined,
    status: number,
    type: string,
  ) {
    const directory = await mkdtemp(join(tmpdir(), 'trunkline-relay-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const file = join(directory, 'credentials');
    const write = (id: string) =>
      writeFile(file, `[default]\naws_access_key_id = ${id}\naws_secret_access_key = any\n`);
    if (key !== undefined) {
      await write(key);
    }
    const keys = { valid: 'first' };
    const accepted: string[] = [];
    const { url } = await startEndpoint(({ headers, body }, response) => {
      if (!headers.authorization?.includes(`Credential=${keys.valid}/`)) {
        return response.writeHead(status).end(JSON.stringify({ __type: type, message: 'No.' }));
      }
      const { MessageBody } = JSON.parse(body);
      accepted.push(MessageBody);
      const MD5OfMessageBody = createHash('md5').update(MessageBody).digest('hex');
      return response.end(JSON.stringify({ MD5OfMessageBody }));
    });
    await fill(queueName, ['before'], { maxReceiveCount: 1 });
    const { output } = start(['relay', queueName, '--to', `${url}/000000000000/jobs`], {
      AWS_ACCESS_KEY_ID: '',
      AWS_SECRET_ACCESS_KEY: '',
      AWS_SHARED_CREDENTIALS_FILE: file,
    });
    return { write, keys, accepted, output };
  }

  it.each([
    [400, 'ExpiredTokenException'],
    [403, 'InvalidClientTokenId'],
  ])('postpones nothing after a %i %s if the file is renewed', async (status, type) => {
    const { write, keys, accepted, output } = await startRelay(type, 'first', status, type);
    await emptied(type);
    await write('second');
    keys.valid = 'second';
    const entries = numbers(10).map((messageBody) => ({ messageBody }));
    await trunkline.sendMessageBatch({ queueName: type, entries });
    await expect.poll(() => accepted.toSorted()).toEqual([...numbers(10), 'before']);
    expect(output()).not.toContain('postponed');
  });

  it.each([
    ['expired', 'old'],
    ['missing', undefined],
  ])('pauses while the credentials are %s, and then resumes', async (queueName, key) => {
    const { write, accepted, output } = await startRelay(queueName, key, 403, 'ExpiredToken');
    await expect.poll(output).toContain('paused');
    await write('first');
    await emptied(queueName);
    expect(accepted).toEqual(['before']);
  });
});

it.each([
  ['/000000000000/orders.fifo', 'needs a FIFO source'],
  ['/', '--to must be a queue URL'],
])('refuses to relay a standard queue to %s', async (path, expected) => {
  const { output, ended } = start(['relay', 'standard', '--to', server.url + path]);
  expect(await ended).toBe(1);
  expect(output()).toContain(expected);
});
