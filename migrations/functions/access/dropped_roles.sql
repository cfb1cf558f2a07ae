-- Returns a text that tells this installation from its dumps and logical copies. Returns null on a subscriber, whose
-- grants are its publisher's business.
create or replace function trunkline._installation_id()
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_table_id constant text := 'trunkline.initialized_roles'::regclass::oid;
begin
  if 'trunkline.queue_grants'::regclass in (select srrelid from pg_subscription_rel) then
    return null;
  -- Two new clusters can give a table the same OID. An administrator may have revoked this function.
  elsif has_function_privilege('pg_control_system()', 'execute') then
    return (pg_control_system()).system_identifier || '/' || v_table_id;
  end if;
  return v_table_id;
end
$$;

-- Removes the grants of roles that have been dropped. They are stored by name, so a new role would inherit them.
-- Whoever replaces a row of initialized_roles calls this first.
create or replace function trunkline._forget_dropped_roles()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_here constant text := trunkline._installation_id();
begin
  -- Unlike to_regrole, pg_roles has the same snapshot as the table.
  with dropped as (
    delete from trunkline.initialized_roles
    where role_name in (
      select role_name
      from trunkline.initialized_roles
      where recorded_in = v_here and not exists (select from pg_roles where oid = role_id)
      for update skip locked
    )
    returning role_name
  ),
  topics as (
    delete from trunkline.topic_grants where role_name in (select role_name from dropped)
  )
  delete from trunkline.queue_grants where role_name in (select role_name from dropped);

  -- After a restore or pg_upgrade, a row becomes this installation's if its role has kept its OID or its privileges.
  update trunkline.initialized_roles
  set recorded_in = v_here, role_id = to_regrole(quote_ident(role_name))
  where role_name in (
    select role_name
    from trunkline.initialized_roles
    where coalesce(recorded_in, '') <> v_here and (
      to_regrole(quote_ident(role_name)) = role_id
      or to_regrole(quote_ident(role_name)) in (
        select grantee from pg_namespace, aclexplode(nspacl) where nspname = 'trunkline'
      )
    )
    for update skip locked
  );

  -- Grants have no OID or a wrong one after an upgrade or a restore, and on a new node of a cluster.
  update trunkline.queue_grants
  set role_id = to_regrole(quote_ident(role_name))
  where v_here is not null and (role_name, account_id, queue_name_pattern) in (
    select role_name, account_id, queue_name_pattern
    from trunkline.queue_grants
    where coalesce(role_id, 0) <> to_regrole(quote_ident(role_name)) and not trunkline._was_dropped(role_name)
    for update skip locked
  );
end
$$;
