-- A job's schedule that cannot send leaves no message that could be late, so queue_problems reports it by itself.

-- Returns the queues that have a failing schedule of a job. It reads one schedule of each.
create or replace function trunkline._report_failing_schedule_queues()
returns setof bigint
language plpgsql
stable
rows 10
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_account_id text := '';
  v_queue_name text := '';
begin
  loop
    select account_id, queue_name into v_account_id, v_queue_name
    from trunkline.schedules
    where failing_since is not null and is_job and (account_id, queue_name) > (v_account_id, v_queue_name)
    order by account_id, queue_name
    limit 1;
    exit when not found;
    return query select id from trunkline.queues where account_id = v_account_id and name = v_queue_name;
  end loop;
end
$$;

-- Returns a row for the schedule of a job that has been failing longest. Most locks are brief, so a schedule that waits
-- for one counts only after two minutes.
create or replace function trunkline._report_failing_schedule(p_account_id text, p_queue_name text, p_now timestamptz)
returns table (since timestamptz, detail text)
language plpgsql
stable
rows 1
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return query
  select failing_since, format('The schedule %s cannot send. %s', name, last_error)
  from (
    select name, is_blocked, failing_since, last_error
    from trunkline.schedules
    where failing_since is not null and is_job and account_id = p_account_id and queue_name = p_queue_name
    order by is_blocked, failing_since
    limit 1
  ) as oldest
  where not is_blocked or failing_since < p_now - interval '2 minutes';
end
$$;
