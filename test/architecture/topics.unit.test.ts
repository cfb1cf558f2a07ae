import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';

// sql-layers.unit.test.ts covers calls between SQL functions.

/** Returns the files that match a pattern, apart from those that implement topics. */
function otherFilesWith(folder: string, pattern: RegExp): string[] {
  const root = resolve(import.meta.dirname, '../..', folder);
  return readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(ts|sql)$/.test(file) && !/topic|sns/.test(file))
    .filter((file) => pattern.test(readFileSync(join(root, file), 'utf8')))
    .sort();
}

it('imports topic code only where the product is assembled', () => {
  const importers = otherFilesWith('src', /(from |import\()'[^']*(topic|sns)/);
  expect(importers.filter((file) => !/^(cli|server|plugin|admin)\//.test(file))).toEqual([
    'client/index.ts',
    'client/trunkline.ts',
  ]);
});

it('uses the topic tables elsewhere only for privileges, routes and cleanup', () => {
  const tables = /trunkline\.(topics|subscriptions|topic_grants|delivery_failures)\b/;
  expect(otherFilesWith('migrations/functions', tables)).toEqual([
    'access/grant_functions.sql',
    'forwarding/places.sql',
    'maintenance/reap_delivery_failures.sql',
  ]);
});
