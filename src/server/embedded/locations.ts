import { createHash } from 'node:crypto';
import { existsSync, lstatSync } from 'node:fs';
import { chmod, mkdir, readdir, readlink, realpath } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { clusterName, readPassword } from './cluster.ts';
import { connectionFile, readConnection } from './connection-file.ts';
import { EmbeddedPostgresError } from './embedded-postgres-error.ts';
import { isRoot, quote } from './run-program.ts';

export const rootHome = '/var/lib/trunkline';

/** A symbolic link from a data directory to its database in `rootHome`. Storage format 1 created these. */
export const linkName = 'relocated-to';

/** The one place where root keeps what PostgreSQL's account has to reach. */
export async function openRootHome(): Promise<string> {
  if ((await mkdir(rootHome, { recursive: true })) !== undefined) {
    await chmod(rootHome, 0o755);
  }
  return rootHome;
}

/** Where root creates the database when PostgreSQL's account cannot use the data directory. */
export function fallbackLocation(path: string): string {
  return join(rootHome, `data-${createHash('sha256').update(path).digest('hex').slice(0, 8)}`);
}

/**
 * Returns every directory in which some version of Trunkline has put a database for this data directory.
 *
 * @throws {EmbeddedPostgresError} when the data directory refers to a database that cannot be found
 */
export async function findLocations(path: string): Promise<string[]> {
  const fallback = isRoot() ? [fallbackLocation(path)] : [];
  const candidates = new Set([path, ...(await followLink(path)), ...fallback]);
  const locations = [...candidates].filter((directory) => hasEntry(directory, clusterName));
  return locations.length > 0 ? locations : await findByPassword(path);
}

/** Whether the data directory has a database of its own that is not the given cluster. */
export async function isOtherCluster(dataDirectory: string, cluster: string): Promise<boolean> {
  const canonical = (path: string): Promise<string> => realpath(path).catch(() => path);
  // A user who can read the connection file may be unable to see a database that root relocated.
  const locations = await findLocations(resolve(dataDirectory)).catch(() => []);
  const own = await Promise.all(locations.map((path) => canonical(join(path, clusterName))));
  return own.length > 0 && !own.includes(await canonical(cluster));
}

/** Unlike existsSync, it counts a dangling link and fails on an unreadable directory. */
function hasEntry(directory: string, name: string): boolean {
  return lstatSync(join(directory, name), { throwIfNoEntry: false }) !== undefined;
}

async function followLink(path: string): Promise<string[]> {
  const link = join(path, linkName);
  const target = await readlink(link).catch(() => undefined);
  if (target === undefined) {
    // A backup that follows links has a directory here.
    return existsSync(link) ? [link] : [];
  }
  // Root changes ownership at the target, so the link must not be able to lead anywhere else.
  if (dirname(target) !== rootHome || !existsSync(target)) {
    throw new EmbeddedPostgresError(
      `The database of ${path} was in ${target}, which is missing or outside ${rootHome}. Restore it, or start without it after running:\n  rm ${quote(link)}`,
    );
  }
  return [target];
}

/** Finds the fallback location of a data directory that was renamed: its connection file is the only trace. */
async function findByPassword(path: string): Promise<string[]> {
  const connection = await readConnection(path);
  // With a password file, the database was in the directory itself and has been deleted.
  if (connection === undefined || (await readPassword(path)) !== undefined) {
    return [];
  }
  for (const name of await readdir(rootHome).catch(() => [])) {
    const directory = join(rootHome, name);
    if ((await readPassword(directory)) === connection.password) {
      return hasEntry(directory, clusterName) ? [directory] : [];
    }
  }
  throw new EmbeddedPostgresError(
    `${path} was used with a database that cannot be found. A server started as root may have stored it in ${rootHome}: restore that directory if it is missing, and start Trunkline as root. To start with an empty database instead, run:\n  rm ${quote(connectionFile(path))}`,
  );
}
