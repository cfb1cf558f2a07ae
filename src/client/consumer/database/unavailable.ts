import { sqlStateOf } from '../../shared/errors/database-error.ts';

/** SQLSTATEs undefined_function (an older schema) and insufficient_privilege, however an ORM wraps them. */
export function isFunctionUnavailable(error: unknown): boolean {
  const sqlState = sqlStateOf(error);
  return sqlState === '42883' || sqlState === '42501';
}

/** A role with handwritten grants lacks the functions of later releases, and its consumers have to keep working. */
export async function unlessUnavailable<Result>(
  call: Promise<Result>,
): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isFunctionUnavailable(error)) {
      return undefined;
    }
    throw error;
  }
}
