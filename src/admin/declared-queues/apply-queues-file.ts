import type { Config } from '../../config/config.ts';
import { databasesOf, mapDatabases } from '../../config/database-settings.ts';
import { Databases } from '../../engine/routing/databases.ts';
import { deadLetterTarget } from '../../engine/routing/placement.ts';
import { createQueueDatabase, type QueueDatabase } from '../../engine/routing/queue-database.ts';
import { PostgresPool } from '../../postgres/connections/postgres-client.ts';
import { isConnectionFailure } from '../../postgres/statements/sqlstate.ts';
import { applyQueues, attributeTexts, type QueueChange } from './apply.ts';
import { type DeclaredQueue, readQueuesFile } from './queues-file.ts';

/**
 * Creates and changes queues as a file says, each in the database in which it lives: all or nothing in each database.
 *
 * @param connectionString of the main database
 * @throws {InputError} when a database refuses a queue
 */
export async function applyQueuesFile(
  path: string,
  config: Config,
  connectionString: string,
  { isDryRun = false, log }: { isDryRun?: boolean; log(message: string): void },
): Promise<QueueChange[]> {
  const declared = readQueuesFile(path);
  const all = mapDatabases(databasesOf(config, connectionString), (settings) => {
    const pool = new PostgresPool({ connectionString: settings.url, max: 1 });
    // Without a listener the loss of an idle connection would end the process.
    pool.on('error', () => {});
    const pools = { requests: pool, polling: pool, maintenance: pool };
    return createQueueDatabase(settings, pools, { ...config, warn() {} });
  });
  const databases = new Databases(all);
  try {
    const changes: QueueChange[] = [];
    for (const [home, queues] of await groupByHome(databases, declared, config)) {
      const targets = queues.flatMap(
        ({ attributes }) =>
          deadLetterTarget(attributeTexts(attributes, config)['RedrivePolicy']) ?? [],
      );
      await databases.reconcile(isDryRun ? [] : targets, home);
      try {
        changes.push(...(await applyQueues(home.pools.requests, queues, { ...config, isDryRun })));
      } catch (error) {
        if (home === databases.main || !isConnectionFailure(error)) {
          throw error;
        }
        log(`The database ${home.name} cannot be reached, so its queues stay as they are.`);
      }
    }
    const changed = changes.map(({ name }) => ({ accountId: config.accountId, name }));
    await databases.reconcile(isDryRun ? [] : changed);
    return changes;
  } finally {
    await Promise.all(databases.all.map(({ pools }) => pools.requests.end()));
  }
}

async function groupByHome(
  databases: Databases,
  declared: readonly DeclaredQueue[],
  server: { accountId: string; region: string },
): Promise<Map<QueueDatabase, DeclaredQueue[]>> {
  const queues = declared.map((queue) => ({
    queue,
    request: { attributes: attributeTexts(queue.attributes, server), tags: queue.tags },
  }));
  const deadLetterQueues = new Set(
    queues.map(({ request }) => /:([\w.-]+)"/.exec(request.attributes['RedrivePolicy'] ?? '')?.[1]),
  );
  const isNamed = ({ queue }: (typeof queues)[number]) => deadLetterQueues.has(queue.name);
  const groups = new Map<QueueDatabase, DeclaredQueue[]>();
  // Dead-letter queues first, because their source queues follow them.
  for (const { queue, request } of queues.toSorted((a, b) => +isNamed(b) - +isNamed(a))) {
    const home = await databases.findHome(
      { accountId: server.accountId, name: queue.name },
      request,
    );
    const group = groups.get(home) ?? [];
    group.push(queue);
    groups.set(home, group);
  }
  return groups;
}
