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
    'Trunkline cannot find its SQL files: trunkline/migrate cannot be bundled. Mark it as external (esbuild: --external:trunkline/migrate) and deploy it in node_modules, or run `trunkline migrate` as a separate step.',
  );
}

/** Looks at the command and not the name, so that the package can be republished under a scope. */
function isOurs(manifest: string): boolean {
  return JSON.parse(readFileSync(manifest, 'utf8')).bin?.trunkline !== undefined;
}

/** Where package.json and migrations/ are. A build puts several modules into one file, at another depth. */
export const packageDirectory: string = findPackage(import.meta.dirname);

/** The version in package.json. */
export const version: string = String(
  JSON.parse(readFileSync(join(packageDirectory, 'package.json'), 'utf8')).version,
);
