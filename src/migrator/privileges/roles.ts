import type { Client, ClientBase, Pool } from 'pg';
import { message } from '../sql/script-expressions.ts';
import { areStraysRepairable, withOwners } from './owners.ts';

/** Roles for programs and people that use SQL. What they may do is in migrations/installing/rights.sql. */
export const builtInRoles: string[] = ['trunkline_messages', 'trunkline_admin', 'trunkline_report'];

export const ownsSchema = `exists (select from pg_namespace where nspname = 'trunkline' and pg_has_role(nspowner, 'usage'))`;

/**
 * A role is new since the last installation, a restore without ACLs has opened the functions to PUBLIC, or a former
 * subscriber has yet to convert trunkline_app.
 */
export const privilegesAreOutdated = `has_function_privilege('public', 'trunkline._caller()', 'execute') or exists (
        select role_name, role_id from trunkline._managed_roles()
        except
        select role_name, role_id from trunkline.initialized_roles
      ) or exists (
        select from trunkline.settings
        where has_app_role and 'trunkline.queue_grants'::regclass not in (select srrelid from pg_subscription_rel)
      )`;

/**
 * Returns whether privileges or owners need a repair. A revoked privilege does not. Returns false to a role that does not
 * own the schema and so cannot repair anything.
 *
 * @param objects the result of `listObjects`
 */
export async function areRightsOutdated(client: ClientBase, objects: string): Promise<boolean> {
  const holds = async (condition: string, ...values: string[]): Promise<boolean> =>
    (await client.query(`select where ${condition}`, values)).rows.length > 0;
  return (
    (await holds(ownsSchema)) &&
    ((await holds(areStraysRepairable('$1'), objects)) || (await holds(privilegesAreOutdated)))
  );
}

export const privilegesSetting = 'trunkline.privileges_before';

/** Records for this transaction who may use each object, so that rights.sql can tell new objects from revoked ones. */
export const snapshotPrivileges: string = `(
      select set_config('${privilegesSetting}', json_agg(snapshot)::text, true) is not null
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
      ) as snapshot
    )`;

/** Returns the names of the roles that are missing, because the migrating role may not create any. */
export async function findMissingRoles(connection: ClientBase | Pool): Promise<string[]> {
  const { rows } = await connection.query<{ name: string }>(
    'select role.name from unnest($1::text[]) as role (name) where to_regrole(role.name) is null',
    [builtInRoles],
  );
  return rows.map(({ name }) => name);
}

/**
 * Tells which roles are missing, and what an administrator can do. The library prints only warnings, so this is one
 * after a first installation, and does not trouble the later deploys of those who need no roles.
 */
export async function reportMissingRoles(
  client: Client,
  { isFirstInstallation }: { isFirstInstallation: boolean },
  log: (message: string) => void,
): Promise<void> {
  const missing = await findMissingRoles(client);
  if (missing.length > 0) {
    log(
      `${isFirstInstallation ? 'Warning: ' : ''}The database roles for using queues through SQL are missing, and this role is not allowed to create them. The owner can use queues without them, and so can other roles after trunkline.grant_queues. To create them, run this as an administrator, then run \`trunkline migrate\` or call migrate() again to grant their privileges:\n${missing
        .map((name) => `  create role ${name} nologin;`)
        .join('\n')}`,
    );
  }
}

/** An expression for the risk and its remedy if a login that expires, as Vault's do, owns the schema or its contents. */
export const describeExpiringOwner: string = `(
      ${withOwners}
      select ${message("Trunkline's objects belong to the role {{oid::regrole}}, which has an expiry date. If that role is removed with `drop owned`, every queue is deleted. Run `reassign owned by {{oid::regrole}} to <permanent role>`, and let short-lived logins act as that role, as docs/operations/security.md describes.")}
      from owners
      join pg_roles on oid in (schema_owner, table_owner, function_owner) and isfinite(rolvaliduntil)
      limit 1
    )`;

export async function warnAboutExpiringOwner(
  client: Client,
  log: (message: string) => void,
): Promise<void> {
  const { rows } = await client.query<{ text: string | null }>(
    `select ${describeExpiringOwner} as text`,
  );
  if (rows[0]?.text) {
    log(`Warning: ${rows[0].text}`);
  }
}
