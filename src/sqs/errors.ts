import { type ErrorName, errorCatalogue } from './error-catalogue.ts';

/** An error that the client gets. Anything else that is thrown is a bug or an outage. */
export class SqsError extends Error {
  override readonly name: string = 'SqsError';
  readonly errorName: ErrorName;
  /** The text for the Query protocol, where AWS words it differently. */
  readonly queryMessage: string;
  /** What a refused value should have been. Only the console shows it, because SQS clients expect AWS's text. */
  declare readonly expectation?: string;

  constructor(errorName: ErrorName, message: string, queryMessage: string = message) {
    super(message);
    this.errorName = errorName;
    this.queryMessage = queryMessage;
  }

  get type(): string {
    return errorCatalogue[this.errorName].type;
  }

  get queryCode(): string {
    return errorCatalogue[this.errorName].queryCode;
  }

  get status(): number {
    return errorCatalogue[this.errorName].status;
  }

  get queryStatus(): number {
    const entry = errorCatalogue[this.errorName];
    return 'queryStatus' in entry ? entry.queryStatus : entry.status;
  }

  get isSenderFault(): boolean {
    return this.status < 500;
  }
}

export function queueDoesNotExist(): SqsError {
  return new SqsError(
    'QueueDoesNotExist',
    'The specified queue does not exist.',
    'The specified queue does not exist for this wsdl version.',
  );
}

/** For when a message or its group stays locked for longer than the request may wait. */
export function messageBusy(): SqsError {
  return new SqsError(
    'ServiceUnavailable',
    'An open transaction has locked the same message or message group. Try again.',
  );
}

/** For when a queue stays locked for longer than the request may wait. */
export function queueBusy(): SqsError {
  return new SqsError(
    'ServiceUnavailable',
    'An open transaction is changing this queue. Try again.',
  );
}

/** For when a statement failed again and again because of what others did at the same time. */
export function statementConflict(): SqsError {
  return new SqsError(
    'ServiceUnavailable',
    'The request conflicted with a concurrent change to the same messages, message groups or functions. Try again.',
  );
}

/** For when more requests are pending than the server keeps. */
export function overloaded(): SqsError {
  return new SqsError(
    'RequestThrottled',
    'Too many requests are waiting for the database. Try again later.',
  );
}

/** For when the server holds as many bytes of messages as it may. */
export function noRoom(): SqsError {
  return new SqsError(
    'RequestThrottled',
    'The server has no memory free for these messages. Try again later.',
  );
}

/** For a connection, a client address or an access key that sends more than it may. */
export function tooManyRequests(): SqsError {
  return new SqsError('RequestThrottled', 'Request is throttled.');
}

export function missingParameter(name: string): SqsError {
  return new SqsError('MissingParameter', `The request must contain the parameter ${name}.`);
}

export function invalidParameter(value: unknown, name: string, reason: string): SqsError {
  return new SqsError(
    'InvalidParameterValue',
    `Value ${value} for parameter ${name} is invalid. Reason: ${reason}`,
  );
}

export function unknownAttribute(name: string): SqsError {
  return new SqsError('InvalidAttributeName', `Unknown Attribute ${name}.`);
}

export function invalidReceiptHandle(receiptHandle: string): SqsError {
  return new SqsError(
    'ReceiptHandleIsInvalid',
    `The input receipt handle "${receiptHandle}" is not a valid receipt handle.`,
  );
}

/** For a request that has to be signed and is not. */
export function missingAuthenticationToken(): SqsError {
  return new SqsError('MissingAuthenticationToken', 'Request is missing Authentication Token');
}

/** For an access key that does not exist, and for session tokens. */
export function invalidClientTokenId(): SqsError {
  return new SqsError(
    'InvalidClientTokenId',
    'The security token included in the request is invalid.',
  );
}

/** For a signature that lacks a part, or has one that cannot be read. */
export function incompleteSignature(message: string): SqsError {
  return new SqsError('IncompleteSignature', message);
}

export function signatureDoesNotMatch(
  message = 'The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method. Consult the service documentation for details.',
): SqsError {
  return new SqsError('SignatureDoesNotMatch', message);
}

/** For a well-formed receipt handle that no longer works. AWS reports it differently in a batch. */
export class StaleHandleError extends SqsError {
  readonly inBatch: SqsError;

  constructor(receiptHandle: string, reason: string) {
    const { errorName, message } = invalidParameter(receiptHandle, 'ReceiptHandle', `${reason}.`);
    super(errorName, message);
    this.inBatch = new SqsError('ReceiptHandleIsInvalid', reason);
  }
}

export function receiptHandleExpired(receiptHandle: string): SqsError {
  return new StaleHandleError(receiptHandle, 'The receipt handle has expired');
}
