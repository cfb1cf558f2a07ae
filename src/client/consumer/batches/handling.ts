import { inspect } from 'node:util';
import type { Message } from '../../message.ts';
import { TimeoutError } from '../../waits.ts';
import type { Delivery } from '../delivery.ts';
import {
  DeadLetterError,
  HandlerFailure,
  type Hooks,
  inTransaction,
  RetryLaterError,
  withoutTransaction,
} from '../handling.ts';
import type { BatchContext, BatchOptions, ConsumerSettings, HandlerContext } from '../options.ts';
import { BatchTask } from './batch-task.ts';
import { Failures } from './failures.ts';

/** Calls a batch handler until each message of a batch has succeeded, failed or been held back. */
export class BatchHandling<Transaction> {
  readonly isTransactional: boolean;
  readonly #options: BatchOptions<Transaction>;
  readonly #settings: ConsumerSettings;
  readonly #hooks: Hooks;

  constructor(options: BatchOptions<Transaction>, settings: ConsumerSettings, hooks: Hooks) {
    this.isTransactional = options.transactionalBatchHandler !== undefined;
    this.#options = options;
    this.#settings = settings;
    this.#hooks = hooks;
  }

  /** Never rejects. `onHandled` gets the messages that succeeded, before any later ones of their groups run. */
  async run(
    batch: readonly Delivery[],
    onHandled: (deliveries: Delivery[]) => Promise<void>,
  ): Promise<Failures> {
    const failures = new Failures(batch);
    const open = (part: readonly Delivery[]): Delivery[] =>
      part.filter((delivery) => failures.isOpen(delivery));
    const parts = [batch];
    for (let part = parts.shift(); part !== undefined; part = parts.shift()) {
      for (const delivery of part) {
        if (delivery.abortReason !== undefined || delivery.isLost(performance.now())) {
          failures.add(delivery, delivery.signal.reason);
        }
      }
      const given = open(part);
      if (given.length === 0) {
        continue;
      }
      try {
        await this.#call(new BatchTask(given), failures);
      } catch (thrown) {
        given.forEach(this.#hooks.afterFailure);
        parts.unshift(...this.#toRepeat(given, open(given), thrown, failures));
        continue;
      }
      await onHandled(open(given));
    }
    return failures;
  }

  /** Returns the parts to call the handler with next, each smaller than the call that failed. */
  #toRepeat(
    given: Delivery[],
    rest: Delivery[],
    thrown: unknown,
    failures: Failures,
  ): Delivery[][] {
    if (this.isTransactional && rest.length < given.length) {
      return [rest];
    }
    // Halving finds the message that caused the error, so that the others neither lose an attempt nor are dead-lettered.
    const error = thrown instanceof HandlerFailure ? thrown.cause : thrown;
    const mayBeOneMessage = this.isTransactional
      ? !(error instanceof RetryLaterError || thrown instanceof TimeoutError)
      : error instanceof DeadLetterError;
    if (mayBeOneMessage && given.length > 1) {
      const half = Math.floor(rest.length / 2);
      return [rest.slice(0, half), rest.slice(half)];
    }
    for (const delivery of rest) {
      failures.add(delivery, thrown);
    }
    return [];
  }

  async #call(task: BatchTask, failures: Failures): Promise<void> {
    const { source, tracing, batchHandler, transactionalBatchHandler } = this.#options;
    const queueName = source.queueName ?? 'unknown';
    const messages = task.deliveries.map(({ message }) => message);
    // A typed handler gets copies of the messages.
    const byHandle = new Map(task.deliveries.map((each) => [each.message.receiptHandle, each]));
    let isOver = false;
    // Once this is set, the messages without a failure are certain to be handled again.
    let mustRollBack = false;
    const find = (message: Message): Delivery => {
      const delivery = byHandle.get(message?.receiptHandle);
      if (delivery === undefined) {
        throw new TypeError('The message is not part of this batch.');
      }
      return delivery;
    };
    const toContext = (context: HandlerContext): BatchContext => ({
      get signal() {
        return context.signal;
      },
      queueName,
      timeoutMs: this.#settings.handlerTimeoutMs,
      fail(message, error = new Error('The batch handler failed the message.')) {
        const delivery = find(message);
        if (isOver && task.abortReason === undefined) {
          process.emitWarning(
            'fail() has no effect after its batch has ended.',
            'TrunklineConsumer',
          );
        } else if (!isOver && !(mustRollBack && isAfterEarlierError(error))) {
          mustRollBack = transactionalBatchHandler !== undefined;
          failures.add(delivery, new HandlerFailure(error));
        }
      },
      isHeldBack: (message) => failures.isHeldBack(find(message)),
    });
    const run = (): Promise<void> =>
      transactionalBatchHandler === undefined
        ? withoutTransaction(task, this.#settings, (context) =>
            batchHandler([...messages], toContext(context)),
          )
        : inTransaction<Transaction>(
            task,
            {
              deleteWith: (work, call) => source.deleteAllWith(messages, work, call),
              async handle(transaction, context) {
                await transactionalBatchHandler([...messages], transaction, toContext(context));
                // Nothing says which of the writes were for the messages that stay in the queue.
                if (mustRollBack) {
                  throw new Error('A message failed, so the batch was rolled back.');
                }
              },
              beforeDelete: () => task.deliveries.forEach(this.#hooks.beforeDelete),
              onError: this.#hooks.onTransactionError,
            },
            this.#settings,
          );
    try {
      await (tracing?.handleBatch?.(queueName, messages, run) ?? run());
    } finally {
      isOver = true;
    }
  }
}

/** After one statement has failed, PostgreSQL refuses those of the other messages too, which is not their fault. */
function isAfterEarlierError(error: unknown): boolean {
  return inspect(error, { depth: 5 }).includes('25P02');
}
