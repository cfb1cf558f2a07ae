import { existsSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';

/** The project of the large packages that `npm test` does not need, and `npm ci` therefore does not install. */
export const separatePackages: string = resolve(import.meta.dirname, '../../.ci/packages');

/**
 * Returns the directory of one of those packages, or of its scope.
 *
 * @throws {Error} if it is not installed
 */
export function findSeparatePackage(name: string): string {
  return findPackage(separatePackages, name);
}

/** An application with older versions of Fastify, Kysely and pg. */
export const olderApplication: string = resolve(import.meta.dirname, '../../.ci/application');

/**
 * Returns the directory of one of that application's packages.
 *
 * @throws {Error} if it is not installed
 */
export function findOlderPackage(name: string): string {
  return findPackage(olderApplication, name);
}

function findPackage(project: string, name: string): string {
  const directory = join(project, 'node_modules', name);
  if (!existsSync(directory)) {
    const command = `npm ci --prefix .ci/${basename(project)}`;
    throw new Error(`This test needs ${name}. Install it with "${command}".`);
  }
  return directory;
}
