import { randomUUID } from 'node:crypto';
import { toStoredAttributes } from '../../../core/messages/message-attributes.ts';
import { attributesMd5, textMd5 } from '../../../sqs/message-attributes.ts';
import type { BatchContext } from '../../handlers/types.ts';
import type { Message } from '../../requests/message.ts';

/** Lambda's longest timeout, which a handler without `handlerTimeoutMs` always has left. */
export const longestTimeoutMs = 900_000;

interface LambdaRecord {
  messageId: string;
  receiptHandle: string;
  body: string;
  attributes: {
    ApproximateReceiveCount: string;
    SentTimestamp: string;
    SenderId: string;
    ApproximateFirstReceiveTimestamp: string;
    SequenceNumber?: string;
    MessageGroupId?: string;
    MessageDeduplicationId?: string;
    AWSTraceHeader?: string;
    DeadLetterQueueSourceArn?: string;
  };
  messageAttributes: Record<
    string,
    {
      dataType: string;
      stringValue?: string;
      binaryValue?: string;
      stringListValues: never[];
      binaryListValues: never[];
    }
  >;
  md5OfBody: string;
  md5OfMessageAttributes?: string;
  eventSource: string;
  eventSourceARN: string;
  awsRegion: string;
}

export type Callback = (error?: unknown, response?: unknown) => void;

interface LambdaContext {
  awsRequestId: string;
  functionName: string;
  functionVersion: string;
  invokedFunctionArn: string;
  memoryLimitInMB: string;
  logGroupName: string;
  logStreamName: string;
  callbackWaitsForEmptyEventLoop: boolean;
  getRemainingTimeInMillis(): number;
  done: Callback;
  fail(error: unknown): void;
  succeed(response: unknown): void;
}

/** Accepts an `SQSHandler` of `@types/aws-lambda`. */
export type LambdaHandler = (
  event: { Records: LambdaRecord[] },
  context: LambdaContext,
  callback: Callback,
) => unknown;

export function toRecord(message: Message, arn: string): LambdaRecord {
  const stored = toStoredAttributes(message.messageAttributes) ?? {};
  const optional = Object.entries({
    SequenceNumber: message.sequenceNumber,
    MessageGroupId: message.messageGroupId,
    MessageDeduplicationId: message.messageDeduplicationId,
    AWSTraceHeader: message.traceHeader,
    DeadLetterQueueSourceArn: message.deadLetterQueueSourceArn,
  });
  const attributes = Object.entries(message.messageAttributes).map(
    ([name, { dataType, stringValue, binaryValue }]) => [
      name,
      {
        ...(stringValue !== undefined && { stringValue }),
        ...(binaryValue && { binaryValue: Buffer.from(binaryValue).toString('base64') }),
        stringListValues: [],
        binaryListValues: [],
        dataType,
      },
    ],
  );
  return {
    messageId: message.messageId,
    receiptHandle: message.receiptHandle,
    body: message.body,
    attributes: {
      ApproximateReceiveCount: String(message.receiveCount),
      SentTimestamp: String(message.sentAt.getTime()),
      SenderId: message.senderId ?? '',
      ApproximateFirstReceiveTimestamp: String(message.firstReceivedAt.getTime()),
      ...Object.fromEntries(optional.filter(([, value]) => value !== undefined)),
    },
    messageAttributes: Object.fromEntries(attributes),
    md5OfBody: textMd5(message.body),
    ...(attributes.length > 0 && { md5OfMessageAttributes: attributesMd5(stored) }),
    eventSource: 'aws:sqs',
    eventSourceARN: arn,
    awsRegion: arn.split(':')[3] ?? '',
  };
}

export function toContext(
  { queueName, timeoutMs }: BatchContext,
  queueArn: string,
  callback: Callback,
): LambdaContext {
  const deadlineMs = performance.now() + timeoutMs;
  const [, partition, , region, account] = queueArn.split(':');
  return {
    awsRequestId: randomUUID(),
    functionName: queueName,
    functionVersion: '$LATEST',
    invokedFunctionArn: `arn:${partition}:lambda:${region}:${account}:function:${queueName}`,
    memoryLimitInMB: '128',
    logGroupName: '',
    logStreamName: '',
    callbackWaitsForEmptyEventLoop: false,
    getRemainingTimeInMillis: () =>
      Number.isFinite(deadlineMs)
        ? Math.max(0, Math.floor(deadlineMs - performance.now()))
        : longestTimeoutMs,
    done: callback,
    fail: (error) => callback(error ?? new Error('The handler failed.')),
    succeed: (response) => callback(undefined, response),
  };
}
