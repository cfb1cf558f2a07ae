-- Gives Trunkline's schemas on one node to the role trunkline_owner. See docs/operations/citus.md.
do $$
declare
  item record;
begin
  for item in
    select schema_id = to_regnamespace('trunkline_citus') as is_shared, name
    from (
      select oid, 1, 'schema ' || nspname from pg_namespace
      union all
      select relnamespace, case relkind when 'S' then 3 else 2 end, 'table ' || oid::regclass
      from pg_class where relkind in ('r', 'p', 'v', 'S')
      union all
      select pronamespace, 4, 'routine ' || oid::regprocedure from pg_proc
      union all
      select typnamespace, 5, 'type ' || oid::regtype
      from pg_type where typtype in ('d', 'e') or typrelid in (select oid from pg_class where relkind = 'c')
    ) as object (schema_id, step, name)
    where schema_id = 'trunkline'::regnamespace or schema_id = to_regnamespace('trunkline_citus') and citus_is_coordinator()
    order by step
  loop
    perform set_config('citus.enable_ddl_propagation', (item.is_shared is true)::text, true);
    execute format('alter %s owner to trunkline_owner', item.name);
  end loop;
end
$$;
