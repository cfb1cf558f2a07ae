import type { ClientBase, Pool } from 'pg';
import { type CitusNode, describeNode, hasCitus } from '../../postgres/connections/citus-nodes.ts';
import { ddlPropagation } from './citus-settings.ts';

/** Citus passes the text of a SET LOCAL to every open connection, also to those that our functions open as the owner. */
export async function findOwnerRisk(connection: ClientBase | Pool): Promise<string | undefined> {
  const { rows } = await connection.query<{ owner: string; excess: string | null }>(
    `select pg_get_userbyid(own.relowner) as owner, coalesce(
      (select 'is a superuser, or a member of one' from pg_roles where rolsuper and pg_has_role(own.relowner, oid, 'member') limit 1),
      (
        select 'also owns tables such as ' || other.oid::regclass
        from pg_class as other
        join pg_namespace on pg_namespace.oid = relnamespace
        where relkind in ('r', 'p') and relpersistence <> 't' and pg_has_role(own.relowner, other.relowner, 'member')
          and nspname not in ('trunkline', 'trunkline_citus', 'trunkline_workers')
        order by other.oid
        limit 1
      )
    ) as excess
    from pg_class as own
    where ${hasCitus} and relnamespace = to_regnamespace('trunkline') and relname = 'queues'`,
  );
  const [schema] = rows;
  return schema?.excess
    ? `On Citus, a role that may use Trunkline and can run arbitrary SQL can act as the schema's owner. That is the role ${schema.owner}, which ${schema.excess}. Give Trunkline an owner of its own, as docs/operations/citus.md describes.`
    : undefined;
}

/** Returns what to do if a new worker has a physical copy of a member's schema, whose messages it would deliver again. */
export async function findClonedSchema(pool: Pool, node: CitusNode): Promise<string | undefined> {
  // Only a copy has been installed in the same microsecond.
  const { rows } = await pool.query(
    `with installation as (
      select groupid, result as installed_at
      from pg_dist_node, master_run_on_worker(array[nodename], array[nodeport], array[$2], false)
      where noderole = 'primary' and isactive and success and result <> ''
    )
    select from installation as own
    join installation as other using (installed_at)
    where own.groupid = $1 and other.groupid <> $1`,
    [node.id, 'select min(run_on) from trunkline.schema_migrations'],
  );
  return (
    rows[0] &&
    `${describeNode(node)} is a clone, and has copies of another node's queues. On the clone only, run "set ${ddlPropagation} = off; drop schema trunkline cascade". Then run \`trunkline migrate\`.`
  );
}

/**
 * Returns why the rebalancer of a cluster could try to move one of Trunkline's shards. It balances all tables with fewer
 * shards than nodes as one group, in which ours alone are always even.
 */
export async function findRebalancerRisk(pool: Pool): Promise<string | undefined> {
  const { rows } = await pool.query<{ cause: string }>(
    `select 'the table ' || logicalrelid::text || ' has fewer shards than there are nodes' as cause
    from pg_dist_partition as distributed
    join pg_class on pg_class.oid = logicalrelid
    where colocationid <> 0 and repmodel <> 't' and relnamespace <> to_regnamespace('trunkline_citus')
      and (select count(*) from pg_dist_shard where logicalrelid = distributed.logicalrelid)
        < (select greatest(count(*), 2) from pg_dist_node where noderole = 'primary' and shouldhaveshards)
    union all
    select 'it also balances distributed schemas'
    where exists (select from pg_dist_schema) or current_setting('citus.enable_schema_based_sharding')::boolean
    limit 1`,
  );
  return (
    rows[0] &&
    `The Citus rebalancer could pick one of Trunkline's shards, because ${rows[0].cause}. That move cannot succeed, and would stop citus_rebalance_start(). Name each table instead, as in rebalance_table_shards('orders').`
  );
}
