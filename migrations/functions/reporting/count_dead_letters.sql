-- Computes dead_letter_reasons for the next 5,000 messages of a queue, for the console. Cursors work as in a search.
create or replace function trunkline._count_dead_letters(
  p_queue trunkline.queues,
  p_cursor text,
  out reasons json,
  out examined integer,
  out next_cursor text
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_max_examined constant integer := 5000;
  v_range constant int8range := trunkline._search_range(trunkline._search_source(p_queue, null, now()), p_cursor);
  v_sent_after constant timestamptz := clock_timestamp() - make_interval(secs => (p_queue).message_retention_seconds);
begin
  with scanned as materialized (
    select
      id,
      sent_at,
      split_part(dead_letter_source_arn, ':', 6) as source,
      trunkline._last_error(last_error, attributes) as error,
      coalesce(dead_lettered_at, least(received_at, visible_at)) as arrived_at
    from trunkline.messages
    where queue_id = (p_queue).id and id >= lower(v_range) and id < upper(v_range)
    order by id
    limit v_max_examined
  ),
  grouped as (
    select
      source,
      trunkline._failure_reason(error) as reason,
      count(*),
      trunkline._iso_time(min(arrived_at)) as "firstAt",
      trunkline._iso_time(max(arrived_at)) as "lastAt"
    from scanned
    where source is not null and sent_at > v_sent_after
    group by source, reason
  )
  select
    (select coalesce(json_agg(grouped), '[]') from grouped),
    count(*),
    case when count(*) = v_max_examined then nullif(int8range(max(id) + 1, upper(v_range)), 'empty') end
  into reasons, examined, next_cursor
  from scanned;
end
$$;
