import { ReceiptHandleExpiredError } from '../error.ts';
import { requireBetween } from '../number-range.ts';
import { abortable, pauseAfterFailure, TimeoutError } from '../waits.ts';
import { type Delivery, HandlerAbortedError, highestLimitSeconds } from './delivery.ts';
import type { ConsumerSettings, HandlerContext, MessageOptions } from './options.ts';
import type { CallOptions } from './source.ts';

/** How long a handler has to finish after its signal aborts, before it is abandoned. */
export const abortGraceMs = 1_000;

export interface Hooks {
  beforeDelete(delivery: Delivery): void;
  /** The handler of a batch failed, and may be called with this message again. */
  afterFailure(delivery: Delivery): void;
  onTransactionError(error: unknown): void;
}

/** What a handler is called for: a delivery, or a batch of them. */
export type Task = Pick<
  Delivery,
  | 'stage'
  | 'signal'
  | 'abortReason'
  | 'onAbandon'
  | 'onStart'
  | 'throwIfAborted'
  | 'abort'
  | 'abandon'
>;

interface TransactionSteps<Transaction> {
  deleteWith(work: (transaction: Transaction) => Promise<void>, call: CallOptions): Promise<void>;
  handle(transaction: Transaction, context: HandlerContext): Promise<unknown>;
  beforeDelete(): void;
  onError(error: unknown): void;
}

/** How a consumer handles a message: with or without a transaction. */
export interface Handling {
  /** Whether the message is deleted when the handling resolves. */
  isTransactional: boolean;
  /** Rejects with a {@link HandlerFailure} or, where the transaction failed, with its error. */
  run(delivery: Delivery): Promise<void>;
}

/**
 * A handler throws it when the message can never be handled. The message moves to the dead-letter queue at once, and
 * the text of the error goes with it as the reason.
 */
export class DeadLetterError extends Error {
  override readonly name = 'DeadLetterError';
}

/**
 * A handler throws it when the message is fine but cannot be handled yet, as after an HTTP 429. The message comes back
 * after the delay. With a `DatabaseSource` that uses no attempt; SQS counts every receive.
 */
export class RetryLaterError extends Error {
  override readonly name = 'RetryLaterError';
  readonly delaySeconds: number;

  /** @throws {RangeError} unless the delay is from 0 to a year */
  constructor(delay: number | { delaySeconds: number }, options?: ErrorOptions) {
    const seconds = typeof delay === 'object' ? delay?.delaySeconds : delay;
    super(`The handler asked to retry in ${seconds} seconds.`, options);
    this.delaySeconds = Math.ceil(requireBetween('delaySeconds', seconds, 0, highestLimitSeconds));
  }
}

/** Wraps what a handler threw, to tell it from an error of the transaction around it. */
export class HandlerFailure extends Error {
  override readonly name = 'HandlerFailure';

  constructor(cause: unknown) {
    super('The handler failed.', { cause });
  }
}

export function toHandling<Transaction>(
  options: MessageOptions<Transaction>,
  settings: ConsumerSettings,
  hooks: Hooks,
): Handling {
  const { tracing, source, handler, transactionalHandler } = options;
  const run = (delivery: Delivery): Promise<void> =>
    transactionalHandler === undefined
      ? withoutTransaction(delivery, settings, (context) => handler(delivery.message, context))
      : inTransaction<Transaction>(
          delivery,
          {
            deleteWith: (work, call) => source.deleteWith(delivery.message, work, call),
            handle: (transaction, context) =>
              transactionalHandler(delivery.message, transaction, context),
            beforeDelete: () => hooks.beforeDelete(delivery),
            onError: hooks.onTransactionError,
          },
          settings,
        );
  return {
    isTransactional: transactionalHandler !== undefined,
    run: (delivery) =>
      tracing?.handle(source.queueName ?? 'unknown', delivery.message, () => run(delivery)) ??
      run(delivery),
  };
}

export function withoutTransaction(
  task: Task,
  settings: ConsumerSettings,
  handler: (context: HandlerContext) => Promise<unknown>,
): Promise<void> {
  return new Promise((resolve, reject) => {
    task.onAbandon = reject;
    callHandler(task, settings, handler).then(resolve, reject);
  });
}

async function callHandler(
  task: Task,
  { handlerTimeoutMs }: ConsumerSettings,
  handler: (context: HandlerContext) => Promise<unknown>,
): Promise<void> {
  task.throwIfAborted();
  let failure: HandlerFailure | undefined;
  let timer: NodeJS.Timeout | undefined;
  if (Number.isFinite(handlerTimeoutMs)) {
    // Unreferenced, because the handler may outlive the consumer.
    timer = setTimeout(() => {
      // Even if the handler now resolves, it may have skipped work because of the signal.
      failure = new HandlerFailure(new HandlerAbortedError('handler timed out'));
      timer = setTimeout(() => task.abandon(), abortGraceMs);
      task.abort('handler timed out');
    }, handlerTimeoutMs).unref();
  }
  task.stage = 'running';
  task.onStart?.();
  try {
    await handler(new Context(task));
  } catch (error) {
    failure ??= new HandlerFailure(error);
  }
  task.stage = 'finished';
  clearTimeout(timer);
  if (failure !== undefined) {
    throw failure;
  }
}

/** Retries until a transaction begins: failing the message instead would use up a receive without handling it. */
export async function inTransaction<Transaction>(
  task: Task,
  steps: TransactionSteps<Transaction>,
  settings: ConsumerSettings,
): Promise<void> {
  const { requestTimeoutMs } = settings;
  for (let failures = 0; ; failures += 1) {
    task.throwIfAborted();
    const controller = new AbortController();
    const { signal } = controller;
    task.onAbandon = (reason) => controller.abort(reason);
    // The deadline covers the statements before the handler, and again those after it.
    const startDeadline = (): NodeJS.Timeout =>
      setTimeout(() => controller.abort(new TimeoutError(requestTimeoutMs)), requestTimeoutMs);
    let deadline = startDeadline();
    const work = async (transaction: Transaction): Promise<void> => {
      signal.throwIfAborted();
      clearTimeout(deadline);
      try {
        await callHandler(task, settings, (context) => steps.handle(transaction, context));
      } finally {
        deadline = startDeadline().unref();
      }
      signal.throwIfAborted();
      steps.beforeDelete();
    };
    try {
      return await abortable(steps.deleteWith(work, { signal }), signal);
    } catch (error) {
      const isRetried =
        task.stage === 'waiting' &&
        task.abortReason === undefined &&
        !(error instanceof ReceiptHandleExpiredError);
      if (isRetried || error instanceof TimeoutError) {
        steps.onError(error);
      }
      if (!isRetried) {
        throw error;
      }
    } finally {
      clearTimeout(deadline);
    }
    await pauseAfterFailure(failures, task.signal);
  }
}

/** What a handler gets beside the message. The signal is made when the handler asks for it. */
class Context implements HandlerContext {
  readonly #task: Task;

  constructor(task: Task) {
    this.#task = task;
  }

  get signal(): AbortSignal {
    return this.#task.signal;
  }
}
