-- Cancels a run of a job's schedule whose attempt has just ended, if a newer run has been sent and an older one is
-- unfinished. It would otherwise wait as a third until the next due time. The caller has locked the message.
create or replace function trunkline._cancel_if_surplus_run(p_queue trunkline.queues, p_id bigint, p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  if trunkline._is_surplus_run(p_queue, p_id) then
    perform trunkline._delete_selected_batch(p_queue, array[p_id], false, p_now, false);
  end if;
end
$$;
