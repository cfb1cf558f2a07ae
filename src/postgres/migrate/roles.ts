import type { Client, ClientBase, Pool } from 'pg';

/** Roles for programs and people that use SQL. What they may do is in migrations/installing/rights.sql. */
const roles = ['trunkline_messages', 'trunkline_admin', 'trunkline_report'];

/**
 * Whether a role is new since the last installation, or a restore without ACLs has opened the functions to PUBLIC.
 * A revoked privilege is never due. Returns false to a role that does not own the schema and so cannot grant anything.
 */
export async function arePrivilegesOutdated(client: ClientBase): Promise<boolean> {
  const owned = await client.query(
    `select from pg_namespace where nspname = 'trunkline' and pg_has_role(nspowner, 'usage')`,
  );
  if (owned.rows.length === 0) {
    return false;
  }
  const { rows } = await client.query(
    `select
    where has_function_privilege('public', 'trunkline._caller()', 'execute')
      or exists (
        select role_name, role_id from trunkline._managed_roles()
        except
        select role_name, role_id from trunkline.initialized_roles
      )`,
  );
  return rows.length > 0;
}

/** Records for this transaction who may use each object, so that rights.sql can tell new objects from revoked ones. */
export async function snapshotPrivileges(client: ClientBase): Promise<void> {
  await client.query(
    `select set_config('trunkline.privileges_before', json_agg(snapshot)::text, true)
    from (
      select id, name, argument_types, array(select grantee from aclexplode(acl)) as grantees
      from (
        select oid, proname, proargtypes::oid[], proacl, pronamespace from pg_proc
        union all
        select oid, relname, null, relacl, relnamespace from pg_class where relkind = 'v'
        union all
        select oid, nspname, null, nspacl, oid from pg_namespace
      ) as object (id, name, argument_types, acl, schema_id)
      where schema_id = 'trunkline'::regnamespace
    ) as snapshot`,
  );
}

/** Returns the names of the roles that are missing, because the migrating role may not create any. */
export async function findMissingRoles(connection: ClientBase | Pool): Promise<string[]> {
  const { rows } = await connection.query<{ name: string }>(
    'select role.name from unnest($1::text[]) as role (name) where to_regrole(role.name) is null',
    [roles],
  );
  return rows.map(({ name }) => name);
}

/** Tells which roles are missing, and what an administrator can do. The server works without them. */
export async function reportMissingRoles(
  client: Client,
  log: (message: string) => void,
): Promise<void> {
  const missing = await findMissingRoles(client);
  if (missing.length > 0) {
    log(
      `The database roles for using queues through SQL are missing, and the server's role is not allowed to create them. The server works without them. To create them, run this as an administrator, then restart the server to grant their privileges:\n${missing
        .map((name) => `  create role ${name} nologin;`)
        .join('\n')}`,
    );
  }
}
