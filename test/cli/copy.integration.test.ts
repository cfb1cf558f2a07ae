import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { jsonClient } from '../support/clients.ts';
import { runCli } from '../support/command.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { useServer } from '../support/server.ts';

/** `trunkline copy`, from one server to another of another account and region. */

const oldDatabase = useDatabase();
const newDatabase = useDatabase();
const oldServer = useServer(oldDatabase, { accountId: '111111111111', region: 'eu-west-1' });
const newServer = useServer(newDatabase, { accountId: '222222222222', region: 'eu-north-1' });

function copyWords(queues: string, ...more: string[]): string[] {
  return [
    'copy',
    `--from=${oldServer.url}`,
    `--to=${newServer.url}`,
    `--queues=${queues}`,
    ...more,
  ];
}

async function copy(queues: string, ...more: string[]) {
  return await runCli(copyWords(queues, '--json', ...more));
}

async function bodiesIn({ pool }: TestDatabase): Promise<string[]> {
  const { rows } = await pool.query<{ body: string }>('select body from trunkline.messages');
  return rows.map(({ body }) => body);
}

it('copies queues with attributes and tags, and what their policies name', async () => {
  const [source, target] = [jsonClient(oldServer.url), jsonClient(newServer.url)];
  const arn = (name: string) => `arn:aws:sqs:eu-west-1:111111111111:${name}`;
  const foreignArn = 'arn:aws:sqs:eu-west-1:333333333333:shop-orders';
  const policy = {
    Version: '2012-10-17',
    Statement: [
      { Effect: 'Allow', Principal: '*', Action: 'sqs:SendMessage', Resource: arn('shop-orders') },
    ],
  };
  await source.createQueue({ QueueName: 'shop-dead' });
  await source.createQueue({
    QueueName: 'shop-orders',
    Attributes: {
      VisibilityTimeout: '77',
      Policy: JSON.stringify(policy),
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arn('shop-dead'), maxReceiveCount: 5 }),
    },
    tags: { team: 'shop' },
  });
  await source.setQueueAttributes({
    QueueUrl: 'shop-dead',
    Attributes: {
      RedriveAllowPolicy: JSON.stringify({
        redrivePermission: 'byQueue',
        sourceQueueArns: [arn('shop-orders'), foreignArn],
      }),
    },
  });
  await source.createQueue({ QueueName: 'shop-paid.fifo', Attributes: { FifoQueue: 'true' } });
  await source.createQueue({ QueueName: 'other' });

  const names = ['shop-dead', 'shop-orders', 'shop-paid.fifo'];
  for (const _run of ['the first', 'one that finds everything there']) {
    const { output, exitCode } = await copy('shop-*');
    expect(JSON.parse(output)).toEqual({ queues: names, refused: [] });
    expect(exitCode).toBe(0);
  }
  const { QueueUrls = [] } = await target.listQueues({});
  expect(QueueUrls.map((url) => url.split('/').at(-1))).toEqual(names);
  const attributesOf = async (QueueUrl: string) =>
    (await target.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] })).Attributes ?? {};
  const orders = await attributesOf('shop-orders');
  const newArn = (name: string) => `arn:aws:sqs:eu-north-1:222222222222:${name}`;
  expect(orders.VisibilityTimeout).toBe('77');
  expect(JSON.parse(orders.RedrivePolicy ?? '')).toEqual({
    deadLetterTargetArn: newArn('shop-dead'),
    maxReceiveCount: 5,
  });
  expect(orders.Policy).toBe(
    JSON.stringify(policy).replace(arn('shop-orders'), newArn('shop-orders')),
  );
  expect(JSON.parse((await attributesOf('shop-dead')).RedriveAllowPolicy ?? '')).toMatchObject({
    sourceQueueArns: [newArn('shop-orders'), foreignArn],
  });
  expect((await target.listQueueTags({ QueueUrl: 'shop-orders' })).Tags).toEqual({ team: 'shop' });
  source.destroy();
  target.destroy();
});

it('moves a dead letter whose reason is an eleventh attribute', async () => {
  const old = new Trunkline(oldDatabase.pool);
  const RedrivePolicy = { deadLetterTargetArn: 'rejected', maxReceiveCount: 1 };
  await old.createQueue({ queueName: 'rejected' });
  await old.createQueue({ queueName: 'stock', attributes: { RedrivePolicy } });
  const messageAttributes = Object.fromEntries(
    Array.from({ length: 10 }, (_, n) => [`h${n}`, { dataType: 'String', stringValue: 'v' }]),
  );
  await old.sendMessage({ queueName: 'stock', messageBody: 'a', messageAttributes });
  await oldDatabase.pool.query(
    `select trunkline.dead_letter_message('stock', receipt_handle, 'No stock') from trunkline.receive_message('stock')`,
  );
  await copy('rejected');
  expect(JSON.parse((await copy('rejected', '--move-messages')).output)).toMatchObject({
    moved: 1,
  });
  const [moved] = await new Trunkline(newDatabase.pool).receiveMessages({ queueName: 'rejected' });
  expect(moved?.messageAttributes).toEqual(messageAttributes);
});

