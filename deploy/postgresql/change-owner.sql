-- Gives Trunkline's schema and all its contents to the role trunkline. See docs/reference/privileges.md.
do $$
declare
  item text;
begin
  for item in
    select name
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
    where schema_id = 'trunkline'::regnamespace
    order by step
  loop
    execute format('alter %s owner to trunkline', item);
  end loop;
end
$$;
