import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** @param directory undefined in a CommonJS bundle */
function findPackage(directory: string | undefined): string {
  if (directory !== undefined) {
    const manifest = join(directory, 'package.json');
    if (existsSync(manifest)) {
      // In a bundle, the nearest package is the application, whose migrations and version must not be used.
      if (existsSync(join(directory, 'migrations/0001_queues.sql')) && isOurs(manifest)) {
        return directory;
      }
    } else if (dirname(directory) !== directory) {
      return findPackage(dirname(directory));
    }
  }
  throw new Error(
    'Trunkline cannot find its SQL files: its migrate module cannot be bundled. Mark it as external (esbuild: --external:trunkline/migrate or --external:trunkline-library/migrate; Next.js: serverExternalPackages) and deploy it in node_modules, or run `trunkline migrate` as a separate step. The same goes for its console module.',
  );
}

/** Looks at an entry point of both packages and not at the name, so that they can be republished under a scope. */
function isOurs(manifest: string): boolean {
  const { exports } = JSON.parse(readFileSync(manifest, 'utf8'));
  return exports?.['./migrate']?.types === './dist/setup/migrate.d.ts';
}

/**
 * Where package.json and migrations/ are. The search starts at their usual place, because Next.js and other tools that
 * trace a program's files deploy only the paths that they can read from its code.
 */
export const packageDirectory: string = findPackage(
  import.meta.dirname && join(import.meta.dirname, '../../migrations'),
);

/** Where `npm run build` puts the console's pages. The path is spelled out for the same tools. */
export const pagesDirectory: string = join(import.meta.dirname, '../../dist/pages');

/** The version in package.json. */
export const version: string = String(
  JSON.parse(readFileSync(join(packageDirectory, 'package.json'), 'utf8')).version,
);
