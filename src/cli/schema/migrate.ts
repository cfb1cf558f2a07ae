import type { Argv } from 'yargs';
import { migrateCluster, requireCitusForCluster } from '../../migrator/citus/cluster.ts';
import { migrate } from '../../migrator/migrate.ts';
import { previewMigration } from '../../migrator/migration-plan.ts';
import { explainMissingPrivilege } from '../../migrator/privileges/missing-privilege.ts';
import { storeConfigEverywhere } from '../../postgres/stores/resolve-config.ts';
import {
  type CommandDatabase,
  open,
  readSettings,
  withDatabases,
  withEachDatabase,
} from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { remark, report } from '../terminal/output.ts';

type Result = { database?: string } & ({ sql: string } | { isUpToDate: true });

const connect = { waitsForResume: true };

/** The command that brings the schema up to date, as the start of a server does. */
export function migrateCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'migrate',
    'Bring the schema up to date, as the start of a server does',
    (options) =>
      options
        .option('dry-run', {
          type: 'boolean',
          default: false,
          describe: 'Only print the SQL that would run',
        })
        .option('cluster', {
          type: 'boolean',
          default: false,
          describe: 'On Citus, spread queues over the workers from now on',
        }),
    async ({ cluster, dryRun, json }) => {
      if (cluster) {
        const { given, all } = await readSettings(connect);
        await open(given, all[0], () => requireCitusForCluster(all[0].url));
      }
      const results = await (dryRun ? preview(cluster) : migrateAll(cluster));
      const texts = results.map(({ database, ...result }) => {
        const place = database === undefined ? '' : ` in the database ${database}`;
        const text = `The schema${place} is up to date.`;
        return 'sql' in result ? result.sql || `-- ${text}` : text;
      });
      report(json, results.length === 1 ? results[0] : results, texts.join('\n'));
    },
  );
}

async function migrateAll(isClusterWanted: boolean): Promise<Result[]> {
  const { given, all } = await readSettings(connect);
  for (const settings of all) {
    await open(given, settings, bringUpToDate);
  }
  // Inside `open`, the failure of a worker would be blamed on the coordinator.
  await migrateCluster(all[0].url, {
    isWanted: isClusterWanted,
    log: remark,
    knownUrls: given.databases?.map(({ url }) => url),
  });
  const { databases } = await withDatabases(
    'main',
    (main) => storeConfigEverywhere(main.given, main.connectionString, remark),
    connect,
  );
  return (
    databases?.map(({ name }) => ({ database: name, isUpToDate: true })) ?? [{ isUpToDate: true }]
  );
}

async function bringUpToDate({ connectionString }: CommandDatabase): Promise<void> {
  await migrate(connectionString, remark, { requiresKeys: true }).catch(explainRefusal);
}

function explainRefusal(error: unknown): never {
  const reason = explainMissingPrivilege(error);
  throw reason === undefined ? error : new CommandError(reason);
}

async function preview(isClusterWanted: boolean): Promise<Result[]> {
  if (isClusterWanted) {
    remark('Workers that have not joined yet would get the whole schema. Their SQL is not shown.');
  }
  return await withEachDatabase(
    async (database) => ({
      ...(database.name !== undefined && { database: database.name }),
      sql: await readPendingSql(database),
    }),
    undefined,
    connect,
  );
}

async function readPendingSql({ pool }: CommandDatabase): Promise<string> {
  const client = await pool.connect();
  try {
    return await previewMigration(client, remark).catch(explainRefusal);
  } finally {
    client.release();
  }
}
