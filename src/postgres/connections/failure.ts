import { isUnreachable } from '../statements/sqlstate.ts';

/** What may be a sign of an outage. It is plain data, because workers send it to the first process. */
export type Failure =
  /** A connection could not be opened, or was lost. */
  | { type: 'connection'; error: Error }
  /** A statement has been running for this long, which may be normal. */
  | { type: 'silence'; durationMs: number }
  /** A request got 503, for any reason. */
  | { type: 'refusal' }
  /** Background work failed for another reason, and will probably fail again. */
  | { type: 'work'; error: Error; details: object; message: string };

export type ReportFailure = (failure: Failure) => void;

/** Returns a function that takes the same arguments as a logger's `warn`, and reports the error in `err`. */
export function warnThrough(report: ReportFailure): (details: object, message: string) => void {
  return ({ err, ...details }: { err?: unknown }, message) => {
    const error = toPlainError(err);
    report(
      isUnreachable(err)
        ? { type: 'connection', error }
        : { type: 'work', error, details, message },
    );
  };
}

/** Reports an error only if it is about the connection. Returns whether it was. */
export function reportIfUnreachable(report: ReportFailure, error: unknown): boolean {
  const isReported = isUnreachable(error);
  if (isReported) {
    report({ type: 'connection', error: toPlainError(error) });
  }
  return isReported;
}

/** pg attaches whole clients to its errors, which must reach neither another process nor an application's log. */
export function toPlainError(error: unknown): Error {
  const { name = 'Error', message, stack = '', code } = Object(error);
  // A host name with several addresses fails with a code but no message.
  return { name, message: message || code || String(error), stack, ...(code && { code }) };
}
