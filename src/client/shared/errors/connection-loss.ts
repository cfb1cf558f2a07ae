import { sqlStateOf } from './database-error.ts';
import { describeError } from './describe-error.ts';

/** What pg and postgres.js say about a connection that has broken. An ORM passes it on as its cause. */
const driverText = /Connection terminated|is not queryable|CONNECTION_(CLOSED|ENDED|DESTROYED)/;

/** @param isFromDatabase whether the error cannot be that of another service's socket */
export function isConnectionLoss(error: unknown, isFromDatabase: boolean): boolean {
  const text = describeError(error);
  return (
    /^(08|57P0[123])/.test(sqlStateOf(error) ?? '') ||
    driverText.test(text) ||
    (isFromDatabase && /ECONNRESET|EPIPE|ETIMEDOUT/.test(text))
  );
}
