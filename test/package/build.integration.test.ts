import { execFile } from 'node:child_process';
import { appendFile, cp, mkdir, readdir, symlink, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';

const repository = resolve(import.meta.dirname, '../..');

it('rebuilds after a change of its settings, but not for an unrelated file', async () => {
  const cwd = await temporaryDirectory();
  const files = (await readdir(repository)).filter((name) => /\.(json|mjs|ts)$/.test(name));
  for (const name of [...files, 'dist/.sources', 'node_modules/.package-lock.json']) {
    await cp(join(repository, name), join(cwd, name));
  }
  for (const name of ['src', 'console', 'migrations', 'deploy']) {
    await symlink(join(repository, name), join(cwd, name));
  }
  for (const name of ['deploy', 'dist', 'migrations']) {
    await mkdir(join(cwd, 'library', name), { recursive: true });
  }
  // This copy has no compiler, so an attempt to rebuild it fails.
  const build = () => promisify(execFile)(process.execPath, ['build.mjs'], { cwd });

  await writeFile(join(cwd, 'received.json'), '{}');
  await expect(build()).resolves.toBeDefined();
  await appendFile(join(cwd, 'tsconfig.json'), '\n');
  await expect(build()).rejects.toThrow("Cannot find package 'typescript'");
});