it('moves messages with all that they have, and leaves what nobody can receive', async () => {
  const old = new Trunkline(oldDatabase.pool);
  const attributes = { FifoQueue: true };
  await old.createQueue({ queueName: 'moved' });
  await old.createQueue({ queueName: 'moved.fifo', attributes });
  const message = {
    messageBody: 'a',
    messageAttributes: { bytes: { dataType: 'Binary.png', binaryValue: new Uint8Array([0, 255]) } },
    messageGroupId: 'tenant',
    traceHeader: 'Root=1-5759e988-bd862e3fe1be46a994272793',
  };
  await old.sendMessage({ queueName: 'moved', ...message });
  await old.sendMessage({ queueName: 'moved', messageBody: 'later', delaySeconds: 600 });
  await old.sendMessage({ queueName: 'moved', messageBody: 'large'.repeat(1_000) });
  for (const body of ['c', 'a', 'b']) {
    await old.sendMessage({
      queueName: 'moved.fifo',
      messageBody: body,
      messageGroupId: 'g',
      messageDeduplicationId: 'the-same',
    });
    // As after five minutes.
    await oldDatabase.pool.query('delete from trunkline.deduplications');
  }

  expect((await copy('moved*', '--move-messages')).errors).toMatch(/without --move-messages/);
  await copy('moved*');
  const current = new Trunkline(newDatabase.pool);
  const smaller = { MaximumMessageSize: 1_024 };
  await current.setQueueAttributes({ queueName: 'moved', attributes: smaller });
  const { output, errors, exitCode } = await copy('moved*', '--move-messages');
  expect(JSON.parse(output)).toMatchObject({ moved: 4, refused: 1, left: 2 });
  expect(errors).toMatch(
    /^The target refused 1, .*shorter than.*\nAbout 2 are still at the source/,
  );
  expect(exitCode).toBe(1);

  const receive = (queueName: string) =>
    current.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  expect(await receive('moved')).toMatchObject([
    {
      body: 'a',
      messageAttributes: message.messageAttributes,
      messageGroupId: 'tenant',
      traceHeader: message.traceHeader,
    },
  ]);
  expect((await receive('moved.fifo')).map(({ body }) => body)).toEqual(['c', 'a', 'b']);
  expect((await bodiesIn(oldDatabase)).sort()).toEqual(['large'.repeat(1_000), 'later']);
});

it('sets the longest retention that the target allows, and says so', async () => {
  const queueName = 'reminders';
  const attributes = {
    MessageRetentionPeriod: 31_536_000,
    VisibilityTimeout: 77,
    DelaySeconds: 5,
  };
  await new Trunkline(oldDatabase.pool).createQueue({ queueName, attributes });
  const target = new Trunkline(newDatabase.pool);
  async function expectCopied(seconds: number): Promise<void> {
    const { output, errors, exitCode } = await copy(queueName);
    expect([JSON.parse(output).refused, exitCode]).toEqual([[], 0]);
    expect(errors).toContain(`reminders: MessageRetentionPeriod is ${seconds} instead of 31536000`);
    expect(await target.getQueueAttributes({ queueName })).toMatchObject({
      MessageRetentionPeriod: `${seconds}`,
      VisibilityTimeout: '77',
      DelaySeconds: '5',
    });
  }
  await expectCopied(1_209_600);

  const setLimit = (seconds: number) =>
    newDatabase.pool.query('update trunkline.settings set retention_limit_seconds = $1', [seconds]);
  await setLimit(5_000_001);
  await expectCopied(5_000_001);

  // The queue now has more than the API allows, and keeps it.
  await setLimit(1_209_600);
  await expectCopied(5_000_001);
});

it('shortens the retention of a target only while it is empty', async () => {
  const queueName = 'backlog';
  const attributes = { MessageRetentionPeriod: 60, VisibilityTimeout: 77 };
  await new Trunkline(oldDatabase.pool).createQueue({ queueName, attributes });
  const target = new Trunkline(newDatabase.pool);
  await target.createQueue({ queueName, attributes: { MessageRetentionPeriod: 86_400 } });
  await target.sendMessage({ queueName, messageBody: 'reminder', delaySeconds: 600 });

  const { errors, exitCode } = await copy(queueName);
  expect(errors).toContain('backlog: MessageRetentionPeriod stays at 86400 instead of 60');
  expect(exitCode).toBe(0);
  expect(await target.getQueueAttributes({ queueName })).toMatchObject({
    MessageRetentionPeriod: '86400',
    VisibilityTimeout: '77',
  });

  await target.purgeQueue({ queueName });
  await copy(queueName);
  expect(await target.getQueueAttributes({ queueName })).toMatchObject({
    MessageRetentionPeriod: '60',
  });
});
