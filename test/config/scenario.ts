import { expect } from 'vitest';
import type { Trunkline } from '../../src/client/index.ts';
import { call } from '../support/plain-requests.ts';
import type { Connection } from '../support/sessions.ts';
import { call as callSql, receive, send } from '../support/sql-api-calls.ts';

/** Common uses of queues over HTTP and SQL, with results that no setting of a session may change. */

/** Clocks of the database and of this process may differ, but not by a time zone or by a wrongly read date. */
const clockSlackMs = 60_000;

function expectNow(timeMs: number): void {
  expect(Math.abs(timeMs - Date.now())).toBeLessThan(clockSlackMs);
}

const messageAttributes = {
  bytes: { DataType: 'Binary', BinaryValue: 'AAAA' },
  count: { DataType: 'Number', StringValue: '-1.5e3' },
};

interface HttpMessage {
  MessageId: string;
  Body: string;
  ReceiptHandle: string;
  Attributes: Record<string, string>;
  MessageAttributes?: object;
}

/** @param name distinguishes the queues of one run from those of others */
export async function useOverHttp(url: string, name: string): Promise<void> {
  const request = async (action: string, input: object) => {
    const { status, output } = await call(url, action, input);
    expect({ action, status, output }).toEqual({ action, status: 200, output });
    return output;
  };
  const receiveAll = async (QueueUrl: unknown) => {
    const { Messages = [] } = await request('ReceiveMessage', {
      QueueUrl,
      MaxNumberOfMessages: 10,
      AttributeNames: ['All'],
      MessageAttributeNames: ['All'],
      VisibilityTimeout: 100,
    });
    return Messages as HttpMessage[];
  };

  const { QueueUrl } = await request('CreateQueue', { QueueName: name });
  await request('SendMessage', { QueueUrl, MessageBody: 'single' });
  const AWSTraceHeader = { DataType: 'String', StringValue: 'Root=1-5e' };
  expect(
    await request('SendMessageBatch', {
      QueueUrl,
      Entries: [
        { Id: 'a', MessageBody: 'a' },
        { Id: 'b', MessageBody: 'b', DelaySeconds: 900, MessageGroupId: 'g' },
        { Id: 'c', MessageBody: 'c', MessageAttributes: messageAttributes },
        { Id: 'd', MessageBody: 'd', MessageSystemAttributes: { AWSTraceHeader } },
      ],
    }),
  ).not.toHaveProperty('Failed');
  const messages = (await receiveAll(QueueUrl)).toSorted((one, other) =>
    one.Body < other.Body ? -1 : 1,
  );
  expect(messages.map(({ Body }) => Body)).toEqual(['a', 'c', 'd', 'single']);
  const [a, c, d] = messages;
  for (const { Attributes } of messages) {
    expectNow(Number(Attributes['SentTimestamp']));
    expectNow(Number(Attributes['ApproximateFirstReceiveTimestamp']));
    expect(Attributes).not.toHaveProperty('MessageGroupId');
  }
  expect(a?.Attributes).not.toHaveProperty('AWSTraceHeader');
  expect(a).not.toHaveProperty('MessageAttributes');
  expect(c?.MessageAttributes).toEqual(messageAttributes);
  expect(d?.Attributes).toMatchObject({ AWSTraceHeader: 'Root=1-5e' });
  expect(
    await request('ChangeMessageVisibilityBatch', {
      QueueUrl,
      Entries: [
        { Id: 'a', ReceiptHandle: a?.ReceiptHandle, VisibilityTimeout: 200 },
        { Id: 'c', ReceiptHandle: c?.ReceiptHandle, VisibilityTimeout: 0 },
      ],
    }),
  ).not.toHaveProperty('Failed');
  await request('DeleteMessage', { QueueUrl, ReceiptHandle: a?.ReceiptHandle });
  const { Attributes } = await request('GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] });
  expect(Attributes).toMatchObject({
    ApproximateNumberOfMessages: '1',
    ApproximateNumberOfMessagesNotVisible: '2',
    ApproximateNumberOfMessagesDelayed: '1',
  });
  expectNow(Number((Attributes as Record<string, string>)['CreatedTimestamp']) * 1000);
  await request('PurgeQueue', { QueueUrl });
  await request('DeleteQueue', { QueueUrl });

  const fifo = await request('CreateQueue', {
    QueueName: `${name}.fifo`,
    Attributes: { FifoQueue: 'true', ContentBasedDeduplication: 'true' },
  });
  const sent = await request('SendMessageBatch', {
    QueueUrl: fifo['QueueUrl'],
    Entries: [
      { Id: '1', MessageBody: '1', MessageGroupId: 'g' },
      { Id: '2', MessageBody: '2', MessageGroupId: 'g', MessageDeduplicationId: 'given' },
      { Id: '3', MessageBody: '3', MessageGroupId: 'g', MessageAttributes: messageAttributes },
    ],
  });
  const more = await Promise.all(
    ['4', '5'].map((MessageBody) =>
      request('SendMessage', { QueueUrl: fifo['QueueUrl'], MessageBody, MessageGroupId: 'g' }),
    ),
  );
  const ids = [...(sent['Successful'] as { MessageId: string }[]), ...more].map(
    ({ MessageId }) => MessageId,
  );
  expect(new Set(ids).size).toBe(5);
  const again = await request('SendMessage', {
    QueueUrl: fifo['QueueUrl'],
    MessageBody: '1',
    MessageGroupId: 'g',
  });
  expect(again['MessageId']).toBe(ids[0]);
  const ordered = await receiveAll(fifo['QueueUrl']);
  expect(ordered.slice(0, 3).map(({ Body }) => Body)).toEqual(['1', '2', '3']);
  expect(ordered.map(({ MessageId }) => MessageId).toSorted()).toEqual(ids.toSorted());
  expect(ordered[1]?.Attributes).toMatchObject({
    MessageDeduplicationId: 'given',
    MessageGroupId: 'g',
  });
  expect(
    await request('DeleteMessageBatch', {
      QueueUrl: fifo['QueueUrl'],
      Entries: ordered.map(({ ReceiptHandle }, index) => ({ Id: `${index}`, ReceiptHandle })),
    }),
  ).not.toHaveProperty('Failed');
  await request('SetQueueAttributes', {
    QueueUrl: fifo['QueueUrl'],
    Attributes: { ContentBasedDeduplication: 'false' },
  });
  const message = { QueueUrl: fifo['QueueUrl'], MessageBody: 'x', MessageGroupId: 'g' };
  await request('SendMessage', { ...message, MessageDeduplicationId: 'x' });
  expect(await call(url, 'SendMessage', message)).toMatchObject({
    status: 400,
    output: { message: expect.stringContaining('MessageDeduplicationId') },
  });
  await request('DeleteQueue', { QueueUrl: fifo['QueueUrl'] });
}

export async function useByLibrary(trunkline: Trunkline, name: string): Promise<void> {
  await trunkline.createQueue({ queueName: name });
  await trunkline.sendMessage({ queueName: name, messageBody: 'single' });
  await trunkline.sendMessageBatch({
    queueName: name,
    entries: [
      { messageBody: 'a' },
      { messageBody: 'b', delaySeconds: 900 },
      { messageBody: 'c', messageAttributes: { count: { dataType: 'Number', stringValue: '1' } } },
      { messageBody: 'd', traceHeader: 'Root=1-5e' },
    ],
  });
  const messages = (
    await trunkline.receiveMessages({ queueName: name, maxNumberOfMessages: 10 })
  ).toSorted((one, other) => (one.body < other.body ? -1 : 1));
  expect(messages.map(({ body }) => body)).toEqual(['a', 'c', 'd', 'single']);
  for (const { sentAt, firstReceivedAt } of messages) {
    expectNow(sentAt.getTime());
    expectNow(firstReceivedAt.getTime());
  }
  expect(messages.map(({ traceHeader }) => traceHeader)).toEqual([
    undefined,
    undefined,
    'Root=1-5e',
    undefined,
  ]);
  const [a, c] = messages.map(({ receiptHandle }) => receiptHandle);
  await trunkline.changeMessageVisibilityBatch({
    queueName: name,
    entries: [
      { receiptHandle: a ?? '', visibilityTimeout: 200 },
      { receiptHandle: c ?? '', visibilityTimeout: 0 },
    ],
  });
  await trunkline.deleteMessage({ queueName: name, receiptHandle: a ?? '' });
  expect(await trunkline.getQueueAttributes({ queueName: name })).toMatchObject({
    ApproximateNumberOfMessages: '1',
    ApproximateNumberOfMessagesNotVisible: '2',
    ApproximateNumberOfMessagesDelayed: '1',
  });
  await trunkline.deleteQueue({ queueName: name });

  const queueName = `${name}.fifo`;
  await trunkline.createQueue({
    queueName,
    attributes: { FifoQueue: true, ContentBasedDeduplication: true },
  });
  const sent = await trunkline.sendMessageBatch({
    queueName,
    entries: ['1', '2', '3'].map((messageBody) => ({
      messageBody,
      messageGroupId: 'g',
      ...(messageBody === '2' && { messageDeduplicationId: 'given' }),
    })),
  });
  sent.push(await trunkline.sendMessage({ queueName, messageBody: '4', messageGroupId: 'g' }));
  expect(new Set(sent.map(({ messageId }) => messageId)).size).toBe(4);
  const ordered = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  expect(ordered.map(({ body }) => body)).toEqual(['1', '2', '3', '4']);
  await trunkline.deleteMessageBatch({
    queueName,
    receiptHandles: ordered.map(({ receiptHandle }) => receiptHandle),
  });
  await trunkline.deleteQueue({ queueName });
}

export async function useBySql(connection: Connection, name: string): Promise<void> {
  const callOne = async (functionName: string, given: Record<string, unknown>) => {
    const [row] = await callSql<Record<string, unknown>>(connection, functionName, given);
    return row;
  };
  await callOne('create_queue', { queue_name: name });
  await send(connection, name, 'single');
  await connection.query(
    `select trunkline.send_message_batch(
      $1, array['a', 'b', 'c', 'd'], array[null, 900, null, null]::bigint[],
      array[null, null, $2::jsonb, null], null, null, array[null, null, null, 'Root=1-5e']
    )`,
    [name, JSON.stringify(messageAttributes)],
  );
  await expect(
    connection.query(`select trunkline.send_message_batch($1, array['{}'::jsonb, null])`, [name]),
  ).rejects.toMatchObject({ code: 'TQ013' });
  const messages = (await receive(connection, name, { max_number_of_messages: 10 })).toSorted(
    (one, other) => (one.body < other.body ? -1 : 1),
  );
  expect(messages.map(({ body }) => body)).toEqual(['a', 'c', 'd', 'single']);
  expect(messages.map(({ message_attributes }) => message_attributes)).toEqual([
    null,
    messageAttributes,
    null,
    null,
  ]);
  expect(messages.map(({ trace_header }) => trace_header)).toEqual([null, null, 'Root=1-5e', null]);
  const [a, c] = messages.map(({ receipt_handle }) => receipt_handle);
  await callOne('change_message_visibility', {
    queue_name: name,
    receipt_handle: c,
    visibility_timeout: 0,
  });
  await callOne('delete_message', { queue_name: name, receipt_handle: a });
  const { rows } = await connection.query(
    'select trunkline.get_queue_attributes($1) as attributes',
    [name],
  );
  expect(rows[0].attributes).toMatchObject({
    ApproximateNumberOfMessages: '1',
    ApproximateNumberOfMessagesNotVisible: '2',
    ApproximateNumberOfMessagesDelayed: '1',
  });
  expectNow(Number(rows[0].attributes.CreatedTimestamp) * 1000);
  await connection.query('select * from trunkline.queue_backlog');
  await connection.query('select * from trunkline.queue_history');
  await callOne('delete_queue', { queue_name: name });

  const fifo = `${name}.fifo`;
  await callOne('create_queue', {
    queue_name: fifo,
    attributes: JSON.stringify({ FifoQueue: true, ContentBasedDeduplication: true }),
  });
  const sent = await connection.query(
    `select * from trunkline.send_message_batch(
      $1, array['1', '2', '3'], null, null, array['g', 'g', 'g'], array[null, 'given', null]
    )`,
    [fifo],
  );
  const ids = sent.rows.map(({ message_id }) => message_id);
  ids.push((await send(connection, fifo, '4', { message_group_id: 'g' })).message_id);
  expect(new Set(ids).size).toBe(4);
  const ordered = await receive(connection, fifo, { max_number_of_messages: 10 });
  expect(ordered.map(({ body }) => body)).toEqual(['1', '2', '3', '4']);
  await connection.query('select * from trunkline.message_group_backlog');
  await callOne('delete_message_batch', {
    queue_name: fifo,
    receipt_handles: ordered.map(({ receipt_handle }) => receipt_handle),
  });
  await callOne('delete_queue', { queue_name: fifo });
}
