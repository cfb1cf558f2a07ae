import { afterAll, beforeAll, expect, it } from 'vitest';
import type { DatabaseSettings, PerDatabase } from '../../../src/config/database-settings.ts';
import type { Server } from '../../../src/server/server.ts';
import { useDatabase } from '../../support/database.ts';
import { call } from '../../support/plain-requests.ts';
import { openServer } from '../../support/server.ts';

/** One server with queues in two databases, which use each other. */

const main = useDatabase();
const second = useDatabase();
let url = '';
let server: Server | undefined;

beforeAll(async () => {
  const settings = { directUrl: undefined, takesNewQueues: true, queuePatterns: [] };
  const databases: PerDatabase<DatabaseSettings> = [
    { ...settings, name: 'main', url: main.url },
    { ...settings, name: 'second', url: second.url },
  ];
  server = await openServer(main.url, { databases });
  url = server.url;
});
afterAll(() => server?.close());

async function create(name: string, database: string, attributes = {}): Promise<string> {
  const { output } = await call(url, 'CreateQueue', {
    QueueName: name,
    Attributes: { VisibilityTimeout: '0', ...attributes },
    tags: { 'trunkline:database': database },
  });
  return String(output['QueueUrl']);
}

const arnOf = (name: string) => `arn:aws:sqs:us-east-1:000000000000:${name}`;

it.each([
  { kind: 'standard', suffix: '', attributes: {}, message: {} },
  {
    kind: 'FIFO',
    suffix: '.fifo',
    attributes: { FifoQueue: 'true', ContentBasedDeduplication: 'true' },
    message: { MessageGroupId: 'a' },
  },
])(
  'dead letters of a $kind queue go to another database, and back',
  async ({ suffix, attributes, message }) => {
    const [name, deadName] = [`orders${suffix}`, `orders-dead${suffix}`];
    const orders = await create(name, 'main', attributes);
    const dead = await create(deadName, 'second', attributes);
    const set = await call(url, 'SetQueueAttributes', {
      QueueUrl: orders,
      Attributes: {
        RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(deadName), maxReceiveCount: 1 }),
      },
    });
    expect(set).toMatchObject({ status: 200 });
    await call(url, 'SendMessage', { QueueUrl: orders, MessageBody: 'poison', ...message });
    const all = { AttributeNames: ['All'], WaitTimeSeconds: 20 };
    expect((await call(url, 'ReceiveMessage', { QueueUrl: orders })).output).toMatchObject({
      Messages: [{ Body: 'poison' }],
    });
    expect((await call(url, 'ReceiveMessage', { QueueUrl: orders })).output).toEqual({});
    expect((await call(url, 'ReceiveMessage', { QueueUrl: dead, ...all })).output).toMatchObject({
      Messages: [
        {
          Body: 'poison',
          Attributes: { DeadLetterQueueSourceArn: arnOf(name), ApproximateReceiveCount: '2' },
        },
      ],
    });

    const started = await call(url, 'StartMessageMoveTask', { SourceArn: arnOf(deadName) });
    expect(started).toMatchObject({ status: 200 });
    expect((await call(url, 'ReceiveMessage', { QueueUrl: orders, ...all })).output).toMatchObject({
      Messages: [{ Body: 'poison', Attributes: { ApproximateReceiveCount: '1' } }],
    });
    const listed = await call(url, 'ListQueues', { QueueNamePrefix: 'orders' });
    expect(listed.output['QueueUrls']).toHaveLength(suffix === '' ? 2 : 4);
  },
);
