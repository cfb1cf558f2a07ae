/** For an application's tests: `import { startTestDatabase } from 'trunkline/testing'`. */

import { Consumer, DatabaseSource, Trunkline } from '../client/index.ts';
import { start } from './start.ts';
import type { TestDatabase, TestDatabaseOptions } from './types.ts';

export type {
  JobOutcome,
  LoggedMessage,
  Outcome,
  TestDatabase,
  TestDatabaseOptions,
  TestDeclarations,
} from './types.ts';

/** Starts a new, migrated database. It never opens an existing one, and ignores DATABASE_URL. */
export async function startTestDatabase(options: TestDatabaseOptions = {}): Promise<TestDatabase> {
  return await start({ Consumer, DatabaseSource, Trunkline }, options);
}
