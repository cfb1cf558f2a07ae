import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientBase } from 'pg';
import { MigrationError } from '../../postgres/migration-error.ts';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { isConnectionFailure } from '../../postgres/statements/sqlstate.ts';
import { describeProcess } from '../locks/describe-process.ts';
import type { MigrationConnection } from '../migration-connection.ts';
import type { IndexAhead, Migration } from '../sql/numbered-migrations.ts';

/**
 * Builds the indexes of large tables before the migration's transaction, while requests go on. A build runs outside any
 * transaction, so it holds no migration lock. Other migrators recognize it by its progress report instead.
 */

type Log = (message: string) => void;

/** A smaller table is indexed in the transaction, which is quicker and waits for no snapshot. */
const largeTablePages = 50;
const pollMs = 1_000;
/** Each look at a running build opens a connection, so the looks become rarer. */
const longestPollMs = 10_000;

/** Returns the indexes of these migrations that a large table lacks, or has only from a failed build. */
export async function findIndexesToBuild(
  client: ClientBase,
  pending: readonly Migration[],
): Promise<IndexAhead[]> {
  const missing: IndexAhead[] = [];
  for (const index of pending.flatMap(({ indexes }) => indexes)) {
    const { rows } = await client.query(
      `select where pg_relation_size(to_regclass($1)) > $3 * current_setting('block_size')::integer
        and (to_regclass($2) is null or not (select indisvalid from pg_index where indexrelid = to_regclass($2)))`,
      [`trunkline.${index.table}`, `trunkline.${index.name}`, largeTablePages],
    );
    if (rows.length > 0) {
      missing.push(index);
    }
  }
  return missing;
}

interface Builder {
  pid: number;
  description: string;
}

/** Finds a build on the table. PostgreSQL does not show which table another role's build is on. */
async function findBuilder(
  client: ClientBase,
  { table }: IndexAhead,
): Promise<Builder | undefined> {
  const { rows } = await client.query<Builder>(
    `select build.pid, ${describeProcess('build.pid')} as description
    from pg_stat_progress_create_index as build
    where datname = current_database() and command like '% CONCURRENTLY' is not false
      and (relid = to_regclass($1)) is not false`,
    [`trunkline.${table}`],
  );
  return rows[0];
}

/** Returns a function that logs whom a build waits for, once for each of them. */
function blockerReporter(
  { table }: IndexAhead,
  log: Log,
): (client: ClientBase, builderPid: number) => Promise<void> {
  const named = new Set<number>();
  return async (client, builderPid) => {
    const { rows } = await client.query<{ pid: number; description: string }>(
      `select blocker.pid, ${describeProcess('nullif(blocker.pid, 0)')} as description
      from unnest(pg_blocking_pids($1)) as blocker (pid)`,
      [builderPid],
    );
    for (const { pid, description } of rows.filter((row) => !named.has(row.pid))) {
      named.add(pid);
      log(
        `The build of an index on trunkline.${table} is waiting for ${description} to end its transaction. Requests are not blocked.`,
      );
    }
  };
}

/**
 * Prepares the table in the current transaction, which holds the migration lock. Returns false if another process is
 * building an index on it, since two builds would deadlock.
 */
export async function prepareBuild(client: ClientBase, index: IndexAhead): Promise<boolean> {
  if ((await findBuilder(client, index)) !== undefined) {
    return false;
  }
  // A build that waited for this lock, behind a vacuum for example, would not report its progress yet.
  await client.query(
    `lock table trunkline.${index.table} in share update exclusive mode; ${index.preparation}`,
  );
  return true;
}

export async function waitForOtherBuilds(
  client: ClientBase,
  index: IndexAhead,
  log: Log,
): Promise<void> {
  const reportBlockers = blockerReporter(index, log);
  let namedPid: number | undefined;
  for (let builder = await findBuilder(client, index); builder !== undefined;) {
    if (builder.pid !== namedPid) {
      namedPid = builder.pid;
      log(`Waiting for ${builder.description}, which is building an index.`);
    }
    await sleep(pollMs);
    await reportBlockers(client, builder.pid);
    builder = await findBuilder(client, index);
  }
}

/**
 * Builds an index, and waits for older transactions for as long as they last.
 *
 * @throws {MigrationError} whose cause is the database's error, or the error of a lost connection
 */
export async function buildIndex(
  connection: MigrationConnection,
  index: IndexAhead,
  log: Log,
): Promise<void> {
  log(`Building the index ${index.name} on trunkline.${index.table}. Requests are not blocked.`);
  const reportBlockers = blockerReporter(index, log);
  let timer: NodeJS.Timeout | undefined;
  const lookAfter = (delayMs: number): void => {
    timer = setTimeout(async () => {
      await connection.inspect(reportBlockers);
      if (timer !== undefined) {
        lookAfter(Math.min(delayMs * 2, longestPollMs));
      }
    }, delayMs);
  };
  lookAfter(pollMs);
  try {
    await connection.runOutsideTransaction(index.build);
  } catch (error) {
    throw isDatabaseError(error) && !isConnectionFailure(error)
      ? new MigrationError(
          `The index ${index.name} could not be built: ${error.message}. The schema keeps its version, and the next attempt builds the index again.`,
          { cause: error },
        )
      : error;
  } finally {
    clearTimeout(timer);
    timer = undefined;
  }
}
