import { sqlStateOf } from '../../core/errors/database-error.ts';
import { describeError } from '../../core/errors/describe-error.ts';
import { warnOnce } from './warn-once.ts';

/** SQLSTATEs undefined_function and insufficient_privilege, however an ORM wraps them. */
export function isFunctionUnavailable(error: unknown): boolean {
  const sqlState = sqlStateOf(error);
  return sqlState === '42883' || sqlState === '42501';
}

/** Background work has no caller to throw to. An outage ends by itself, but a missing function or grant does not. */
export function warnIfUnavailable(consequence: string, error: unknown): void {
  if (isFunctionUnavailable(error)) {
    const text = `${consequence} ${describeError(error)}`;
    warnOnce(text, () => text);
  }
}
