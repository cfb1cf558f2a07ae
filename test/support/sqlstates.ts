import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { type ErrorName, errorCatalogue } from '../../src/sqs/error-catalogue.ts';

/** The table of SQLSTATEs as users read it. */

const documentation = resolve(import.meta.dirname, '../../docs/reference/sql-api.md');

/** Each SQLSTATE in the order of the table, with the error code that it stands for. */
export async function documentedSqlStates(): Promise<Map<string, string>> {
  const text = await readFile(documentation, 'utf8');
  const rows = text.matchAll(/^\| `(TQ\d{3})` \| `(\w+)` \|/gm);
  return new Map([...rows].map(([, sqlState = '', name = '']) => [sqlState, name]));
}

/** What the JSON protocol calls the error of a SQLSTATE. */
export async function errorOfSqlState(sqlState: string): Promise<{ type: string }> {
  const name = (await documentedSqlStates()).get(sqlState);
  if (name === undefined || !(name in errorCatalogue)) {
    throw new Error(`${sqlState} is not documented as an SQS error.`);
  }
  return { type: errorCatalogue[name as ErrorName].type.replace(/^.*#/, '') };
}
