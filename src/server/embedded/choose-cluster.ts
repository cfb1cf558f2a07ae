import { join } from 'node:path';
import { type Cluster, clusterName, databaseName, runOffline } from './cluster.ts';
import { openDataDirectory } from './data-directory.ts';
import { EmbeddedPostgresError } from './embedded-postgres-error.ts';
import { untilUnused } from './other-server.ts';
import { findPrograms } from './programs.ts';
import { quote } from './run-program.ts';

/**
 * Returns the cluster of a data directory, once no server uses it. There can be two: run as root, 0.1.0 overlooked a
 * database in a directory owned by root and created another.
 *
 * @throws {EmbeddedPostgresError} when more than one holds data
 */
export async function chooseCluster(
  dataDirectory: string,
  log: (message: string) => void,
  signal: AbortSignal,
): Promise<Cluster> {
  const directories = await openDataDirectory(dataDirectory, log);
  const withData: Cluster[] = [];
  const empty: Cluster[] = [];
  for (const directory of directories) {
    const cluster = { ...directory, programs: await findPrograms(directory.account, log) };
    await untilUnused(cluster);
    const isSpare = directories.length > 1 && (await isEmpty(cluster, signal));
    (isSpare ? empty : withData).push(cluster);
  }
  const [chosen, ...unused] = [...withData, ...empty];
  if (chosen === undefined || withData.length > 1) {
    throw new EmbeddedPostgresError(
      `The data directory ${dataDirectory} has more than one database with data: in ${withData.map(({ path }) => path).join(' and in ')}. Set aside the one that this server should not use, with one of these commands:\n${withData.toReversed().map(setAsideCommand).join('\n')}\nNothing is deleted: a second server can use the set-aside directory as its TRUNKLINE_DATA_DIR, and \`trunkline copy\` can then transfer the messages.`,
    );
  }
  for (const { path } of unused) {
    log(`Ignoring the database in ${join(path, clusterName)}, which has no queues.`);
  }
  if (chosen.path !== chosen.connectionPath) {
    log(`For the data directory ${chosen.connectionPath}, the database is in ${chosen.path}.`);
  }
  return chosen;
}

function setAsideCommand({ path }: Cluster): string {
  const target = quote(join(path, 'set-aside'));
  return `  mkdir ${target} && mv ${quote(join(path, clusterName))} ${target}`;
}

/** A database that cannot be inspected does not count as empty. */
async function isEmpty(cluster: Cluster, signal: AbortSignal): Promise<boolean> {
  const statement = `select not exists (select from trunkline.queues)
    and not exists (select from pg_stat_user_tables where schemaname <> 'trunkline') as is_empty`;
  const { output } = await runOffline(cluster, databaseName, statement, signal);
  return output.includes('is_empty = "t"');
}
