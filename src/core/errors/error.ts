import type { ErrorCode as QueueErrorCode, topicErrorCodes } from '../../sqs/error-codes.ts';
import { shareAcrossCopies } from '../library-copies.ts';

export type ErrorCode = QueueErrorCode | (typeof topicErrorCodes)[keyof typeof topicErrorCodes];

/** A call that Trunkline refused. Anything else that a call throws is the database driver's own error. */
export class TrunklineError extends Error {
  override readonly name: string = 'TrunklineError';
  readonly code: ErrorCode;
  /** Undefined when the call was refused before it reached the database. */
  readonly sqlState: string | undefined;

  constructor(
    code: ErrorCode,
    message: string,
    details: { sqlState?: string; cause?: unknown } = {},
  ) {
    super(message, { cause: details.cause });
    this.code = code;
    this.sqlState = details.sqlState;
  }
}

/**
 * The message is no longer the caller's: it was deleted, or its visibility timeout passed and another receive has it.
 * Work done for the message must not be committed.
 */
export class ReceiptHandleExpiredError extends TrunklineError {
  override readonly name = 'ReceiptHandleExpiredError';

  constructor(message: string, details: { sqlState?: string; cause?: unknown } = {}) {
    super('ReceiptHandleExpired', message, details);
  }
}

shareAcrossCopies('TrunklineError', TrunklineError);
shareAcrossCopies('ReceiptHandleExpiredError', ReceiptHandleExpiredError);
