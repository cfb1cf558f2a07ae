/** A dump of a cluster's coordinator has the names of the workers' queues, but not the queues. */

import type { Pool } from 'pg';
import { hasCitus } from '../../postgres/connections/citus-nodes.ts';

/** Returns the queues that a restored dump lacks, each as `account/name`. The database need not have Citus. */
export async function findMissingQueues(pool: Pool): Promise<string[]> {
  const [homes] = (
    await pool.query<{ oid: number; hasCitus: boolean }>(
      `select oid, ${hasCitus} as "hasCitus" from pg_class
      where relnamespace = to_regnamespace('trunkline_citus') and relname = 'homes' and pg_has_role(relowner, 'usage')`,
    )
  ).rows;
  const isManaged = 'select from pg_dist_partition where logicalrelid = $1::oid';
  if (
    homes === undefined ||
    (homes.hasCitus && (await pool.query(isManaged, [homes.oid])).rows.length > 0)
  ) {
    return [];
  }
  return await listQueues(
    pool,
    `select account_id || '/' || queue_name as name from trunkline_citus.homes where node <> 0
    except
    select account_id || '/' || name from trunkline.queues where forwards_to is null`,
  );
}

/** Returns those of the queues that no node has brought back when it joined. */
export async function findStillMissing(pool: Pool, queues: readonly string[]): Promise<string[]> {
  const present = new Set(
    await listQueues(
      pool,
      `select account_id || '/' || queue_name as name from trunkline_citus.homes`,
    ),
  );
  return queues.filter((queue) => !present.has(queue));
}

export function describeMissingQueues(queues: readonly string[], maxNamed = 20): string {
  const more =
    queues.length > maxNamed
      ? ` and ${queues.length - maxNamed} more, which trunkline_citus.homes lists`
      : '';
  return `This database was restored from a dump of a Citus coordinator, and lacks the queues of its workers: ${queues.slice(0, maxNamed).join(', ')}${more}. docs/operations/citus.md describes how to restore all nodes, or to go on without those queues.`;
}

async function listQueues(pool: Pool, text: string): Promise<string[]> {
  const { rows } = await pool.query<{ name: string }>(`${text} order by name`);
  return rows.map(({ name }) => name);
}
