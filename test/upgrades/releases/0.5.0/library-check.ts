// Compiles only while a program that uses what 0.5.0 added to the library does.
import type { Pool } from 'pg';
import {
  type BatchContext,
  type BatchHandler,
  Consumer,
  DatabaseSource,
  defineQueue,
  fromLambda,
  type LambdaHandler,
  type LambdaOptions,
  type MessageSource,
  type StandardSchema,
  type TransactionalBatchHandler,
  Trunkline,
} from '../../../../src/client/index.ts';

declare const pool: Pool;
declare const source: MessageSource;
declare const schema: StandardSchema<{ id: number }>;

const batchHandler: BatchHandler = async (messages, context: BatchContext) => {
  context satisfies { queueName: string; timeoutMs: number; signal: AbortSignal };
  for (const message of messages.filter((each) => !context.isHeldBack(each))) {
    context.fail(message);
    context.fail(message, new Error(''));
  }
};
batchHandler.maxConcurrency = 1;
new Consumer({ source, batchHandler, batchSize: 100, batchWaitMs: 1 });

const transactionalBatchHandler: TransactionalBatchHandler<unknown> = async (messages, _, batch) =>
  await batchHandler(messages, batch);
new Consumer({ source: new DatabaseSource(new Trunkline(pool), ''), transactionalBatchHandler });

new Consumer({
  source,
  batchHandler: defineQueue('', { schema }).batchHandler(async (messages) => {
    messages satisfies { value: { id: number } }[];
  }),
});

const lambda: LambdaHandler = ({ Records }, context, callback) => {
  context.getRemainingTimeInMillis() satisfies number;
  callback(null, {
    batchItemFailures: Records.map((each) => ({ itemIdentifier: each.messageId })),
  });
};
const options: LambdaOptions = { eventSourceArn: '', isConcurrent: true };
fromLambda(lambda, options) satisfies BatchHandler;
