import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'vite';
import type * as Library from '../../src/client/index.ts';
import { packageDirectory } from '../../src/config/package.ts';
import type * as Setup from '../../src/entries/migrate/index.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import type { CompiledServer } from '../support/compiled-server.ts';

const run = promisify(execFile);

/** False in a shallow clone or a copy of the sources. Any other failure of git is left to `buildCommit` to report. */
export function isInHistory(commit: string): boolean {
  const lookUp = ['rev-parse', '--verify', '--quiet', `${commit}^{commit}`];
  return (
    existsSync(join(packageDirectory, '.git')) &&
    spawnSync('git', lookUp, { cwd: packageDirectory }).status !== 1
  );
}

export type ReleasedBuild = CompiledServer & { library: typeof Library; setup: typeof Setup };

type Afterwards = Parameters<typeof temporaryDirectory>[0];

/** Returns a directory with the sources of a commit, which by default lasts for one test. */
export async function extractCommit(commit: string, afterwards?: Afterwards): Promise<string> {
  const root = await temporaryDirectory(afterwards);
  const archive = join(root, 'sources.tar');
  const paths = ['src', 'migrations', 'package.json', 'tsconfig.json'];
  await run('git', ['archive', '--output', archive, commit, ...paths], { cwd: packageDirectory });
  await run('tar', ['-xf', archive], { cwd: root });
  return root;
}

/** Gives extracted sources the packages that are installed now, and a stand-in for the one that is not. */
export async function addDependencies(root: string): Promise<void> {
  await symlink(join(packageDirectory, 'node_modules'), join(root, 'node_modules'));
  const standIn = join(root, 'src/node_modules/p-timeout');
  await cp(join(import.meta.dirname, 'p-timeout.mjs'), join(standIn, 'index.mjs'));
  await writeFile(join(standIn, 'package.json'), JSON.stringify({ exports: './index.mjs' }));
}

/** Returns the source of `trunkline/migrate`, which was elsewhere before 2.0.0. */
export function migrateSourceIn(root: string): string {
  const source = join(root, 'src/entries/migrate/index.ts');
  return existsSync(source) ? source : join(root, 'src/setup/migrate.ts');
}

/** Bundles the server and the library of a commit against the dependencies installed now. */
export async function buildCommit(commit: string, afterwards?: Afterwards): Promise<ReleasedBuild> {
  const root = await extractCommit(commit, afterwards);
  await addDependencies(root);
  const setup = migrateSourceIn(root);
  const input = {
    main: 'src/main.ts',
    command: 'src/cli/main.ts',
    library: 'src/client/index.ts',
    // Before 0.4.0, its source was elsewhere, and no test needs it.
    ...(existsSync(setup) && { setup }),
  };
  await build({
    root,
    configFile: false,
    logLevel: 'error',
    build: { ssr: true, target: 'node26', rolldownOptions: { input } },
  });
  return {
    main: join(root, 'dist/main.js'),
    command: join(root, 'dist/command.js'),
    library: createRequire(import.meta.url)(join(root, 'dist/library.js')),
    // That of the earliest releases fails to load from a bundle, and no test needs it.
    get setup() {
      return createRequire(import.meta.url)(join(root, 'dist/setup.js'));
    },
  };
}
