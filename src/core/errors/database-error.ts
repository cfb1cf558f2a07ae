import { errorCodes, topicErrorCodes } from '../../sqs/error-codes.ts';
import { type ErrorCode, ReceiptHandleExpiredError, TrunklineError } from './error.ts';
import { withHint } from './hints.ts';
import { type RefusalReason, reasonOf } from './refusal-reasons.ts';

const codes: Readonly<Record<string, ErrorCode>> = { ...errorCodes, ...topicErrorCodes };

/** Where drivers and query builders keep an SQLSTATE, and the database's error below their own. */
interface MaybeDatabaseError {
  code?: unknown;
  originalCode?: unknown;
  message?: unknown;
  originalMessage?: unknown;
  hint?: unknown;
  constraint?: unknown;
  constraint_name?: unknown;
  cause?: unknown;
  driverError?: unknown;
  driverAdapterError?: unknown;
  meta?: unknown;
  original?: unknown;
}

/** No driver or query builder has as many layers of errors, even inside those of a handler. */
const maxLayers = 8;
const sqlStatePattern = /^[0-9A-Z]{5}$/;

interface Raised {
  sqlState: string;
  message: string;
  hint: string | undefined;
  constraint: unknown;
}

/** Returns the innermost error whose code is accepted. */
function findRaised(
  error: unknown,
  accepts: (code: string) => boolean,
  layer = 0,
): Raised | undefined {
  if (typeof error !== 'object' || error === null || layer > maxLayers) {
    return undefined;
  }
  const given: MaybeDatabaseError = error;
  for (const below of [
    given.cause,
    given.driverError,
    given.driverAdapterError,
    given.meta,
    given.original,
  ]) {
    const raised = findRaised(below, accepts, layer + 1);
    if (raised !== undefined) {
      return raised;
    }
  }
  const sqlState = [given.code, given.originalCode].find(
    (code): code is string => typeof code === 'string' && accepts(code),
  );
  if (sqlState === undefined) {
    return undefined;
  }
  const message = String(given.originalMessage ?? given.message);
  const hint = typeof given.hint === 'string' ? given.hint : undefined;
  return { sqlState, message, hint, constraint: given.constraint ?? given.constraint_name };
}

function findRefusal(error: unknown): Raised | undefined {
  return findRaised(error, (code) => Object.hasOwn(codes, code));
}

/** Returns why Trunkline's functions refused a call, given the driver's error or the library's. */
export function refusalReasonOf(error: unknown): RefusalReason | undefined {
  const raised = findRefusal(error);
  return raised && reasonOf(raised);
}

const sqlNames =
  /\bmax_(in_flight(_per_group)?|per_second)\b|(?<=parameter )time_zone\b|(?<=with )send_at\b/g;

/** Replaces the SQL names of arguments in an error with those of the library and the queues file. */
function withLibraryNames(message: string): string {
  return message.replace(sqlNames, (name) =>
    name.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase()),
  );
}

function describe(raised: Raised): string {
  const { message, hint } = raised;
  const reason = reasonOf(raised);
  // These hints name the refused value or the setting behind a limit, so commands and files must show them too.
  return hint && (reason === 'invalid_value' || reason === 'delay_out_of_range')
    ? withLibraryNames(`${message.replace(/\.$/, '')}. ${hint}`)
    : withHint(withLibraryNames(message), hint, reason);
}

/** Returns what PostgreSQL has raised, however an ORM wraps it. */
export function raisedBy(error: unknown): Raised | undefined {
  return findRaised(error, (code) => sqlStatePattern.test(code));
}

export function sqlStateOf(error: unknown): string | undefined {
  return raisedBy(error)?.sqlState;
}

export function isSerializationFailure(error: unknown): boolean {
  return sqlStateOf(error) === '40001';
}

/**
 * Returns the library's error for what Trunkline's functions raised, whichever driver passed it on; any other error as
 * it is.
 */
export function toTrunklineError(error: unknown): unknown {
  const raised = findRefusal(error);
  const code = raised && codes[raised.sqlState];
  if (raised === undefined || code === undefined) {
    return error;
  }
  const { sqlState } = raised;
  const message = describe(raised);
  return code === 'ReceiptHandleExpired'
    ? new ReceiptHandleExpiredError(message, { sqlState, cause: error })
    : new TrunklineError(code, message, { sqlState, cause: error });
}
