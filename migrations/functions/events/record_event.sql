-- Names the person or access key for whom a server or command makes the changes of this transaction. The setting is
-- local, so it cannot reach another client of a pooler. Batches of one repair pass the same p_operation_id.
create or replace function trunkline._act_for(p_actor text, p_source text, p_operation_id text default null)
returns text
language sql
return set_config('trunkline.acting_for', array[
  trunkline._shorten(p_actor, 300), p_source, p_operation_id
]::text, true);

-- Adds an event in the caller's transaction. The details must contain no message contents, policies or tag values,
-- which the reporting role cannot otherwise read.
create or replace function trunkline._record_event(
  p_account_id text,
  p_queue_name text,
  p_action text,
  p_details jsonb default '{}'
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set array_nulls = on
as $$
declare
  v_caller constant name := trunkline._caller();
  v_is_routed constant boolean := trunkline._is_routed_here();
  v_acting text[];
begin
  -- Migrations make such changes, and may then drop or truncate the tables, which a pending trigger event would prevent.
  -- Schedules change no messages, and requests create them, whose bell should ring at the commit.
  if p_action not like '%schedule%' then
    set constraints trunkline.ring_bell immediate;
  end if;
  -- Detours and retired forwarding queues are internal.
  if starts_with(p_account_id, '/') then
    return;
  end if;
  -- Any role can change the setting, so it only counts for one that could also write to the table.
  if pg_has_role(v_caller, current_user, 'usage') or has_table_privilege(v_caller, 'trunkline.event_log', 'insert') then
    v_acting := nullif(current_setting('trunkline.acting_for', true), '');
  end if;
  insert into trunkline.event_log as event (
    id, occurred_at, account_id, queue_name, action, actor, source, login_role, application_name, details
  )
  values (
    coalesce(v_acting[3]::uuid, gen_random_uuid()), clock_timestamp(), p_account_id, p_queue_name, p_action,
    coalesce(v_acting[1], v_caller), coalesce(v_acting[2], 'sql'),
    case when v_is_routed then current_setting('trunkline.caller_login', true) else session_user end,
    nullif(current_setting(case when v_is_routed then 'trunkline.caller_application' else 'application_name' end, true), ''),
    p_details
  )
  on conflict (id) do update
  set details = event.details || jsonb_build_object(
    'message_count', (event.details -> 'message_count')::bigint + (excluded.details -> 'message_count')::bigint
  );
end
$$;

-- Records a repair, unless it has changed no message.
create or replace function trunkline._record_repair(
  p_queue trunkline.queues,
  p_action text,
  p_message_count bigint,
  p_destination_name text default null
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_message_count > 0 then
    perform trunkline._record_event((p_queue).account_id, (p_queue).name, p_action, jsonb_strip_nulls(
      jsonb_build_object('message_count', p_message_count, 'destination_queue_name', p_destination_name)
    ));
  end if;
end
$$;

-- Returns {"changes": {name: {"from": ..., "to": ...}}} for the members that differ, or null if none does. The members
-- in p_hidden are listed without their values.
create or replace function trunkline._changes_between(p_old jsonb, p_new jsonb, p_hidden text[] default '{}')
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select jsonb_build_object('changes', jsonb_object_agg(
      name,
      case when name = any (p_hidden) then '{}' else jsonb_build_object('from', earlier.value, 'to', later.value) end
    ))
    from jsonb_each(jsonb_strip_nulls(p_old)) as earlier (name, value)
    full join jsonb_each(jsonb_strip_nulls(p_new)) as later (name, value) using (name)
    where earlier.value is distinct from later.value
    having count(*) > 0
  );
end
$$;

-- Records the settings of a queue that differ, if any do.
create or replace function trunkline._record_changes(
  p_queue trunkline.queues,
  p_action text,
  p_old jsonb,
  p_new jsonb,
  p_hidden text[] default '{}'
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_changes constant jsonb := trunkline._changes_between(p_old, p_new, p_hidden);
begin
  if v_changes is not null then
    perform trunkline._record_event((p_queue).account_id, (p_queue).name, p_action, v_changes);
  end if;
end
$$;
