import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { packageDirectory } from '../../src/config/package.ts';
import { createProject, runShell, timeout, useClone } from './projects.ts';

// The programs in orms/ are compiled against the newest release of each ORM.

const clone = useClone();
const compiler = join(packageDirectory, 'node_modules/typescript/bin/tsc');

it.for([
  { program: 'prisma', packages: '@prisma/orm-postgres@8' },
  { program: 'mikro-orm', packages: '@mikro-orm/core@7 @mikro-orm/postgresql@7' },
])('compiles and works with $packages', { timeout }, async ({ program, packages }) => {
  const project = await createProject({ type: 'module' });
  await cp(join(import.meta.dirname, 'orms'), project, { recursive: true });
  const { stdout } = await runShell(
    `npm install "./$(npm pack --silent "$CLONE/library")" pg @types/pg ${packages}
    node "$COMPILER" --module nodenext --types node --skipLibCheck --rewriteRelativeImportExtensions ${program}.ts
    node --test --test-reporter=tap ${program}.js`,
    project,
    { CLONE: clone.directory, COMPILER: compiler, POSTGRES_URL: inject('administrationUrl') },
  );
  expect(stdout).toMatch(/# pass [1-9]\d*\n# fail 0\n/);
});
