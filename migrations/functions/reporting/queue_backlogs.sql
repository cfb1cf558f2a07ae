-- Returns the backlogs of those of the named queues that are in this database. Like the console's list of queues it
-- uses _queue_figures, and it finds each queue by its name.
create or replace function trunkline._queue_backlogs(p_account_id text, p_queue_names text[])
returns table (
  queue_name text,
  policy text,
  tags jsonb,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  oldest_visible_seconds double precision
)
language sql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
  select
    (found.queue).name,
    (found.queue).policy,
    (found.queue).tags,
    figures.visible,
    figures.in_flight,
    figures.delayed,
    extract(epoch from statement_timestamp() - figures.oldest_visible_at)::double precision
  from unnest(p_queue_names) as named (name)
  cross join lateral (
    select queue
    from trunkline.queues as queue
    where queue.account_id = p_account_id and queue.name = named.name and queue.forwards_to is null
    limit 1
  ) as found
  left join trunkline._latest_progress((found.queue).id) as latest on true
  cross join lateral trunkline._queue_figures(
    found.queue,
    latest.progress,
    trunkline._receive_start(latest.progress, (found.queue).message_retention_seconds),
    statement_timestamp()
  ) as figures
$$;
