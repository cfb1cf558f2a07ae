import { expect, it } from 'vitest';
import { textArray } from '../../../src/postgres/statements/text-array.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();

it.each([
  ['no elements', []],
  ['quotes, braces and backslashes', ['"', '{,}', '\\', 'NULL', '']],
  ['characters of one to four bytes', ['a', 'é', '水', '😀'.repeat(1000)]],
])('PostgreSQL reads an array with %s', async (_, texts) => {
  const { rows } = await database.pool.query('select $1::text[] as read', [textArray(texts)]);
  expect(rows).toEqual([{ read: texts }]);
});
