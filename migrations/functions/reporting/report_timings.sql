-- Returns the percentiles of all stored minutes and hours that overlap a period. A null bound leaves that end open.
create or replace function trunkline._queue_timings(
  p_account_id text,
  p_queue_name text,
  p_since timestamptz,
  p_until timestamptz
)
returns table (
  message_count bigint,
  waiting_p50 interval,
  waiting_p95 interval,
  waiting_p99 interval,
  processing_p50 interval,
  processing_p95 interval,
  processing_p99 interval
)
language plpgsql
stable
rows 1
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_since constant timestamptz := coalesce(p_since, '-infinity');
  v_until constant timestamptz := coalesce(p_until, 'infinity');
begin
  return query
  select
    coalesce(max(total), 0)::bigint,
    min(duration) filter (where waiting >= 0.5 * total),
    min(duration) filter (where waiting >= 0.95 * total),
    min(duration) filter (where waiting >= 0.99 * total),
    min(duration) filter (where processing >= 0.5 * total),
    min(duration) filter (where processing >= 0.95 * total),
    min(duration) filter (where processing >= 0.99 * total)
  from (
    select
      trunkline._middle_of_bucket(part.bucket) as duration,
      sum(sum(part.waiting)) over (order by part.bucket) as waiting,
      sum(sum(part.processing)) over (order by part.bucket) as processing,
      sum(sum(part.waiting)) over () as total
    from trunkline.timing_statistics as stored,
      lateral (select case when stored.is_hourly then 'hour' else 'minute' end) as period (unit),
      unnest(stored.buckets, stored.waiting, stored.processing) as part (bucket, waiting, processing)
    where stored.queue_name = p_queue_name and stored.account_id = p_account_id
      and stored.recorded_at >= date_trunc('hour', v_since, 'UTC') and stored.recorded_at < v_until + interval '1 hour'
      and stored.recorded_at >= date_trunc(period.unit, v_since, 'UTC')
      and date_trunc(period.unit, stored.recorded_at, 'UTC') < v_until
    group by part.bucket
  ) as running;
end
$$;
