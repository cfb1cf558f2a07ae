import { MigrationError } from '../postgres/migration-error.ts';
import { isDatabaseError } from '../postgres/statements/is-database-error.ts';

/**
 * The extension pg-safeupdate refuses an `update` or `delete` without `where`, which some early migrations have. Its
 * errors are cardinality violations, like those of a subquery, but their text is never translated.
 */
export const safeupdateRefusal = 'requires a WHERE clause';

export function describeSafeupdate(error: string): string {
  return `The extension pg-safeupdate has refused a migration: ${error}. To turn it off for the role that logs in, run this as a superuser, and then connect and migrate again: alter role <role> set safeupdate.enabled = off;`;
}

/** Replaces an error of pg-safeupdate, and returns any other as it is. */
export function explainSafeupdate(error: unknown): unknown {
  return isDatabaseError(error) &&
    error.code === '21000' &&
    error.message.includes(safeupdateRefusal)
    ? new MigrationError(describeSafeupdate(error.message), { cause: error })
    : error;
}
