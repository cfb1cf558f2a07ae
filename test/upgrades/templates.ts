import { afterAll, inject, onTestFinished } from 'vitest';
import { query } from '../server/embedded/test-postgres.ts';
import { adaptToCitus, hasCitus, type TestDatabase } from '../support/database.ts';
import { createTestPool } from '../support/test-pool.ts';

/** Databases for a single test. Copying one is many times cheaper than installing a schema and dropping it again. */

export function administrate(statement: string): Promise<unknown> {
  return query(inject('administrationUrl'), statement);
}

let lastNumber = 0;

/** With this prefix, the global setup notices a database that is left behind. */
function makeName(): string {
  lastNumber += 1;
  return `${inject('templateName').replace('template', 'test')}_${process.pid}_${lastNumber}_copy`;
}

async function create(name: string, template: string): Promise<string> {
  await administrate(
    `create database ${name} template ${template} encoding 'UTF8' locale 'C' strategy file_copy`,
  );
  return Object.assign(new URL(inject('administrationUrl')), { pathname: `/${name}` }).href;
}

/** Returns a database that lasts for one test. It is migrated by default, and empty with `template0`. */
export async function copyDatabase(template = inject('templateName')): Promise<TestDatabase> {
  const name = makeName();
  const url = await create(name, template);
  const pool = createTestPool({ connectionString: url, application_name: 'trunkline test' });
  onTestFinished(async () => {
    await pool.end();
    // This fails if the test has left a connection open.
    await administrate(`drop database ${name}`);
  });
  if (hasCitus) {
    await adaptToCitus(pool);
    await pool.query('create extension citus');
  }
  return { url, pool };
}

/** Returns a function that copies a database, which `prepare` fills during the first call. */
export function useTemplate(
  prepare: (url: string) => Promise<unknown>,
): () => Promise<TestDatabase> {
  const name = makeName();
  let prepared: Promise<unknown> | undefined;
  afterAll(() => administrate(`drop database if exists ${name} with (force)`));
  return async () => {
    prepared ??= create(name, 'template0').then(prepare);
    await prepared;
    return copyDatabase(name);
  };
}
