import { describe, expect, it } from 'vitest';
import { send, sendForm, useQueue, xmlError } from '../../support/protocol-requests.ts';

const server = useQueue();
const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const namespace = 'http://queue.amazonaws.com/doc/2012-11-05/';

/** The parameters as a query string behind a URL. */
const queried = (url: string, parameters: Record<string, string>) =>
  `${url}?${new URLSearchParams(parameters)}`;

describe('An answer in XML', () => {
  it('holds the result and the id of the request', async () => {
    const { status, headers, body } = await sendForm(server.url, {
      Action: 'GetQueueUrl',
      QueueName: 'queue',
    });
    expect(status).toBe(200);
    expect(headers.get('content-type')).toBe('text/xml');
    const id = headers.get('x-amzn-requestid');
    expect(id).toMatch(uuid);
    expect(body).toBe(
      `<?xml version="1.0"?><GetQueueUrlResponse xmlns="${namespace}"><GetQueueUrlResult><QueueUrl>${server.queueUrl}</QueueUrl></GetQueueUrlResult><ResponseMetadata><RequestId>${id}</RequestId></ResponseMetadata></GetQueueUrlResponse>`,
    );
  });

  it('has no result where an action returns nothing', async () => {
    const { headers, body } = await sendForm(server.queueUrl, {
      Action: 'SetQueueAttributes',
      'Attribute.Name': 'DelaySeconds',
      'Attribute.Value': '0',
    });
    const id = headers.get('x-amzn-requestid');
    expect(body).toBe(
      `<?xml version="1.0"?><SetQueueAttributesResponse xmlns="${namespace}"><ResponseMetadata><RequestId>${id}</RequestId></ResponseMetadata></SetQueueAttributesResponse>`,
    );
  });

  it('has an empty result where nothing was found', async () => {
    const { body } = await sendForm(server.queueUrl, { Action: 'ReceiveMessage' });
    expect(body).toContain('<ReceiveMessageResult/>');
  });

  it('writes attributes as names and values', async () => {
    const { body } = await sendForm(server.queueUrl, {
      Action: 'GetQueueAttributes',
      'AttributeName.1': 'QueueArn',
    });
    expect(body).toContain(
      '<GetQueueAttributesResult><Attribute><Name>QueueArn</Name><Value>arn:aws:sqs:us-east-1:000000000000:queue</Value></Attribute></GetQueueAttributesResult>',
    );
  });

  it('writes message attributes flat, each with its value', async () => {
    await sendForm(server.queueUrl, {
      Action: 'SendMessage',
      MessageBody: 'x',
      'MessageAttribute.1.Name': 'a',
      'MessageAttribute.1.Value.DataType': 'String',
      'MessageAttribute.1.Value.StringValue': 'v',
      'MessageAttribute.2.Name': 'b',
      'MessageAttribute.2.Value.DataType': 'Binary',
      'MessageAttribute.2.Value.BinaryValue': 'AQID',
    });
    const { body } = await sendForm(server.queueUrl, {
      Action: 'ReceiveMessage',
      'MessageAttributeName.1': 'All',
    });
    expect(body).toContain(
      '<MessageAttribute><Name>a</Name><Value><StringValue>v</StringValue><DataType>String</DataType></Value></MessageAttribute>',
    );
    expect(body).toContain(
      '<MessageAttribute><Name>b</Name><Value><BinaryValue>AQID</BinaryValue><DataType>Binary</DataType></Value></MessageAttribute>',
    );
  });

  it('gives type, code, message and request id of an error', async () => {
    const { status, headers, body } = await sendForm(server.url, {
      Action: 'ReceiveMessage',
      QueueUrl: `${server.url}/000000000000/unknown`,
    });
    const id = headers.get('x-amzn-requestid');
    expect(id).toMatch(uuid);
    expect([status, headers.get('content-type')]).toEqual([400, 'text/xml']);
    expect(body).toBe(
      `<?xml version="1.0"?><ErrorResponse xmlns="${namespace}"><Error><Type>Sender</Type><Code>AWS.SimpleQueueService.NonExistentQueue</Code><Message>The specified queue does not exist for this wsdl version.</Message><Detail/></Error><RequestId>${id}</RequestId></ErrorResponse>`,
    );
  });

  it('answers with the status of the error', async () => {
    const answer = await sendForm(server.queueUrl, {
      Action: 'DeleteMessage',
      ReceiptHandle: 'garbage',
    });
    expect(xmlError(answer)).toMatchObject({ status: 404, code: 'ReceiptHandleIsInvalid' });
  });

  it('writes markup and carriage returns as references', async () => {
    await sendForm(server.queueUrl, { Action: 'SendMessage', MessageBody: 'a\r\n<b>&amp;\t]]>' });
    const { body } = await sendForm(server.queueUrl, { Action: 'ReceiveMessage' });
    expect(body).toContain('<Body>a&#xD;\n&lt;b&gt;&amp;amp;\t]]&gt;</Body>');
  });

  it('keeps white space at the ends of a text', async () => {
    await sendForm(server.queueUrl, { Action: 'SendMessage', MessageBody: ' \n x \n ' });
    const { body } = await sendForm(server.queueUrl, { Action: 'ReceiveMessage' });
    expect(body).toContain('<Body> \n x \n </Body>');
  });

  it('holds no character that XML forbids, even where it repeats the request', async () => {
    const answers = await Promise.all([
      sendForm(server.queueUrl, { Action: 'DeleteMessage', ReceiptHandle: 'a\u{1}b\u{FFFE}' }),
      sendForm(server.queueUrl, {
        Action: 'SendMessage',
        MessageBody: 'x',
        MessageGroupId: '\u{1F}',
      }),
      sendForm(server.queueUrl, { Action: 'Send\u{0}Message' }),
    ]);
    for (const { status, body } of answers) {
      expect(status).toBeLessThan(500);
      expect(body).toMatch(/^[\t\n\r\u{20}-\u{D7FF}\u{E000}-\u{FFFD}\u{10000}-\u{10FFFF}]*$/u);
    }
  });
});

