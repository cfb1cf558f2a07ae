-- Records an action on a recurring schedule. Those that send once are ordinary traffic.
create or replace function trunkline._record_schedule_event(
  p_schedule trunkline.schedules,
  p_action text,
  p_details jsonb default '{}'
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_schedule.cron is not null then
    perform trunkline._record_event(
      p_schedule.account_id,
      p_schedule.queue_name,
      p_action,
      jsonb_strip_nulls(jsonb_build_object('schedule_name', p_schedule.name, 'topic_name', p_schedule.topic_name))
        || p_details
    );
  end if;
end
$$;

create or replace function trunkline._schedule_settings(p_schedule trunkline.schedules)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case when p_schedule.name is not null then jsonb_build_object(
    'queue_name', p_schedule.queue_name,
    'topic_name', p_schedule.topic_name,
    'cron', p_schedule.cron,
    'time_zone', p_schedule.time_zone,
    'missed_runs', p_schedule.missed_runs,
    'owner', coalesce(p_schedule.created_by, current_user::text),
    'message', jsonb_build_array(p_schedule.body, p_schedule.attributes, p_schedule.group_id, p_schedule.subject)
  ) end;
end
$$;

-- Records what storing a schedule has changed. p_old is null for a new one.
create or replace function trunkline._record_schedule_changes(
  p_old trunkline.schedules,
  p_new trunkline.schedules,
  p_action text
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_changes jsonb;
begin
  if p_old.cron is null and p_new.cron is null then
    return;
  end if;
  v_changes := trunkline._changes_between(
    trunkline._schedule_settings(p_old), trunkline._schedule_settings(p_new), '{message}'
  );
  if v_changes is null then
    return;
  end if;
  -- A queue that loses a recurring schedule gets the event too.
  if p_new.cron is null or p_old.queue_name is distinct from p_new.queue_name then
    perform trunkline._record_schedule_event(p_old, p_action, v_changes);
  end if;
  perform trunkline._record_schedule_event(p_new, p_action, v_changes);
end
$$;
