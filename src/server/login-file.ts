import { statSync } from 'node:fs';
import { parseConnectionString } from '../config/connection-string.ts';
import {
  type DatabaseConfig,
  type DatabaseSettings,
  readUrlFile,
  type UrlFile,
} from '../config/database-settings.ts';
import { type Login, overrideLogin } from '../postgres/connections/postgres-client.ts';

/** The last good login for each connection string that the server started with. */
export type Logins = ReadonlyMap<string, Login>;

interface Log {
  info(message: string): void;
  warn(message: string): void;
}

/** Reading between connections too keeps a login that is only briefly in the file, and warns before one is needed. */
const readEveryMs = 1_000;

/**
 * Makes every new connection of this process use the user and password that the file of the database URLs has at that
 * moment. The file is opened by its path each time, because Kubernetes replaces a symbolic link.
 *
 * @param options.inherited the logins of the process that started this one, in case the file is no longer usable
 * @returns a map that stays up to date
 */
export function followLoginFile(
  config: DatabaseConfig,
  { log, inherited }: { log?: Log; inherited?: Logins },
): Logins {
  const logins = new Map(inherited);
  const { urlFile } = config;
  // A pipe can be read only once, and opening it again could block forever.
  if (urlFile === undefined || isPipe(urlFile.path)) {
    return logins;
  }
  const urls = followedUrls(config);
  let lastProblem: string | undefined;

  const refresh = (): void => {
    const { found, problem } = readLogins(urlFile, urls);
    const isChanged = [...found].some(([url, { user, password }]) => {
      const last = logins.get(url) ?? parseConnectionString(url);
      return user !== last.user || password !== last.password;
    });
    for (const [url, login] of found) {
      logins.set(url, login);
    }
    if (isChanged) {
      log?.info(`New database connections use the new login in ${urlFile.setting}.`);
    }
    if (problem !== undefined && problem !== lastProblem) {
      log?.warn(`The server keeps the last good user and password. ${problem}`);
    }
    lastProblem = problem;
  };

  for (const { url } of urls) {
    overrideLogin(url, () => {
      refresh();
      return logins.get(url);
    });
  }
  setInterval(refresh, readEveryMs).unref();
  return logins;
}

function isPipe(path: string): boolean {
  try {
    const stats = statSync(path);
    return !stats.isFile() && !stats.isDirectory();
  } catch {
    // Reading the file reports the cause.
    return false;
  }
}

interface FollowedUrl {
  url: string;
  /** The place that the file must still name. */
  place: string;
  findIn(databases: readonly DatabaseSettings[]): string | undefined;
}

function followedUrls({
  databases,
  databaseUrl = '',
  directDatabaseUrl,
}: DatabaseConfig): FollowedUrl[] {
  if (databases !== undefined) {
    return databases.flatMap((database) =>
      (['url', 'directUrl'] as const).flatMap((key) => {
        const url = database[key];
        const findIn: FollowedUrl['findIn'] = (all) =>
          all.find(({ name }) => name === database.name)?.[key];
        return url === undefined ? [] : [{ url, place: placeOf(url), findIn }];
      }),
    );
  }
  // TRUNKLINE_DIRECT_DATABASE_URL is not in the file, but its password changes too if it names the same user.
  const { user } = parseConnectionString(databaseUrl);
  return [databaseUrl, directDatabaseUrl ?? databaseUrl]
    .filter((url) => parseConnectionString(url).user === user)
    .map((url) => ({ url, place: placeOf(databaseUrl), findIn: ([main]) => main?.url }));
}

/** Returns the usable logins in the file, and why any others are not. */
function readLogins(
  file: UrlFile,
  urls: readonly FollowedUrl[],
): { found: Logins; problem: string | undefined } {
  const found = new Map<string, Login>();
  let problem: string | undefined;
  try {
    const databases = readUrlFile(file);
    for (const { url, place, findIn } of urls) {
      const current = findIn(databases);
      if (current !== undefined && placeOf(current) === place) {
        const { user, password } = parseConnectionString(current);
        found.set(url, { user, password });
      } else {
        problem = `${file.setting} now names another database. Restart the server to use it.`;
      }
    }
  } catch (error) {
    problem = error instanceof Error ? error.message : String(error);
  }
  return { found, problem };
}

/** Identifies a database. Without a name in the string, PostgreSQL chooses the one named after the user. */
function placeOf(url: string): string {
  const { host, hostaddr, port, user, dbname } = parseConnectionString(url);
  const { PGPORT, PGDATABASE } = process.env;
  return JSON.stringify([
    host,
    hostaddr,
    port ?? (PGPORT || '5432'),
    dbname ?? (PGDATABASE || user),
  ]);
}
