-- Returns whether a queue holds the notices for a job's onFailed, or did so before a deploy removed that.
create or replace function trunkline._is_hook(p_queue trunkline.queues)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_stem constant text := substring(p_queue.name from '^(.+)-on-failed$');
begin
  if v_stem is null then
    return false;
  end if;
  return exists (
    select from trunkline.queues as job
    where job.account_id = p_queue.account_id and job.name in (v_stem, regexp_replace(v_stem, '-fifo$', '.fifo'))
      and trunkline._notice_queue_name(job) = p_queue.name
  );
end
$$;
