import { shareAcrossCopies } from '../../core/library-copies.ts';

const explanations = {
  failed: 'has failed',
  canceled: 'was canceled, or replaced by a later send of its key',
  timeout: 'was not seen to end within timeoutMs, and may still run',
  unknown:
    'is unknown. If a transaction sends it, commit that before you wait. Otherwise the job has expired, was purged, or belongs to another queue or database',
  no_result:
    'is done, but has no result that the schema accepts. Its worker may have had another schema, or none',
};

interface Details extends ErrorOptions {
  lastError?: string | undefined;
  /** Replaces the usual explanation of the reason. */
  explanation?: string | undefined;
}

/** Why `job.wait` has no result. */
export class JobWaitError extends Error {
  override readonly name = 'JobWaitError';
  readonly reason: 'failed' | 'canceled' | 'timeout' | 'unknown' | 'no_result';
  readonly messageId: string;
  /** The error of a failed job's last attempt. Undefined after a crash, and without the `peek` privilege. */
  readonly lastError: string | undefined;

  constructor(reason: JobWaitError['reason'], messageId: string, details: Details = {}) {
    const { lastError, explanation = explanations[reason], cause } = details;
    const ending = lastError === undefined ? '.' : `: ${lastError}`;
    super(`The job ${messageId} ${explanation}${ending}`, cause === undefined ? {} : { cause });
    this.reason = reason;
    this.messageId = messageId;
    this.lastError = lastError;
  }
}

shareAcrossCopies('JobWaitError', JobWaitError);
