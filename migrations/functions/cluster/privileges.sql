-- Each node checks privileges by itself. The grant functions write to all nodes, and `migrate` copies the rest from the
-- coordinator: the grants from before a node joined, handwritten privileges, and the stored settings.

-- Returns who may do what with the schema's objects, apart from their owner.
create or replace function trunkline._list_privileges()
returns table (clause text, role_name name)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select format('%s on %s', given.privilege_type, object.name), pg_get_userbyid(given.grantee)
  from (
    select 'routine ' || oid::regprocedure, proacl, proowner, pronamespace from pg_proc
    union all
    select case relkind when 'S' then 'sequence ' else 'table ' end || oid::regclass, relacl, relowner, relnamespace
    from pg_class
    union all
    select 'schema trunkline', nspacl, nspowner, oid from pg_namespace
  ) as object (name, acl, owner_id, schema_id)
  cross join aclexplode(object.acl) as given
  where object.schema_id = 'trunkline'::regnamespace and given.grantee not in (0, object.owner_id)
$$;

-- Makes Citus manage the roles that use Trunkline, so that they and their memberships are the same on every node. Citus
-- has no function for that, but adopts any role that has a privilege on a function that it is copying. That function is
-- dropped again, because its ACL would keep Citus from adding a node.
create or replace function trunkline._distribute_roles()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_role regrole;
begin
  for v_role in
    with recursive used (id) as (
      select oid from pg_roles where rolname in (select role_name from trunkline._list_privileges()) or rolname = current_user
      union
      select role_id from trunkline._managed_roles()
      union
      select member from pg_auth_members join used on roleid = used.id
    )
    select id
    from (select id from used union select grantor from pg_auth_members where roleid in (select id from used)) as role
    join pg_roles on oid = id
    where rolname !~ '^pg_' and id not in (select objid from pg_dist_object where classid = 'pg_authid'::regclass)
    -- Citus copies a membership only if it already manages the role that granted it.
    order by id in (select grantor from pg_auth_members) desc, id
  loop
    perform set_config('citus.enable_ddl_propagation', 'off', true);
    create function trunkline_citus.carry_role() returns void language sql as '';
    execute format('grant execute on function trunkline_citus.carry_role to %s', v_role);
    perform set_config('citus.enable_ddl_propagation', 'on', true);
    create or replace function trunkline_citus.carry_role() returns void language sql as '';
    drop function trunkline_citus.carry_role;
  end loop;
  if not has_table_privilege(to_regrole('trunkline_report'), 'trunkline_citus.homes', 'select') then
    grant usage on schema trunkline_citus to trunkline_report;
    grant select on trunkline_citus.homes to trunkline_report;
  end if;
end
$$;

create or replace function trunkline._describe_setup()
returns jsonb
language sql
stable
set search_path = pg_catalog, pg_temp
set intervalstyle = 'iso_8601'
as $$
  select jsonb_build_object(
    'settings', (select to_jsonb(settings) - '{is_only_row, unlocated_until_id}'::text[] from trunkline.settings),
    -- A role has another OID on each node.
    'queue_grants', array(select to_jsonb(given) - 'role_id' from trunkline.queue_grants as given order by 1),
    'topic_grants', array(select to_jsonb(given) from trunkline.topic_grants as given order by 1),
    'members', array(
      select jsonb_build_array(managed.role_name, member.rolname)
      from trunkline._managed_roles() as managed
      join pg_roles as member on pg_has_role(member.oid, managed.role_id, 'usage')
      where member.oid <> managed.role_id and not pg_has_role(member.oid, current_user, 'usage')
      order by 1
    ),
    'privileges', array(select to_jsonb(given) from trunkline._list_privileges() as given order by 1)
  )
$$;

-- Makes this node match the coordinator's _describe_setup.
create or replace function trunkline._adopt_setup(p_setup jsonb)
returns setof text[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_statement text;
  v_missing jsonb;
begin
  if p_setup = trunkline._describe_setup() then
    return;
  end if;
  execute format(
    'update trunkline.settings set (%1$s) = (select %1$s from jsonb_populate_record(null::trunkline.settings, $1))
    where true',
    (select string_agg(quote_ident(name), ', ') from jsonb_object_keys(p_setup -> 'settings') as name)
  ) using p_setup -> 'settings';
  delete from trunkline.queue_grants where true;
  insert into trunkline.queue_grants
  select * from jsonb_populate_recordset(null::trunkline.queue_grants, p_setup -> 'queue_grants');
  delete from trunkline.topic_grants where true;
  insert into trunkline.topic_grants
  select * from jsonb_populate_recordset(null::trunkline.topic_grants, p_setup -> 'topic_grants');
  -- Otherwise the next upgrade would take these roles for new ones, and give them what was revoked.
  delete from trunkline.initialized_roles where true;
  insert into trunkline.initialized_roles (role_name, role_id, recorded_in)
  select role_name, role_id, trunkline._installation_id() from trunkline._managed_roles();

  for v_statement in
    select format(case when present is null then 'grant %s to %I' else 'revoke %s from %I' end, clause, role_name)
    from jsonb_to_recordset(p_setup -> 'privileges') as wanted (clause text, role_name name)
    full join trunkline._list_privileges() as present using (clause, role_name)
    where (present is null or wanted is null) and to_regrole(quote_ident(role_name)) is not null
      -- The coordinator's schema may have objects of the user.
      and (present is not null or case split_part(clause, ' ', 3)
        when 'schema' then true
        when 'routine' then to_regprocedure(substring(clause from 'trunkline[.].*')) is not null
        else to_regclass(substring(clause from 'trunkline[.].*')) is not null
      end)
  loop
    execute v_statement;
  end loop;

  -- The owner may not be allowed to grant a role, and another role's REVOKE would not remove its grant.
  select pair into v_missing
  from jsonb_array_elements(p_setup -> 'members') as pair
  where pg_has_role(to_regrole(quote_ident(pair ->> 1)), to_regrole(quote_ident(pair ->> 0)), 'usage') is not true;
  if found then
    raise exception 'The role % is a member of % only on the coordinator. Grant that there again, so that Citus copies it.',
      v_missing ->> 1, v_missing ->> 0;
  end if;
end
$$;
