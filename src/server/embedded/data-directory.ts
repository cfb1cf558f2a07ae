import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, chown, mkdir, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { clusterName, type DataDirectory, readPassword } from './cluster.ts';
import { EmbeddedPostgresError } from './embedded-postgres-error.ts';
import { fallbackLocation, findLocations, linkName, openRootHome, rootHome } from './locations.ts';
import { type Account, isRoot, quote, runProgram, spawnOptions } from './run-program.ts';

type Log = (message: string) => void;

/** PostgreSQL needs these even when they are empty, but Git and object stores do not keep empty directories. */
const emptyDirectories = [
  'pg_commit_ts',
  'pg_dynshmem',
  'pg_logical/mappings',
  'pg_logical/snapshots',
  'pg_notify',
  'pg_replslot',
  'pg_serial',
  'pg_snapshots',
  'pg_stat',
  'pg_stat_tmp',
  'pg_tblspc',
  'pg_twophase',
];

/**
 * Returns the locations of the data directory's databases, ready for PostgreSQL's account. Only if there is no
 * database does it return a location for a new one.
 */
export async function openDataDirectory(given: string, log: Log): Promise<DataDirectory[]> {
  const connectionPath = resolve(given);
  // On a read-only file system only the second mkdir says so.
  await mkdir(connectionPath, { recursive: true, mode: 0o700 }).catch(() =>
    mkdir(connectionPath, 0o700),
  );
  if (existsSync(join(connectionPath, 'PG_VERSION'))) {
    throw new EmbeddedPostgresError(
      `${connectionPath} is itself the data directory of a PostgreSQL server. Trunkline leaves it alone: set TRUNKLINE_DATA_DIR to a new directory, or connect to that server with DATABASE_URL.`,
    );
  }
  await requireOwnership(connectionPath);
  const fallback = fallbackLocation(connectionPath);
  if (!isRoot() && existsSync(fallback)) {
    log(
      `A server started as root kept a database for ${connectionPath} in ${fallback}. Only root can open it.`,
    );
  }
  const paths = await findLocations(connectionPath);
  const existing = await Array.fromAsync(paths, (path) => openExisting(path, connectionPath, log));
  return existing.length > 0 ? existing : [await openNew(connectionPath)];
}

/** A user other than root must own the database, or the directory if there is no database or it is read-only. */
async function requireOwnership(path: string): Promise<void> {
  if (isRoot()) {
    return;
  }
  const cluster = join(path, clusterName);
  const isUsable = existsSync(cluster) && (await hasAccess(undefined, '-w', path));
  const { uid } = await stat(isUsable ? cluster : path);
  if (uid !== process.getuid?.()) {
    throw new EmbeddedPostgresError(
      `The data directory ${path} belongs to another user (id ${uid}). Start Trunkline as that user or as root, or choose another directory with TRUNKLINE_DATA_DIR. If it holds only Trunkline's files, you can take it over:\n  sudo chown -R ${process.getuid?.()}:${process.getgid?.()} ${quote(path)}`,
    );
  }
}

async function openExisting(
  path: string,
  connectionPath: string,
  log: Log,
): Promise<DataDirectory> {
  const cluster = join(path, clusterName);
  await requireOwnership(path);
  if (!existsSync(join(cluster, 'PG_VERSION'))) {
    throw new EmbeddedPostgresError(
      `${cluster} is not a database cluster directory: it has no PG_VERSION. Restore it from a backup, or choose another directory with TRUNKLINE_DATA_DIR.`,
    );
  }
  const owner = await chooseAccount(cluster, path);
  // An archive from another machine may have a user id that is unknown here, which cannot reset the password.
  const isOwnerUsable =
    owner === undefined ||
    (await readPassword(path)) !== undefined ||
    (await runProgram('id', ['-un'], spawnOptions(owner))).hasSucceeded;
  const account = isOwnerUsable ? owner : await chooseAccount();
  const directory = { path, connectionPath, account };
  if (account !== undefined) {
    await requireReachable(directory);
    await restoreOwnership(cluster, account, log);
  }
  // A copy may have lost the mode that PostgreSQL insists on.
  if (((await stat(cluster)).mode & 0o027) !== 0) {
    await runProgram('chmod', ['700', cluster], spawnOptions(account));
  }
  await runProgram('mkdir', ['-p', ...emptyDirectories], spawnOptions(account, cluster));
  return directory;
}