describe('A client that accepts JSON', () => {
  const accept = { headers: { accept: 'application/json' } };

  async function ask(url: string, parameters: Record<string, string>) {
    const { status, headers, body } = await send(queried(url, parameters), accept);
    expect(headers.get('content-type')).toBe('application/json');
    return { status, body: JSON.parse(body) };
  }

  it('answers the Query protocol in JSON', async () => {
    const { status, body } = await ask(server.url, { Action: 'GetQueueUrl', QueueName: 'queue' });
    expect(status).toBe(200);
    expect(body).toEqual({
      GetQueueUrlResponse: {
        GetQueueUrlResult: { QueueUrl: server.queueUrl },
        ResponseMetadata: { RequestId: expect.stringMatching(uuid) },
      },
    });
  });

  it('returns messages and attributes as lists', async () => {
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'listed' });
    const url = `${server.url}/000000000000/listed`;
    await sendForm(url, { Action: 'SendMessage', MessageBody: 'x' });
    const received = await ask(url, { Action: 'ReceiveMessage' });
    expect(received.body.ReceiveMessageResponse.ReceiveMessageResult.messages).toMatchObject([
      { Body: 'x' },
    ]);
    const asked = await ask(url, { Action: 'GetQueueAttributes', 'AttributeName.1': 'QueueArn' });
    expect(asked.body.GetQueueAttributesResponse.GetQueueAttributesResult.Attributes).toEqual([
      { Name: 'QueueArn', Value: 'arn:aws:sqs:us-east-1:000000000000:listed' },
    ]);
  });

  it('writes absent members as null, but only in ReceiveMessage', async () => {
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: 'sparse' });
    const resultOf = async (Action: string, parameters = {}) => {
      const { body } = await ask(`${server.url}/000000000000/sparse`, { Action, ...parameters });
      return body[`${Action}Response`][`${Action}Result`];
    };
    expect(await resultOf('ReceiveMessage')).toEqual({ messages: null });
    expect(Object.values(await resultOf('SendMessage', { MessageBody: 'x' }))).not.toContain(null);
    expect((await resultOf('ReceiveMessage')).messages).toMatchObject([
      { Body: 'x', Attributes: null, MD5OfMessageAttributes: null, MessageAttributes: null },
    ]);
  });

  it('returns errors in JSON', async () => {
    const { status, body } = await ask(server.queueUrl, { Action: 'ListQueues' });
    expect(status).toBe(400);
    expect(body).toMatchObject({
      Error: {
        Code: 'InvalidAction',
        Message: 'The action ListQueues is not valid for this endpoint.',
      },
    });
  });

  it('answers in XML when the request names no action', async () => {
    const { status, body } = await send(server.url, accept);
    expect([status, body]).toEqual([404, '<UnknownOperationException/>']);
  });
});
