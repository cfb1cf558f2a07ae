/** Brings every node of a Citus cluster up to date. docs/internals/cluster.md describes the steps. */

import type { QueryResultRow } from 'pg';
import {
  type CitusNode,
  describeNode,
  nodeUrl,
  readNodes,
} from '../../postgres/connections/citus-nodes.ts';
import { isConnectTimeout } from '../../postgres/connections/paused-database.ts';
import { MigrationError } from '../../postgres/migration-error.ts';
import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { isConnectionFailure } from '../../postgres/statements/sqlstate.ts';
import { withPool } from '../../postgres/stores/resolve-config.ts';
import { migrate } from '../migrate.ts';
import { MigrationConnection } from '../migration-connection.ts';
import { actAsTableOwner } from '../privileges/owners.ts';
import { ownsSchema } from '../privileges/roles.ts';
import { ddlPropagation } from './citus-settings.ts';
import { findClonedSchema, findOwnerRisk, findRebalancerRisk } from './cluster-advice.ts';
import { describeMissingQueues, findMissingQueues, findStillMissing } from './restored-cluster.ts';

interface ClusterOptions {
  /** Whether to begin a cluster if there is none. */
  isWanted: boolean;
  /** Whether a worker that is down only causes a warning. */
  skipsDownNodes?: boolean;
  log(message: string): void;
  /** Connection strings to use instead of the addresses that Citus has for the same nodes. */
  knownUrls?: readonly string[] | undefined;
  schemaOptions?: Parameters<typeof migrate>[2];
}

/** The migrator of this release also runs these on later schemas. */
export const clusterStatements = {
  distributeRoles: 'select trunkline._distribute_roles() as result',
  join: 'select trunkline._join_node($1) as result',
  release: 'select trunkline._release_node($1) as result',
  renewShardCheck: 'select trunkline._renew_shard_check() as result',
} as const;

const loginAdvice =
  "The schema's owner must be able to log in from every node to every other, for example with a password in pg_dist_authinfo or .pgpass on each.";

/** Runs before any migration, so that a refusal changes nothing. */
export async function requireCitusForCluster(url: string): Promise<void> {
  const reason = await withPool(url, async (pool) => {
    const nodes = await readNodes(pool);
    if (nodes === undefined) {
      return 'A cluster needs the extension citus, which this database does not have.';
    }
    const script = await pool.query(
      `select where to_regnamespace('trunkline_workers') is not null`,
    );
    if (script.rows.length > 0) {
      return "An earlier release's set-up.sh has set up this cluster, and it cannot be converted. To upgrade it, run `trunkline migrate` on each worker, without --cluster. To change over, run `trunkline migrate --cluster` in a new database, and move the queues there with `trunkline copy`.";
    }
    const [main] = nodes;
    if (main?.id !== 0) {
      return "A cluster needs the coordinator's address. Call citus_set_coordinator_host first.";
    }
    return main.isConnected || main.isMember
      ? undefined
      : `This node is a worker. Connect to the coordinator, ${main.host}:${main.port}.`;
  });
  if (reason !== undefined) {
    throw new MigrationError(`${reason} Nothing has been changed.`);
  }
}

/**
 * Migrates the other nodes, adds new workers and releases emptied ones. Outside a cluster it only warns. Every step
 * can be repeated, and a node that fails does not keep the others from being upgraded.
 *
 * @param url of a node that is already migrated
 * @returns the workers that it has skipped
 * @throws {MigrationError} which names the nodes that failed
 */
export async function migrateCluster(url: string, options: ClusterOptions): Promise<CitusNode[]> {
  const { isWanted, log } = options;
  const { nodes, ownerRisk, missing } = await withPool(url, async (pool) => ({
    nodes: await readNodes(pool),
    ownerRisk: await findOwnerRisk(pool),
    missing: await findMissingQueues(pool),
  }));
  if (ownerRisk !== undefined) {
    log(`Warning: ${ownerRisk}`);
  }
  const [main, ...workers] = nodes ?? [];
  if (main === undefined || !(isWanted || main.isMember)) {
    if (missing.length > 0) {
      log(`Warning: ${describeMissingQueues(missing)}`);
    }
    return [];
  }
  try {
    return await updateNodes(url, main, workers, options);
  } finally {
    // Joining has replaced the only record of their names, so all of them are logged.
    const lost =
      missing.length > 0
        ? await withPool(url, (pool) => findStillMissing(pool, missing)).catch(() => missing)
        : [];
    if (lost.length > 0) {
      log(`Warning: ${describeMissingQueues(lost, lost.length)}`);
    }
  }
}

