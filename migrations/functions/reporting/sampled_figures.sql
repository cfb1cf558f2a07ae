-- The figures of queues over time, for the console. They come in steps of p_step_seconds, which count from 1970. A step
-- has the last sample in it. A step without a sample is left out, because its figures are as in the one before; the
-- step before p_first_step has the latest sample of all earlier ones.

-- Returns the steps of one queue.
create or replace function trunkline._sampled_figures(
  p_account_id text,
  p_queue_name text,
  p_first_step bigint,
  p_step_seconds integer
)
returns table (
  step bigint,
  queue_id bigint,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  added bigint,
  removed bigint,
  -- When the oldest visible message outside paused groups became visible. Without one it means nothing.
  -- If all are paused, it is a finite time in the future, which every release plots as no wait.
  visible_from timestamptz
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
declare
  v_start constant timestamptz := to_timestamp(p_first_step * p_step_seconds);
begin
  return query
  (
    select
      p_first_step - 1, sample.queue_id, sample.visible, sample.in_flight, sample.delayed, sample.added_total,
      sample.removed_total, nullif(least(coalesce(sample.unpaused_from, sample.visible_from), '3000-01-01'), '-infinity')
    from trunkline.queue_statistics as sample
    where sample.account_id = p_account_id and sample.queue_name = p_queue_name and sample.sampled_at < v_start
    order by sample.sampled_at desc
    limit 1
  )
  union all
  (
    select distinct on (taken.step)
      taken.step, sample.queue_id, sample.visible, sample.in_flight, sample.delayed, sample.added_total,
      sample.removed_total, nullif(least(coalesce(sample.unpaused_from, sample.visible_from), '3000-01-01'), '-infinity')
    from trunkline.queue_statistics as sample
    cross join lateral (select floor(date_part('epoch', sample.sampled_at) / p_step_seconds)::bigint as step) as taken
    where sample.account_id = p_account_id and sample.queue_name = p_queue_name and sample.sampled_at >= v_start
    order by taken.step, sample.sampled_at desc
  )
  order by 1;
end
$$;

-- Returns the visible messages of many queues as objects of steps. When a step has several samples its key occurs as
-- often, and the last one counts, as JSON.parse has it. To sort them out here would take most of the time.
create or replace function trunkline._sampled_visible(
  p_account_id text,
  p_queue_names text[],
  p_first_step bigint,
  p_step_seconds integer
)
returns table (queue_name text, visible json)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
declare
  v_start constant timestamptz := to_timestamp(p_first_step * p_step_seconds);
begin
  return query
  select given.name, json_object_agg(listed.step, listed.visible)
  from unnest(p_queue_names) as given (name)
  cross join lateral (
    (
      select p_first_step - 1 as step, sample.visible
      from trunkline.queue_statistics as sample
      where sample.account_id = p_account_id and sample.queue_name = given.name and sample.sampled_at < v_start
      order by sample.sampled_at desc
      limit 1
    )
    union all
    (
      select floor(date_part('epoch', sample.sampled_at) / p_step_seconds)::bigint, sample.visible
      from trunkline.queue_statistics as sample
      where sample.account_id = p_account_id and sample.queue_name = given.name and sample.sampled_at >= v_start
      order by sample.sampled_at
    )
  ) as listed
  group by given.name;
end
$$;
