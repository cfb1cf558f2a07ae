-- Returns the buckets of all stored minutes and hours that overlap a period. A null bound leaves that end open. Inlined.
create or replace function trunkline._timing_buckets(
  p_account_id text,
  p_queue_name text,
  p_since timestamptz,
  p_until timestamptz
)
returns table (bucket smallint, waiting integer, processing integer, latency integer)
language sql
stable
begin atomic
  select part.bucket, part.waiting, part.processing, part.latency
  from trunkline.timing_statistics as stored,
    lateral (select case when stored.is_hourly then 'hour' else 'minute' end) as period (unit),
    unnest(stored.buckets, stored.waiting, stored.processing, stored.latency)
      as part (bucket, waiting, processing, latency)
  where stored.queue_name = p_queue_name and stored.account_id = p_account_id
    and stored.recorded_at >= date_trunc('hour', coalesce(p_since, '-infinity'), 'UTC')
    and stored.recorded_at < coalesce(p_until, 'infinity') + interval '1 hour'
    and stored.recorded_at >= date_trunc(period.unit, coalesce(p_since, '-infinity'), 'UTC')
    and date_trunc(period.unit, stored.recorded_at, 'UTC') < coalesce(p_until, 'infinity');
end;

-- Returns the percentiles of waiting and processing in a period.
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
    from trunkline._timing_buckets(p_account_id, p_queue_name, p_since, p_until) as part
    group by part.bucket
  ) as running;
end
$$;

-- Returns the latencies of a period. Even the count is null if all its messages were deleted before 3.0.0.
create or replace function trunkline._queue_latency(
  p_account_id text,
  p_queue_name text,
  p_since timestamptz,
  p_until timestamptz,
  p_within interval default null
)
returns table (message_count bigint, p50 interval, p95 interval, p99 interval, share_within double precision)
language plpgsql
stable
rows 1
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  return query
  select
    case when count(*) = 0 then 0 else max(total)::bigint end,
    min(duration) filter (where messages >= 0.5 * total),
    min(duration) filter (where messages >= 0.95 * total),
    min(duration) filter (where messages >= 0.99 * total),
    case
      when p_within is not null
        then coalesce(max(messages) filter (where duration <= p_within), 0)::double precision / max(total)
    end
  from (
    select
      trunkline._middle_of_bucket(part.bucket) as duration,
      sum(sum(part.latency)) over (order by part.bucket) as messages,
      nullif(sum(sum(part.latency)) over (), 0) as total
    from trunkline._timing_buckets(p_account_id, p_queue_name, p_since, p_until) as part
    group by part.bucket
  ) as running;
end
$$;
