import { AsyncResource } from 'node:async_hooks';
import { sqlStateOf } from '../../../core/errors/database-error.ts';
import { emitWarning } from '../../../core/standard-error.ts';
import { HandlerFailure } from '../../handlers/errors.ts';
import { finishHandler } from '../../handlers/finish-handler.ts';
import { type Gate, gateKey, openBatches } from '../../handlers/gate.ts';
import type { BatchContext, HandlerContext } from '../../handlers/types.ts';
import type { Message } from '../../requests/message.ts';
import type { Delivery } from '../delivery.ts';
import {
  type BatchOptions,
  type ConsumerOptions,
  type ConsumerSettings,
  isBatched,
  type MessageOptions,
} from '../options.ts';
import type { Batch } from './batch.ts';
import type { HandlerCall } from './handler-call.ts';

/** Calls the application's handler, of whichever kind, and rejects as {@link HandlerCall.run} does. */
export type CallHandler = (call: HandlerCall, batch: Batch) => Promise<void>;

/** SQLSTATE in_failed_sql_transaction. */
const afterEarlierError = '25P02';

type Context = HandlerContext & { [gateKey]: HandlerCall };

/** A getter in an object literal would be a new function each time, and V8 would make each context a dictionary. */
const lazySignal = {
  enumerable: true,
  configurable: true,
  get(this: Context): AbortSignal {
    return this[gateKey].signal;
  },
};

export function toCallHandler<Transaction>(
  options: ConsumerOptions<Transaction>,
  settings: ConsumerSettings,
): CallHandler {
  const callHandler = isBatched(options) ? forBatches(options, settings) : forMessages(options);
  // Each call starts from the context of `start()`, in a resource of its own, where `enterWith` affects no other call.
  const root = new AsyncResource('TrunklineConsumer');
  const createScope = (): AsyncResource => new AsyncResource('TrunklineHandler');
  return (call, batch) =>
    root.runInAsyncScope(createScope).runInAsyncScope(callHandler, undefined, call, batch);
}

function forMessages<Transaction>(options: MessageOptions<Transaction>): CallHandler {
  const { source, tracing, handler, transactionalHandler } = options;
  return (call) => {
    const { message } = call.deliveries[0] as Delivery;
    const context = Object.defineProperty({ [gateKey]: call }, 'signal', lazySignal) as Context;
    const run = (): Promise<void> =>
      transactionalHandler === undefined
        ? call.run(() => handler(message, context))
        : call.runInTransaction<Transaction>(
            (work, deadline) => source.deleteWith(message, work, deadline),
            (transaction) => transactionalHandler(message, transaction, context),
          );
    return tracing?.handle(source.queueName, message, run) ?? run();
  };
}

function forBatches<Transaction>(
  options: BatchOptions<Transaction>,
  { handlerTimeoutMs }: ConsumerSettings,
): CallHandler {
  const { source, tracing, batchHandler, transactionalBatchHandler } = options;
  return async (call, batch) => {
    const queueName = source.queueName;
    const messages = call.deliveries.map(({ message }) => message);
    // A typed handler gets copies of the messages.
    const byHandle = new Map(call.deliveries.map((each) => [each.message.receiptHandle, each]));
    const find = (message: Message): Delivery => {
      const delivery = byHandle.get(message?.receiptHandle);
      if (delivery === undefined) {
        throw new TypeError('The message is not part of this batch.');
      }
      return delivery;
    };
    let isOver = false;
    const context: BatchContext & { [gateKey]: Gate } = {
      [gateKey]: call,
      get signal() {
        return call.signal;
      },
      queueName,
      timeoutMs: handlerTimeoutMs,
      fail(message, error = new Error('The batch handler failed the message.')) {
        const delivery = find(message);
        if (isOver && call.abortReason === undefined) {
          emitWarning('fail() has no effect after its batch has ended.', 'TrunklineConsumer');
        }
        // After one statement has failed, PostgreSQL refuses those of the other messages too, which is not their fault.
        const isBlameless =
          call.isRefused || (call.mustRollBack && sqlStateOf(error) === afterEarlierError);
        if (!isOver && !isBlameless) {
          call.mustRollBack = transactionalBatchHandler !== undefined;
          batch.fail(delivery, new HandlerFailure(error));
        }
      },
      isHeldBack: (message) => batch.isHeldBack(find(message)),
    };
    const run = (): Promise<void> =>
      transactionalBatchHandler === undefined
        ? call.run(() => batchHandler([...messages], context))
        : call.runInTransaction<Transaction>(
            (work, deadline) => source.deleteAllWith(messages, work, deadline),
            async (transaction) => {
              await finishHandler(
                await transactionalBatchHandler([...messages], transaction, context),
              );
              // Nothing says which of the writes were for the messages that stay in the queue.
              if (call.mustRollBack) {
                throw new Error('A message failed, so the batch was rolled back.');
              }
            },
          );
    openBatches.set(call, byHandle);
    try {
      await (tracing?.handleBatch?.(queueName, messages, run) ?? run());
    } finally {
      isOver = true;
      openBatches.delete(call);
    }
  };
}
