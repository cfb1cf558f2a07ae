import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  element,
  send,
  sendForm,
  sendJson,
  useQueue,
  xmlError,
} from '../../support/protocol-requests.ts';

const server = useQueue();

const invalidAction = (action: string) => ({
  status: 400,
  code: 'InvalidAction',
  message: `The action ${action} is not valid for this endpoint.`,
});

const missingQueue = {
  status: 400,
  code: 'AWS.SimpleQueueService.NonExistentQueue',
  message: 'The specified queue does not exist for this wsdl version.',
};

/** The parameters as a query string behind a URL. */
const queried = (url: string, parameters: Record<string, string>) =>
  `${url}?${new URLSearchParams(parameters)}`;

describe('An action in a form', () => {
  it.each(['FooBar', 'constructor', 'sendmessage'])(
    'refuses the unknown action %s, on any path',
    async (Action) => {
      for (const url of [server.url, server.queueUrl, `${server.url}/any/where`]) {
        expect(xmlError(await sendForm(url, { Action }))).toEqual(invalidAction(Action));
      }
    },
  );

  it.each(['ListQueues', 'CreateQueue'])(
    'does not accept an action on the path of a queue: %s',
    async (Action) => {
      const parameters = { Action, QueueName: 'new' };
      expect(xmlError(await sendForm(server.queueUrl, parameters))).toEqual(invalidAction(Action));
      expect((await sendForm(server.url, parameters)).status).toBe(200);
    },
  );

  it('looks another queue up on the path of a queue', async () => {
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'other' });
    const answer = await sendForm(server.queueUrl, { Action: 'GetQueueUrl', QueueName: 'other' });
    expect(element(answer.body, 'QueueUrl')).toBe(`${server.url}/000000000000/other`);
  });

  it('treats a question mark in a parameter like any other character', async () => {
    const { body } = await send(
      `${server.queueUrl}?Action=SendMessage&MessageBody=a?b&DelaySeconds=900`,
    );
    const md5 = createHash('md5').update('a?b').digest('hex');
    expect(element(body, 'MD5OfMessageBody')).toBe(md5);
  });

  it('answers 404 to a form without an action', async () => {
    const answers = await Promise.all([
      send(server.url),
      send(server.queueUrl),
      send(`${server.queueUrl}?Action=`),
      sendForm(server.url, { QueueName: 'queue' }),
      sendForm(server.url, {}),
      send(server.url, { method: 'POST' }),
    ]);
    for (const { status, body } of answers) {
      expect([status, body]).toEqual([404, '<UnknownOperationException/>']);
    }
  });

  it('accepts an action with GET', async () => {
    const sent = await send(
      queried(server.queueUrl, { Action: 'SendMessage', MessageBody: 'by GET & more' }),
    );
    expect(sent.status).toBe(200);
    const { body } = await send(queried(server.queueUrl, { Action: 'ReceiveMessage' }));
    expect(element(body, 'Body')).toBe('by GET &amp; more');
  });

  it('deletes a queue with GET', async () => {
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'doomed' });
    const url = `${server.url}/000000000000/doomed`;
    expect((await send(queried(url, { Action: 'DeleteQueue' }))).body).toContain(
      '<DeleteQueueResponse ',
    );
    expect(xmlError(await send(queried(url, { Action: 'ReceiveMessage' })))).toEqual(missingQueue);
  });

  it('accepts an action in the query string of a POST', async () => {
    const url = queried(server.queueUrl, { Action: 'SendMessage' });
    expect((await sendForm(url, { MessageBody: 'x' })).status).toBe(200);
    const { body } = await sendForm(server.queueUrl, { Action: 'ReceiveMessage' });
    expect(element(body, 'Body')).toBe('x');
  });

  it('accepts any version and unknown parameters', async () => {
    const { status } = await sendForm(server.queueUrl, {
      Action: 'ReceiveMessage',
      Version: '2012-11-05',
      'X-Amz-Date': 'now',
      'a.b.c.d.e.f.g.h.i.j.k': 'deep',
      '.': 'x',
      '': 'y',
    });
    expect(status).toBe(200);
  });

  it('prefers the queue of QueueUrl to that of the path', async () => {
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'there' });
    const there = `${server.url}/000000000000/there`;
    await sendForm(server.queueUrl, { Action: 'SendMessage', QueueUrl: there, MessageBody: 'x' });
    const here = await sendForm(server.queueUrl, { Action: 'ReceiveMessage' });
    expect(here.body).not.toContain('<Body>');
    const { body } = await sendForm(there, { Action: 'ReceiveMessage' });
    expect(element(body, 'Body')).toBe('x');
    expect(
      xmlError(
        await sendForm(server.queueUrl, {
          Action: 'ReceiveMessage',
          QueueUrl: `${server.url}/000000000000/unknown`,
        }),
      ),
    ).toEqual(missingQueue);
  });

  it('refuses an action without a queue', async () => {
    const answer = await sendForm(server.url, { Action: 'SendMessage', MessageBody: 'x' });
    expect(xmlError(answer)).toEqual(missingQueue);
  });

  it('accepts a trace id from the header of a request', async () => {
    const trace = 'Root=1-5759e988-bd862e3fe1be46a994272793';
    const parameters = { Action: 'SendMessage', MessageBody: 'traced' };
    const sent = await sendForm(server.queueUrl, parameters, { 'x-amzn-trace-id': trace });
    expect(sent.body).not.toContain('MD5OfMessageSystemAttributes');
    const { body } = await sendForm(server.queueUrl, {
      Action: 'ReceiveMessage',
      'AttributeName.1': 'All',
    });
    expect(body).toContain(`<Name>AWSTraceHeader</Name><Value>${trace}</Value>`);
  });

  it('returns system attributes by the older name when both names are given', async () => {
    await sendForm(server.queueUrl, { Action: 'SendMessage', MessageBody: 'x' });
    const { body } = await sendForm(server.queueUrl, {
      Action: 'ReceiveMessage',
      'MessageSystemAttributeName.1': 'All',
      'AttributeName.1': 'SenderId',
    });
    expect(body.match(/<Attribute><Name>\w+/g)).toEqual(['<Attribute><Name>SenderId']);
  });
});

