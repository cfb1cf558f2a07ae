import { randomUUID } from 'node:crypto';
import { attributesMd5, textMd5 } from '../../../sqs/message-attributes.ts';
import type { Message } from '../../message.ts';
import { toStoredAttributes } from '../../message-attributes.ts';
import { abortable } from '../../waits.ts';
import type { BatchContext, BatchHandler } from '../options.ts';
import { Semaphore } from '../semaphore.ts';

/** Lambda's longest timeout, which a handler without `handlerTimeoutMs` always has left. */
const longestTimeoutMs = 900_000;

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

type Callback = (error?: unknown, response?: unknown) => void;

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

export interface LambdaOptions {
  /** By default, the queue's ARN in `us-east-1` and the account `000000000000`. */
  eventSourceArn?: string | undefined;
  /** Lets invocations overlap. In Lambda they never do, so a handler may keep a batch's state in its module. */
  isConcurrent?: boolean | undefined;
}

/** One handler may serve several consumers. */
const turns = new WeakMap<LambdaHandler, Semaphore>();

/** Turns a Lambda function's SQS handler into a `batchHandler`, as if `ReportBatchItemFailures` were on. */
export function fromLambda(handler: LambdaHandler, options: LambdaOptions = {}): BatchHandler {
  if (typeof handler !== 'function') {
    throw new TypeError('fromLambda needs the handler function of a Lambda.');
  }
  const invoke: BatchHandler = async (messages, context) => {
    const arn = options.eventSourceArn ?? `arn:aws:sqs:us-east-1:000000000000:${context.queueName}`;
    const event = { Records: messages.map((message) => toRecord(message, arn)) };
    const response = await new Promise((resolve, reject) => {
      const callback: Callback = (error, given) => (error ? reject(error) : resolve(given));
      const result = handler(event, toContext(context, arn, callback), callback);
      if (handler.length < 3 || typeof Object(result).then === 'function') {
        Promise.resolve(result).then(resolve, reject);
      }
    });
    const failed = failedIds(response, messages);
    for (const message of messages.filter(({ messageId }) => failed.has(messageId))) {
      context.fail(message, new Error('The handler listed the message in batchItemFailures.'));
    }
  };
  if (options.isConcurrent) {
    return invoke;
  }
  const turn = turns.get(handler) ?? new Semaphore(1);
  turns.set(handler, turn);
  const invokeInTurn: BatchHandler = async (messages, context) => {
    await turn.acquire();
    try {
      context.signal.throwIfAborted();
      // An invocation that hangs must not keep its turn.
      await abortable(invoke(messages, context), context.signal);
    } finally {
      turn.release();
    }
  };
  return Object.assign(invokeInTurn, { maxConcurrency: 1 });
}

/** As in Lambda, a response that names anything but messages of the batch fails all of them. */
function failedIds(response: unknown, messages: readonly Message[]): Set<unknown> {
  const items: unknown = Object(response).batchItemFailures ?? [];
  const known = new Set<unknown>(messages.map(({ messageId }) => messageId));
  const ids = Array.isArray(items) ? items.map((item) => item?.itemIdentifier) : [undefined];
  if (!ids.every((id) => known.has(id))) {
    throw new TypeError(
      'batchItemFailures must be an array of { itemIdentifier } with message IDs of the batch.',
    );
  }
  return new Set(ids);
}

function toRecord(message: Message, arn: string): LambdaRecord {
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

function toContext(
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