async function updateNodes(
  url: string,
  main: CitusNode,
  workers: readonly CitusNode[],
  { skipsDownNodes, log, knownUrls = [], schemaOptions }: ClusterOptions,
): Promise<CitusNode[]> {
  const [schema] = await query<{ mayChange: boolean; owner: string | null }>(
    url,
    `select ${ownsSchema} as "mayChange", nullif(pg_get_userbyid(relowner), current_user) as owner
    from pg_class where oid = 'trunkline.queues'::regclass`,
  );
  // An application's role may call migrate as long as there is nothing to do.
  const mayChange = schema?.mayChange === true || !main.isMember;
  const given = await identifyNodes(knownUrls, main);
  const mainUrl = given.get(0) ?? nodeUrl(url, main);
  const used = workers.filter((node) => node.isMember || (node.shouldHaveShards && mayChange));
  const down = skipsDownNodes ? await findDownNodes(url, used) : [];
  for (const node of down) {
    log(`Warning: ${describeNode(node)} is down, and was skipped. Migrate again once it is back.`);
  }
  // Citus copies new roles and tables to every node, so no node can join or leave while one is down.
  const areAllUp = down.length === 0;

  async function update(node: CitusNode): Promise<void> {
    // Routed calls arrive as the coordinator's owner, so that role must own a new schema too.
    const role = (mayChange && !node.isMember && schema?.owner) || undefined;
    const ownUrl = given.get(node.id) ?? nodeUrl(url, node, role);
    if (node !== main && !node.isMember) {
      await refuseClone(mainUrl, node);
    }
    if (!node.isConnected) {
      await migrate(ownUrl, (message) => log(`${node.name}: ${message}`), schemaOptions);
    }
    if (!mayChange) {
      return;
    }
    if (!node.isMember) {
      await requireLogins(ownUrl);
    }
    if (node !== main && areAllUp) {
      await change(mainUrl, clusterStatements.distributeRoles);
    }
    if (await change(mainUrl, clusterStatements.join, node.id)) {
      log(`${describeNode(node)} has joined the cluster.`);
    }
    if (node !== main && areAllUp && !node.shouldHaveShards) {
      const contents = await change(mainUrl, clusterStatements.release, node.id);
      log(
        contents === null
          ? `${describeNode(node)} has left the cluster, so Citus can drain and remove it.`
          : `Warning: ${describeNode(node)} cannot be drained or rebalanced yet, because it has ${contents}.`,
      );
    }
  }

  const failures: string[] = [];
  const updated = used.filter((node) => areAllUp || (node.isMember && !down.includes(node)));
  for (const node of [main, ...updated]) {
    await update(node).catch((error: Error) => failures.push(describeFailure(node, error)));
    if (node === main && failures.length > 0) {
      break;
    }
  }
  if (failures.length === 0 && mayChange && areAllUp) {
    await renewShardCheck(mainUrl).catch((error: Error) =>
      failures.push(describeFailure(main, error)),
    );
  }
  if (failures.length > 0) {
    throw new MigrationError([...failures, 'Migrate again once that is resolved.'].join('\n'));
  }
  const risk = await withPool(mainUrl, findRebalancerRisk);
  if (risk !== undefined) {
    log(`Warning: ${risk}`);
  }
  return down;
}

/** Each step has its own transaction, for the reason in shard_check.sql. */
async function renewShardCheck(mainUrl: string): Promise<void> {
  let hasMoreSteps: unknown;
  do {
    hasMoreSteps = await change(mainUrl, clusterStatements.renewShardCheck);
  } while (hasMoreSteps);
}

/** A node that refuses the login is not down, and fails its migration. */
async function findDownNodes(url: string, nodes: readonly CitusNode[]): Promise<CitusNode[]> {
  const down = await Promise.all(
    nodes.map((node) =>
      query(nodeUrl(url, node), 'select').then(
        () => [],
        (error: unknown) => (isConnectionFailure(error) || isConnectTimeout(error) ? [node] : []),
      ),
    ),
  );
  return down.flat();
}

async function refuseClone(mainUrl: string, node: CitusNode): Promise<void> {
  const advice = await withPool(mainUrl, (pool) => findClonedSchema(pool, node));
  if (advice !== undefined) {
    throw new MigrationError(advice);
  }
}

function describeFailure(node: CitusNode, error: Error): string {
  const { code, detail } = isDatabaseError(error) ? error : Object(undefined);
  const reason =
    code === '23505'
      ? `It has a queue whose name another node has too. ${detail}`
      : error.message || Object(error).code;
  return `The migration failed on ${describeNode(node)}: ${reason}`;
}

async function query<Row extends QueryResultRow>(url: string, text: string): Promise<Row[]> {
  return (await withPool(url, (pool) => pool.query<Row>(text))).rows;
}

/** Returns those of the connection strings that lead to a node of this coordinator, by the node's ID. */
async function identifyNodes(
  urls: readonly string[],
  main: CitusNode,
): Promise<Map<number | undefined, string>> {
  const found = new Map<number | undefined, string>();
  for (const url of urls) {
    const nodes = (await withPool(url, readNodes)) ?? [];
    if (nodes[0]?.host === main.host && nodes[0].port === main.port) {
      found.set(nodes.find(({ isConnected }) => isConnected)?.id, url);
    }
  }
  return found;
}

/** Citus keeps passwords for each node separately, so a missing one would otherwise show only in the first send. */
async function requireLogins(url: string): Promise<void> {
  const unreachable = await change(
    url,
    `select string_agg(nodename || ':' || nodeport, ', ') as result from pg_dist_node where case
      when noderole = 'primary' and isactive and groupid <> (select groupid from pg_dist_local_group)
        then not citus_check_connection_to_node(nodename, nodeport)
    end`,
  );
  if (unreachable !== null) {
    throw new MigrationError(`It cannot connect to ${unreachable}. ${loginAdvice}`);
  }
}

/** Runs a statement as the schema's owner, in a transaction for which migrators take turns. */
async function change(url: string, text: string, ...values: unknown[]): Promise<unknown> {
  const connection = new MigrationConnection(url);
  const { client } = connection;
  try {
    await connection.open();
    await connection.begin();
    await client.query(`select ${actAsTableOwner};
      select pg_advisory_xact_lock(hashtext('trunkline'), hashtext('cluster'));
      set local lock_timeout = '10s';
      set local ${ddlPropagation} = on;
      set local citus.multi_shard_modify_mode = sequential;
      set local citus.shard_replication_factor = 1`);
    // Otherwise, after dropping any constraint, Citus locks all its tables on the coordinator and deadlocks with calls.
    await client.query('set local citus.enable_local_reference_table_foreign_keys = off');
    const { rows } = await client.query(text, values);
    await client.query('commit');
    return rows[0].result;
  } finally {
    await connection.close();
  }
}
