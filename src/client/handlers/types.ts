import type { Message } from '../requests/message.ts';

export interface HandlerContext {
  /**
   * Aborts when the message is no longer hidden from other consumers, after `handlerTimeoutMs`, and when a stop times
   * out. The reason is a {@link HandlerAbortedError}.
   */
  signal: AbortSignal;
}

/** Handles a message. When it resolves, the message is deleted. When it rejects, the message comes again. */
export type Handler = (message: Message, context: HandlerContext) => Promise<unknown>;

/** A {@link Handler} whose work in the transaction commits together with the deletion, or not at all. */
export type TransactionalHandler<Transaction> = (
  message: Message,
  transaction: Transaction,
  context: HandlerContext,
) => Promise<unknown>;

export interface BatchContext extends HandlerContext {
  /** Fails one message, as if its own handler had thrown the error. In a FIFO queue, it holds back its group. */
  fail(message: Message, error?: unknown): void;
  /** Whether an earlier message of its FIFO group has failed. Skip it then, because it will be delivered again. */
  isHeldBack(message: Message): boolean;
  queueName: string;
  /** `handlerTimeoutMs`, or Infinity. */
  timeoutMs: number;
}

/** Handles messages together. When it resolves, those that have neither failed nor been held back are deleted. */
export interface BatchHandler {
  (messages: Message[], context: BatchContext): Promise<void>;
  /** Caps the consumer's `concurrency`. */
  maxConcurrency?: number;
}

/** A {@link BatchHandler} in a transaction. If a message fails, it is rolled back and called with the others. */
export type TransactionalBatchHandler<Transaction> = (
  messages: Message[],
  transaction: Transaction,
  context: BatchContext,
) => Promise<void>;