describe('Parameters of a form', () => {
  // Every message here is received by the test that sent it, and hidden from the others.
  beforeEach(async () => {
    await sendForm(server.queueUrl, { Action: 'SendMessage', MessageBody: 'x' });
  });

  it.each(['abc', '', '1.5', '99999999999', '0x1'])(
    'refuses a parameter that is not a number: %j',
    async (MaxNumberOfMessages) => {
      const answer = await sendForm(server.queueUrl, {
        Action: 'ReceiveMessage',
        MaxNumberOfMessages,
      });
      expect(answer.status).toBe(400);
      expect(xmlError(answer).code).toMatch(/^(MalformedInput|InvalidParameterValue)$/);
    },
  );

  it('reads a list in the order of its numbers, which may have gaps', async () => {
    const { body } = await sendForm(server.queueUrl, {
      Action: 'SendMessageBatch',
      'SendMessageBatchRequestEntry.12.Id': 'third',
      'SendMessageBatchRequestEntry.12.MessageBody': '3',
      'SendMessageBatchRequestEntry.9.Id': 'second',
      'SendMessageBatchRequestEntry.9.MessageBody': '2',
      'SendMessageBatchRequestEntry.1.Id': 'first',
      'SendMessageBatchRequestEntry.1.MessageBody': '1',
    });
    expect([...body.matchAll(/<Id>(\w+)<\/Id>/g)].map(([, id]) => id)).toEqual([
      'first',
      'second',
      'third',
    ]);
  });

  it.each(['AttributeName', 'AttributeName.1', 'AttributeNames.1', 'AttributeNames.member.1'])(
    'accepts %s as the name of the only item of a list',
    async (name) => {
      const { body } = await sendForm(server.queueUrl, {
        Action: 'GetQueueAttributes',
        [name]: 'QueueArn',
      });
      expect(element(body, 'Name')).toBe('QueueArn');
    },
  );

  it('reads entries and maps under their plural names, unless the singular is given too', async () => {
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'plural' });
    const url = `${server.url}/000000000000/plural`;
    await sendForm(url, {
      Action: 'SendMessageBatch',
      'Entries.1.Id': 'a',
      'Entries.1.MessageBody': 'x',
      'Entries.1.MessageAttributes.1.Name': 'color',
      'Entries.1.MessageAttributes.1.Value.DataType': 'String',
      'Entries.1.MessageAttributes.1.Value.StringValue': 'red',
      'Entries.1.MessageSystemAttributes': '{}',
    });
    const { body } = await sendForm(url, {
      Action: 'ReceiveMessage',
      'MessageAttributeNames.1': 'All',
      'AttributeName.1': 'SenderId',
      'AttributeNames.1': 'All',
    });
    expect(element(body, 'StringValue')).toBe('red');
    expect(body.match(/(?<=<Name>)\w+/g)).toEqual(['SenderId', 'color']);
  });

  it('reads the name of a list alone as an empty list', async () => {
    const attributes = await sendForm(server.queueUrl, {
      Action: 'GetQueueAttributes',
      AttributeName: '',
    });
    expect(attributes.status).toBe(200);
    expect(attributes.body).toContain('<GetQueueAttributesResult/>');
    const batch = await sendForm(server.queueUrl, {
      Action: 'SendMessageBatch',
      SendMessageBatchRequestEntry: '',
    });
    expect(xmlError(batch).code).toBe('AWS.SimpleQueueService.EmptyBatchRequest');
  });

  it.each([
    ['a percent sign alone', 'Action=SendMessage&MessageBody=100%'],
    ['an escape that is none', 'Action=SendMessage&MessageBody=%zz'],
    ['an escaped replacement character', 'Action=SendMessage&MessageBody=%EF%bf%BD%25E9+100%'],
    ['an unescaped replacement character', 'Action=SendMessage&MessageBody=\u{FFFD}%C3%A9'],
    ['invalid UTF-8 outside a message', 'Action=GetQueueAttributes&Unknown=caf%E9'],
  ])('accepts %s', async (_what, body) => {
    const { status } = await send(server.queueUrl, {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body,
    });
    expect(status).toBe(200);
  });

  it.each([
    'SendMessage&MessageBody=caf%E9',
    'SendMessage&MessageBody=caf\xE9',
    'SendMessage&MessageBody=%EF%BF%BD+%c3',
    'SendMessage&MessageBody=%ED%A0%80',
    'SendMessage&MessageBody=a&MessageAttribute.1.Value.StringValue=%E9',
    'SendMessageBatch&SendMessageBatchRequestEntry.1.MessageBody=%E9',
    'Publish&Message=%E9',
    'PublishBatch&PublishBatchRequestEntries.member.1.Subject=%E9',
  ])('refuses the invalid UTF-8 in %s', async (parameters) => {
    const isSns = parameters.startsWith('Publish');
    const answer = await send(isSns ? server.url : server.queueUrl, {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: Buffer.from(`Action=${parameters}`, 'latin1'),
    });
    expect(xmlError(answer)).toEqual({
      status: 400,
      code: 'MalformedInput',
      message: 'The request parameters are not valid UTF-8.',
    });
    expect(answer.body.includes('sns.amazonaws.com')).toBe(isSns);
  });

  it('refuses invalid UTF-8 in a query string', async () => {
    const answer = await send(`${server.queueUrl}?Action=SendMessage&MessageBody=caf%E9`);
    expect(xmlError(answer)).toMatchObject({ status: 400, code: 'MalformedInput' });
  });

  it.each(['SendMessage', 'Publish'])(
    'stores unescaped characters beside a stray percent sign and an escape in %s',
    async (action) => {
      const queue = await sendJson(server.url, 'CreateQueue', { QueueName: action });
      const { QueueUrl } = JSON.parse(queue.body);
      const topic = await sendForm(server.url, { Action: 'CreateTopic', Name: action });
      const TopicArn = element(topic.body, 'TopicArn') ?? '';
      await sendForm(server.url, {
        Action: 'Subscribe',
        TopicArn,
        Protocol: 'sqs',
        Endpoint: `arn:aws:sqs:us-east-1:000000000000:${action}`,
        'Attributes.entry.1.key': 'RawMessageDelivery',
        'Attributes.entry.1.value': 'true',
      });
      const isSns = action === 'Publish';
      await send(isSns ? server.url : QueueUrl, {
        method: 'POST',
        headers: { 'content-type': 'application/x-www-form-urlencoded' },
        body: `Action=${action}&${isSns ? `TopicArn=${TopicArn}&Message` : 'MessageBody'}=José+😀+20%+a%2Fb`,
      });
      const received = await sendJson(server.url, 'ReceiveMessage', { QueueUrl });
      expect(JSON.parse(received.body)).toMatchObject({ Messages: [{ Body: 'José 😀 20% a/b' }] });
    },
  );

  it('reads a plus sign as a space', async () => {
    const { body } = await send(server.queueUrl, {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' },
      body: 'Action=SendMessage&MessageBody=a+b%2Bc',
    });
    // The checksum of "a b+c".
    expect(element(body, 'MD5OfMessageBody')).toBe('96d80e8112312bb9da906a9e813dbe1b');
  });

  it('refuses too many parameters', async () => {
    const names = Array.from({ length: 10_000 }, (_, index) => [`AttributeName.${index}`, 'All']);
    const answer = await sendForm(server.queueUrl, {
      Action: 'GetQueueAttributes',
      ...Object.fromEntries(names),
    });
    expect(xmlError(answer)).toEqual({
      status: 400,
      code: 'MalformedInput',
      message: 'A request can have at most 10000 parameters.',
    });
  });

  it('refuses parameters larger than any valid request', async () => {
    const answer = await sendForm(server.queueUrl, {
      Action: 'SendMessage',
      MessageBody: 'x'.repeat(8 * 1024 * 1024),
    });
    expect(answer.status).toBe(413);
    expect(element(answer.body, 'Type')).toBe('Sender');
  });
});

it('serves both protocols from the same queue', async () => {
  const queueUrl = `${server.url}/000000000000/shared`;
  await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'shared' });
  await sendForm(queueUrl, { Action: 'SendMessage', MessageBody: 'from a form' });
  const received = await sendJson(server.url, 'ReceiveMessage', { QueueUrl: queueUrl });
  const [message] = JSON.parse(received.body).Messages;
  expect(message.Body).toBe('from a form');
  const { ReceiptHandle } = message;
  expect((await sendForm(queueUrl, { Action: 'DeleteMessage', ReceiptHandle })).status).toBe(200);
});
