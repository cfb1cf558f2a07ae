import { expect, it } from 'vitest';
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

it.each([
  ['/000000000000/orders.fifo', 'needs a FIFO source'],
  ['/', '--to must be a queue URL'],
])('refuses to relay a standard queue to %s', async (path, expected) => {
  const { output, ended } = start(['relay', 'standard', '--to', server.url + path]);
  expect(await ended).toBe(1);
  expect(output()).toContain(expected);
});
