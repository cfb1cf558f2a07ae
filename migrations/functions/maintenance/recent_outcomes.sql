-- Returns a queue's outcomes in the samples after p_since, and those that no sample has yet.
create or replace function trunkline._recent_outcomes(p_queue trunkline.queues, p_since timestamptz)
returns trunkline.outcomes
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_latest trunkline.queue_statistics;
  v_sampled trunkline.outcomes;
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue.id));
begin
  select * into v_latest
  from trunkline.queue_statistics
  where account_id = p_queue.account_id and queue_name = p_queue.name
  order by sampled_at desc
  limit 1;
  if v_latest.sampled_at > p_since then
    select sum(sent), sum(deleted), sum(failed), sum(dead_lettered), sum(expired), sum(discarded) into v_sampled
    from trunkline.queue_history
    where account_id = p_queue.account_id and queue_name = p_queue.name and sampled_at > p_since;
  end if;
  return (
    select trunkline._add_outcomes(v_sampled, own.outcomes)
    from trunkline._unsampled_outcomes(p_queue, v_progress, v_latest) as own
  );
end
$$;

-- Returns the same for timeouts.
create or replace function trunkline._recent_timeouts(p_queue trunkline.queues, p_since timestamptz)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_latest constant trunkline.queue_statistics := trunkline._latest_statistics(p_queue);
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue.id));
begin
  return (select unsampled from trunkline._timeout_totals(p_queue.id, v_progress, v_latest)) + (
    select coalesce(sum(timed_out), 0)
    from trunkline.queue_history
    where account_id = p_queue.account_id and queue_name = p_queue.name and sampled_at > p_since
      and v_latest.sampled_at > p_since
  );
end
$$;
