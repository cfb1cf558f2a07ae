create or replace function trunkline._mark_job_schedule(p_name text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  -- A schedule removes itself when its cron never fires again.
  v_tid constant tid := trunkline._schedule_tid(trunkline._lock_schedule(p_name, p_is_optional => true));
begin
  update trunkline.schedules set is_job = true, changed_at = clock_timestamp() where ctid = v_tid;
end
$$;

-- Creates or replaces the schedule that a job has under a key, and returns the time of its next run.
create or replace function trunkline._schedule_job(
  p_queue_name text,
  p_name text,
  p_key text,
  p_body text,
  p_cron text,
  p_time_zone text,
  p_group_id text default null,
  p_attributes jsonb default null,
  p_owner text default null
)
returns timestamptz
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'send');
  v_new trunkline.schedules := trunkline._accept_schedule(
    p_name, p_queue_name, null, p_body, p_cron, null, p_time_zone, null, p_attributes,
    coalesce(p_group_id, case when v_queue.is_fifo then trunkline._group_of_key(v_queue, p_key) end), null
  );
begin
  v_new.is_job := true;
  return trunkline._store_schedule(trunkline._with_schedule_owner(v_new, p_owner));
end
$$;
