import { sqlStateOf } from '../../core/errors/database-error.ts';
import { TrunklineError } from '../../core/errors/error.ts';

/** The SQLSTATE classes of a statement that is wrong or not allowed, and of errors that functions raise. */
const refusingClasses = /^(0A|2[23F]|3F|42|54|P0|TQ)/;

/**
 * Whether the source has responded and refused the call, so that a retry would fail too. Anything else counts as an
 * outage, because every driver has its own errors for a connection that fails.
 */
export function isRefusal(error: unknown): boolean {
  const { $fault, name } = Object(error);
  return (
    error instanceof TrunklineError ||
    refusingClasses.test(sqlStateOf(error) ?? '') ||
    // The AWS SDK counts throttling as the client's fault.
    ($fault === 'client' && !/Throttl/.test(String(name)))
  );
}
