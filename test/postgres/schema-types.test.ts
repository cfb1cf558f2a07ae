import { readFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { generateSchemaTypes, schemaTypesFile } from './schema-types.ts';

const database = useDatabase();

it('has Kysely types that match the migrated schema', async () => {
  const committed = await readFile(schemaTypesFile, 'utf8');
  expect(committed, 'Run `npm run generate:types`').toBe(await generateSchemaTypes(database.url));
});
