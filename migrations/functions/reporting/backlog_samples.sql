-- Returns a queue's samples and hourly rows in a period, and the last of each before it, in no particular order.
--
-- A merged sample repeats its hourly row, so it has no outcomes here. A stalled queue still needs it, because it has
-- visible_from and outlasts that row.
create or replace function trunkline._backlog_samples(
  p_account_id text,
  p_queue_name text,
  p_since timestamptz,
  p_until timestamptz
)
returns table (
  sampled_at timestamptz,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  peak_visible bigint,
  visible_from timestamptz,
  is_hourly boolean,
  outcomes trunkline.outcomes,
  timed_out bigint
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_last_sample_at constant timestamptz := (
    select sampled_at
    from trunkline.queue_statistics
    where account_id = p_account_id and queue_name = p_queue_name and sampled_at < p_since
    order by sampled_at desc
    limit 1
  );
  v_last_hour_at constant timestamptz := (
    select sampled_at
    from trunkline.hourly_statistics
    where account_id = p_account_id and queue_name = p_queue_name and sampled_at < p_since
    order by sampled_at desc
    limit 1
  );
begin
  return query
  select
    sampled_at, visible, in_flight, delayed, visible, coalesce(unpaused_from, visible_from), is_merged is not null,
    case when is_merged is null then outcomes end,
    case when is_merged is null then timed_out end
  from trunkline.queue_statistics
  where account_id = p_account_id and queue_name = p_queue_name
    and sampled_at >= coalesce(v_last_sample_at, p_since) and sampled_at < p_until
  union all
  select sampled_at, visible, in_flight, delayed, coalesce(peak_visible, visible), null, true, outcomes, timed_out
  from trunkline.hourly_statistics
  where account_id = p_account_id and queue_name = p_queue_name
    and sampled_at >= coalesce(v_last_hour_at, p_since) and sampled_at < p_until;
end
$$;
