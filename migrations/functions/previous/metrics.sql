-- Servers up to 0.11.0 call this instead of _metrics_of_queues.
create or replace function trunkline._queue_counters(p_max_queues integer, p_now timestamptz default null)
returns table (
  account_id text,
  queue_name text,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  sent bigint,
  deleted bigint,
  expired bigint,
  moved_in bigint,
  moved_out bigint,
  oldest_visible_age interval,
  failed bigint,
  dead_lettered bigint,
  discarded bigint
)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select
    account_id, queue_name, visible, in_flight, delayed, sent, deleted, expired, moved_in, moved_out,
    oldest_visible_age, failed, dead_lettered, discarded
  from trunkline._metrics_of_queues(p_max_queues, p_now)
$$;

-- Servers up to 0.7.0 call these for their metrics and console.

create or replace function trunkline._queue_metrics(p_max_queues integer, p_now timestamptz default null)
returns table (
  account_id text,
  queue_name text,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  sent bigint,
  deleted bigint,
  expired bigint,
  moved_in bigint,
  moved_out bigint,
  oldest_visible_age interval
)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select
    account_id, queue_name, visible, in_flight, delayed, sent, deleted + discarded, expired, moved_in, moved_out,
    oldest_visible_age
  from trunkline._queue_counters(p_max_queues, p_now)
$$;

-- Counts the p_limit messages that arrived last in a queue by the queue that dead-lettered them, or '' for none. No
-- index has the source, since every send would pay for it.
create or replace function trunkline._count_by_source(p_queue trunkline.queues, p_limit integer)
returns json
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_from constant timestamptz := trunkline._message_low_water_mark(p_queue);
  v_sent_after constant timestamptz := clock_timestamp() - make_interval(secs => (p_queue).message_retention_seconds);
begin
  return (
    select coalesce(json_object_agg(source, messages), '{}')
    from (
      select coalesce(split_part(dead_letter_source_arn, ':', 6), '') as source, count(*) as messages
      from (
        select dead_letter_source_arn, sent_at
        from trunkline.messages
        where queue_id = (p_queue).id and visible_at > '-infinity' and visible_at >= v_from
        order by visible_at desc
        limit p_limit
      ) as scanned
      where sent_at > v_sent_after
      group by 1
    ) as grouped
  );
end
$$;
