-- Clears the way for the current functions and views. Whatever can be replaced in place stays, so that grants and
-- users' objects that depend on it survive.
lock table trunkline.queues in access exclusive mode;

do $$
declare
  v_changed constant name[] := '{
    change_message_visibility, change_message_visibility_batch, create_queue, message_peek, receive_message,
    send_message, send_message_batch, set_queue_attributes
  }';
  v_unchanged constant name[] := '{
    delete_message, delete_message_batch, delete_message_batch_or_ignore, delete_message_or_ignore, delete_queue,
    get_queue_attributes, list_queues, purge_queue
  }';
  v_view regclass;
begin
  -- Read by privileges.sql. Unlike a temporary table, a setting needs no privilege.
  perform set_config('trunkline.format_1_callers', coalesce(jsonb_agg(caller), '[]')::text, true)
  from (
    select grantee.rolname as role_name, array_agg(function.proname) as function_names
    from pg_proc as function
    cross join aclexplode(function.proacl) as granted
    join pg_roles as grantee on grantee.oid = granted.grantee and grantee.oid <> function.proowner
    where function.pronamespace = 'trunkline'::regnamespace and function.proname = any (v_changed || v_unchanged)
    group by grantee.rolname
  ) as caller;
  perform set_config('trunkline.format_1_readers', coalesce(array_agg(distinct granted.grantee), '{}')::text, true)
  from pg_proc as function
  cross join aclexplode(function.proacl) as granted
  where function.pronamespace = 'trunkline'::regnamespace
    and starts_with(function.proname, '_report_')
    and granted.grantee not in (0, function.proowner);

  -- A placeholder with the same columns detaches each view from the old functions and tables.
  foreach v_view in array '{
    trunkline.in_flight_messages, trunkline.message_group_backlog, trunkline.queue_backlog, trunkline.queue_history
  }'::regclass[] loop
    execute format('create or replace view %s as select %s', v_view, (
      select string_agg(
        format(
          'null::%s %s as %I',
          format_type(atttypid, atttypmod), 'collate ' || nullif(attcollation, 0)::regcollation, attname
        ),
        ', ' order by attnum
      )
      from pg_attribute
      where attrelid = v_view
    ));
  end loop;

  execute (
    select 'drop function ' || string_agg(function.oid::regprocedure::text, ', ')
    from pg_proc as function
    where function.pronamespace = 'trunkline'::regnamespace
      and (
        function.proname = any (v_changed)
        or starts_with(function.proname, '_') and (
          function.proname in (select name from trunkline.installed_functions)
          -- The list is empty after a schema-only dump.
          or not exists (select from trunkline.installed_functions)
        )
      )
  );
end
$$;

drop table trunkline.installed_functions;
