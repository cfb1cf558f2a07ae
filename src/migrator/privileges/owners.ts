import { type ClientBase, escapeLiteral } from 'pg';
import { definedObjects, missingObjects, presentObjects } from '../installed/defined-objects.ts';
import { message } from '../sql/script-expressions.ts';

/**
 * Makes an upgrade give the same schema, whoever runs it. PostgreSQL gives a new object to its creator, with the
 * creator's default privileges, so an administrator acts as the owner while creating one. The script shares this SQL.
 * An argument named `objects` is an expression for the result of `listObjects`.
 */

/**
 * A CTE with one row, or none before the first installation. The functions' owner is that of most private ones, because
 * any single function may have been left with an administrator. It needs no privilege.
 */
export const withOwners = `with owners as materialized (
        select schema.oid as schema_id, nspowner as schema_owner, relowner as table_owner, coalesce(
          (select mode() within group (order by proowner) from pg_proc where pronamespace = schema.oid and starts_with(proname, '_')),
          relowner
        ) as function_owner
        from pg_namespace as schema
        join pg_class on relnamespace = schema.oid and relname = 'queues'
        where nspname = 'trunkline'
      )`;

const isSuperuser = `current_setting('is_superuser')::boolean`;

function maySetRole(member: string, role: string): string {
  const privilege = `case when current_setting('server_version_num')::integer < 160000 then 'member' else 'set' end`;
  return `pg_has_role(${member}, ${role}, ${privilege})`;
}

function actAs(owner: 'table_owner' | 'function_owner'): string {
  return `(
      ${withOwners}
      select set_config('role', pg_get_userbyid(${owner}), true)
      from owners
      where pg_get_userbyid(${owner}) <> current_user
        and pg_has_role(${owner}, 'usage')
        and pg_has_role(${owner}, table_owner, 'usage')
        and has_schema_privilege(${owner}, schema_id, 'create')
    )`;
}

/** These do nothing if that owner lacks a privilege for the work. What is created is then handed over afterwards. */
export const actAsTableOwner: string = actAs('table_owner');
export const actAsFunctionOwner: string = actAs('function_owner');

/** Undoes either. Takes an expression for the setting `role` as it was before. */
export function resumeRole(role: string): string {
  return `(select set_config('role', ${role}, true) where current_setting('role') <> ${role})`;
}

/** Does some work of the current transaction after `actAsTableOwner` or `actAsFunctionOwner`. */
export async function runAs<Result>(
  client: ClientBase,
  actAsOwner: string,
  work: () => Promise<Result>,
): Promise<Result> {
  const { rows } = await client.query<{ role: string }>(
    `with former as materialized (select current_setting('role') as role) select role, ${actAsOwner} from former`,
  );
  const result = await work();
  await client.query(`select ${resumeRole(escapeLiteral(rows[0]?.role ?? 'none'))}`);
  return result;
}

/**
 * Selects Trunkline's functions and views that belong to someone who installed them instead of the owner. Views of the
 * tables' owner are left out, because a script has moved them with the tables. `case` postpones reading `objects` until
 * there is a candidate.
 */
export function strayObjects(objects: string): string {
  return `${withOwners}
      select
        kind, name, owner_id::regrole::text as holder, function_owner::regrole::text as owner,
        pg_has_role(owner_id, 'usage') and ${maySetRole('current_user', 'function_owner')}
          and (${isSuperuser} or has_schema_privilege(function_owner, schema_id, 'create')) as is_movable
      from owners, (${presentObjects}) as present
      where case when owner_id <> function_owner and (kind = 'routine' or owner_id <> table_owner)
        then signature in (select signature from (${definedObjects(objects)}) as defined)
      end`;
}

/** Returns an expression for whether there are strays, and this role may give all of them to the owner. */
export function areStraysRepairable(objects: string): string {
  return `(select bool_and(is_movable) is true from (${strayObjects(objects)}) as stray)`;
}

/** Returns an expression that describes the strays and their remedy, or is null. */
export function describeStrays(objects: string): string {
  const text = `An upgrade by an administrator has left {{count(*)}} of Trunkline's functions and views with {{string_agg(distinct holder, ' and ')}}, such as {{min(name)}}. Their owner should be {{owner}}, which cannot replace them and may be unable to call them. Run \`trunkline migrate\` or the SQL script once as a superuser, or as a member of all these roles if {{owner}} has CREATE on the schema.`;
  return `(select ${message(text)} from (${strayObjects(objects)}) as stray group by owner)`;
}

/** Returns a PL/pgSQL block that gives the strays to the owner. */
export function handOverStraysBlock(objects: string): string {
  return `declare
      v_stray record;
    begin
      for v_stray in select * from (${strayObjects(objects)}) as stray where is_movable loop
        execute concat('alter ', v_stray.kind, ' ', v_stray.name, ' owner to ', v_stray.owner);
      end loop;
    end;`;
}

/**
 * Returns a PL/pgSQL block for the tables that a superuser has had to create itself.
 *
 * @param names an expression for the names that the migrations mention
 */
export function handOverTablesBlock(names: string): string {
  return `declare
      v_statement text;
    begin
      for v_statement in
        ${withOwners}
        select concat('alter table ', oid::regclass, ' owner to ', table_owner::regrole)
        from owners
        join pg_class on relnamespace = schema_id and relkind in ('r', 'p', 'S') and relname = any (${names})
        where ${isSuperuser} and pg_get_userbyid(relowner) = current_user and relowner not in (table_owner, function_owner)
        order by relkind = 'S'
      loop
        execute v_statement;
      end loop;
    end;`;
}

/**
 * Returns a PL/pgSQL block that refuses a role which could not leave everything with the owner. Its error has the
 * field `schema`, which tells `explainMissingPrivilege` that it already names a remedy.
 *
 * @param createsObjects an expression for whether more than privileges will change
 */
export function requireOwnerBlock(objects: string, createsObjects: string): string {
  const owner = '{{function_owner::regrole}}';
  return `declare
      v_reason constant text := coalesce(
        (
          select ${message('The database role may not set up the schema trunkline. Run as an administrator: GRANT CREATE ON DATABASE {{quote_ident(current_database())}} TO {{quote_ident(current_user)}};')}
          where to_regnamespace('trunkline') is null and not has_database_privilege(current_database(), 'create')
        ),
        (
          ${withOwners}
          select case
            when ${createsObjects} and pg_get_userbyid(function_owner) <> current_user
              and not ${maySetRole('session_user', 'function_owner')}
              then ${message(`Trunkline's functions must be installed as their owner, and the role {{quote_ident(session_user)}} may not SET ROLE to it. Connect as ${owner} or as a superuser, or run as an administrator: grant ${owner} to {{quote_ident(session_user)}} with set true;`)}
            when not (${isSuperuser} or has_schema_privilege(function_owner, schema_id, 'create'))
              and (
                ${createsObjects} and not has_schema_privilege(schema_id, 'create')
                or exists (${missingObjects(objects)})
                or exists (${strayObjects(objects)})
              )
              then ${message(`The owner of Trunkline's functions lacks CREATE on the schema. Connect as a superuser, or run as an administrator: grant create on schema trunkline to ${owner};`)}
            when exists (select from (${strayObjects(objects)}) as stray where not is_movable)
              then ${describeStrays(objects)}
          end
          from owners
          where pg_has_role(function_owner, 'usage')
        )
      );
    begin
      if v_reason is not null then
        raise insufficient_privilege using message = v_reason, detail = 'Nothing has been changed.', schema = 'trunkline';
      end if;
    end;`;
}
