import { findDatabaseProblem } from '../../migrator/installed/compatibility.ts';
import { withPool } from '../../postgres/stores/resolve-config.ts';
import { SqsError } from '../../sqs/errors.ts';

/** SQLSTATE insufficient_privilege. */
const insufficientPrivilege = '42501';

/**
 * Checks the schema, as a server does at startup. Returns the account in which the library would find its queues
 * through the same connection string.
 *
 * @throws {SqsError} ServiceUnavailable, which says what to do
 */
export async function checkDatabase(databaseUrl: string): Promise<string> {
  return await withPool(databaseUrl, async (pool): Promise<string> => {
    const problem = await findDatabaseProblem(pool, { onlyReads: true });
    if (problem !== undefined) {
      throw new SqsError('ServiceUnavailable', problem);
    }
    return (await pool.query('select trunkline._account_id() as id')).rows[0].id;
  }).catch((error: NodeJS.ErrnoException) => {
    throw error instanceof SqsError ? error : new SqsError('ServiceUnavailable', explain(error));
  });
}

function explain({ code, message }: NodeJS.ErrnoException): string {
  return code === insufficientPrivilege
    ? `The console's role must own the schema trunkline, or have privileges on all its tables, sequences and functions. PostgreSQL says: ${message}`
    : `The console cannot use the database: ${message || code}`;
}
