import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { thisRelease } from '../../src/migrator/release.ts';
import { readSchemaFiles } from '../../src/migrator/sql/schema-files.ts';

const { migrationsDirectory } = thisRelease;
const readme = await readFile(join(migrationsDirectory, 'README.md'), 'utf8');
const layers = [...readme.matchAll(/^[│▼] +(.+)$/gm)].map(([, row = '']) => row.split(/ +/));
const depthOf = (folder: string) => layers.findIndex((layer) => layer.includes(folder));

const files = (await readSchemaFiles(migrationsDirectory)).definitions
  .filter(({ name }) => name.startsWith('functions/'))
  .map((file) => ({ ...file, folder: file.name.split('/')[1] ?? '' }));

/** Ignores comments and string literals: a hint may quote a function. */
function functionsNamedIn(sql: string): string[] {
  const code = sql.replace(/--.*|'[^']*'/g, '');
  return [...code.matchAll(/trunkline\.(\w+)\(/g)].map(([, name = '']) => name);
}

it('shows every SQL folder in the diagram of migrations/README.md', () => {
  expect(files.filter(({ folder }) => depthOf(folder) < 0).map(({ name }) => name)).toEqual([]);
});

it('calls only SQL functions that exist in the same folder or a lower layer', () => {
  const violations = files.flatMap((caller) => {
    const allowed = files
      .filter(({ folder }) => folder === caller.folder || depthOf(folder) > depthOf(caller.folder))
      .flatMap(({ makes }) => makes);
    const named = functionsNamedIn(caller.text);
    expect(named).toEqual(expect.arrayContaining(caller.makes));
    return named.filter((name) => !allowed.includes(name)).map((name) => `${caller.name}: ${name}`);
  });
  expect(violations).toEqual([]);
});