/** The account only has to pass through the directory, so root's other files in it stay root's. */
async function requireReachable({ path, connectionPath, account }: DataDirectory): Promise<void> {
  if (await hasAccess(account, '-x', path)) {
    return;
  }
  if (await hasAccess(account, '-x', dirname(path))) {
    await chmod(path, (await stat(path)).mode | 0o111);
  }
  if (!(await hasAccess(account, '-x', path))) {
    const target = join(rootHome, `moved-${randomBytes(4).toString('hex')}`);
    const command =
      path === connectionPath
        ? `install -d ${rootHome} ${target} && mv ${quote(join(path, clusterName))} ${target} && ln -s ${target} ${quote(join(path, linkName))}`
        : `chmod a+x ${quote(dirname(path))}`;
    throw new EmbeddedPostgresError(
      `PostgreSQL does not run as root, and user id ${account?.uid} cannot reach the database in ${path}. Move that directory to an accessible location and set TRUNKLINE_DATA_DIR, or run:\n  ${command}`,
    );
  }
}

/** Files that root has copied or restored belong to root. */
async function restoreOwnership(
  cluster: string,
  { uid, gid }: NonNullable<Account>,
  log: Log,
): Promise<void> {
  const foreign = await runProgram(
    'find',
    [cluster, '!', '-user', `${uid}`, '-print', '-quit'],
    {},
  );
  if (!foreign.hasSucceeded || foreign.output === '') {
    return;
  }
  log(`Changing the owner of ${cluster} to user id ${uid}, which runs PostgreSQL.`);
  const { hasSucceeded, output } = await runProgram('chown', ['-Rh', `${uid}:${gid}`, cluster], {});
  if (!hasSucceeded) {
    throw new EmbeddedPostgresError(
      `Cannot change the owner of ${cluster} (${output.split('\n')[0]}). Copy the data directory to a writable local file system and set TRUNKLINE_DATA_DIR.`,
    );
  }
}

async function openNew(path: string): Promise<DataDirectory> {
  const account = await chooseAccount(path);
  const inPlace = { path, connectionPath: path, account };
  if (account === undefined) {
    return inPlace;
  }
  if ((await stat(path)).uid === 0 && (await readdir(path)).length === 0) {
    await chown(path, account.uid, account.gid);
  }
  if (await hasAccess(account, '-w', path)) {
    return inPlace;
  }
  const fallback = fallbackLocation(path);
  await openRootHome();
  await mkdir(fallback, { recursive: true, mode: 0o700 });
  await chown(fallback, account.uid, account.gid);
  return { ...inPlace, path: fallback };
}

export async function hasAccess(
  account: Account,
  test: '-w' | '-x',
  path: string,
): Promise<boolean> {
  return (await runProgram('test', [test, path], spawnOptions(account))).hasSucceeded;
}

/** PostgreSQL refuses to run as root, so root runs it as the first other owner of these paths, or as nobody. */
export async function chooseAccount(...paths: string[]): Promise<Account> {
  if (!isRoot()) {
    return undefined;
  }
  for (const path of paths) {
    const { uid, gid } = await stat(path);
    if (uid !== 0) {
      return { uid, gid };
    }
  }
  return { uid: await idOfNobody('-u'), gid: await idOfNobody('-g') };
}

async function idOfNobody(option: string): Promise<number> {
  const { hasSucceeded, output } = await runProgram('id', [option, 'nobody'], {});
  if (!hasSucceeded) {
    throw new EmbeddedPostgresError(
      `PostgreSQL does not run as root, and this system has no account nobody to run it as (${output}). Start Trunkline as another user, or set DATABASE_URL.`,
    );
  }
  return Number(output) >>> 0;
}
