-- Returns whether the message that a schedule sends matches a filter of json, text and group.
create or replace function trunkline._schedule_matches(p_schedule trunkline.schedules, p_filter jsonb)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_schedule.is_job and p_schedule.group_id is null and p_filter ?| '{group,text}' then
    select trunkline._group_of_key(queue, trunkline._key_of_job_schedule(p_schedule.name, queue.name))
    into p_schedule.group_id
    from trunkline.queues as queue
    where queue.account_id = p_schedule.account_id and queue.name = p_schedule.queue_name;
  end if;
  -- The filter text matches a part of a subject, as it does of an error.
  return trunkline._matches_erasure(p_filter, null, p_schedule.body, null, p_schedule.group_id, null, p_schedule.subject);
end
$$;

-- Deletes and returns the matching schedules of the queues whose names match a pattern, even if those no longer exist.
-- A topic's messages can reach any queue, so only the pattern * covers the schedules of topics.
create or replace function trunkline._erase_schedules(p_account_id text, p_pattern text, p_filter jsonb)
returns setof trunkline.schedules
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_custom_plan set lock_timeout = '2s'
as $$
declare
  v_target record;
  v_name text;
  v_schedule trunkline.schedules;
begin
  for v_target in
    select queue_name, created_by, array_agg(name order by name) filter (
      -- The first test is inlined, so it compiles the filter json once for all rows.
      where trunkline._matches_filter(p_filter - '{group,text}'::text[], null, body, null, null, null, null)
        and trunkline._schedule_matches(schedule, p_filter || '{"match": "parts"}')
    ) as names
    from trunkline.schedules as schedule
    where account_id = p_account_id and coalesce(trunkline._matches_grant(queue_name, p_pattern), p_pattern = '*')
    group by queue_name, created_by
    order by queue_name, created_by
  loop
    -- This does not depend on a match, or the error would reveal what a schedule contains.
    if not trunkline._may_read_schedule(v_target.created_by, p_account_id, v_target.queue_name) then
      perform trunkline._require_privilege(p_account_id, coalesce(v_target.queue_name, '*'), 'peek');
    end if;
    foreach v_name in array coalesce(v_target.names, '{}') loop
      -- The error for a part of a word reveals something too, so it comes after that check.
      select * into v_schedule from trunkline.schedules where account_id = p_account_id and name = v_name;
      continue when not trunkline._schedule_matches(v_schedule, p_filter);
      v_schedule := trunkline._lock_schedule(v_name, p_is_optional => true);
      continue when v_schedule.name is null or not trunkline._schedule_matches(v_schedule, p_filter);
      perform trunkline.delete_schedule(v_name);
      return next v_schedule;
    end loop;
  end loop;
end
$$;
