import { execFile } from 'node:child_process';
import { chmod, cp, symlink, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll } from 'vitest';
import { packageDirectory } from '../../src/config/package.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';

/** Projects outside the checkout, which install their dependencies from the npm registry. */

export const timeout = 900_000;

/** Runs shell commands until one fails, and then rejects with all that they printed. */
export async function runShell(
  commands: string,
  cwd: string,
  environment: NodeJS.ProcessEnv = {},
): Promise<{ stdout: string; stderr: string }> {
  // Under `npm run`, these variables describe the checkout and its npm.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^npm_(?!config_(registry|cache)$)|^FORCE_COLOR$/.test(name),
  );
  const env = {
    ...Object.fromEntries(inherited),
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
    npm_config_loglevel: 'warn',
    ...environment,
  };
  return await promisify(execFile)('sh', ['-ec', commands], { cwd, env, timeout }).catch(
    (error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    },
  );
}

export async function createProject(manifest: object = {}): Promise<string> {
  const project = await temporaryDirectory();
  // Under root, PostgreSQL runs as another account.
  await chmod(project, 0o755);
  await writeFile(join(project, 'package.json'), JSON.stringify({ name: 'shop', ...manifest }));
  return project;
}

/** A new repository includes uncommitted changes, and keeps the builds away from the dist/ that other tests use. */
export function useClone(): { directory: string } {
  const clone = { directory: '' };
  beforeAll(async () => {
    let cleanUp = async () => {};
    clone.directory = await temporaryDirectory((action) => {
      cleanUp = action;
    });
    const ignored = ['.git', '.trunkline', 'node_modules', 'dist', 'bench', 'test'];
    await cp(packageDirectory, clone.directory, {
      recursive: true,
      filter: (path) => path === packageDirectory || !ignored.includes(basename(path)),
    });
    const commit =
      'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test';
    await promisify(execFile)('sh', ['-c', commit], {
      cwd: clone.directory,
      env: { PATH: process.env['PATH'] },
    });
    await symlink(join(packageDirectory, 'node_modules'), join(clone.directory, 'node_modules'));
    return cleanUp;
  });
  return clone;
}
