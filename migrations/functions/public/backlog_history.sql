-- Returns a queue's backlog and outcomes for each step of a period, including the steps in which nothing changed. Like
-- queue_history, it outlives the queue, and serves whoever may execute it.
create or replace function trunkline.backlog_history(
  queue_name text,
  since timestamptz default statement_timestamp() - interval '1 hour',
  until timestamptz default null,
  step interval default interval '1 minute'
)
returns table (
  starts_at timestamptz,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  peak_visible bigint,
  oldest_visible_age interval,
  sent bigint,
  deleted bigint,
  failed bigint,
  dead_lettered bigint,
  expired bigint,
  discarded bigint,
  timed_out bigint
)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
as $$
#variable_conflict use_column
declare
  v_max_steps constant integer := 50000;
  v_now constant timestamptz := clock_timestamp();
  v_until constant timestamptz := least(until, v_now);
  v_step_seconds constant numeric := 60 * ceil(extract(epoch from step) / 60);
  -- Steps are numbered from the Unix epoch, so that the session's time zone cannot change their length.
  v_first numeric;
  v_last numeric;
  v_known_until timestamptz;
begin
  if since is null or step is null then
    raise exception 'The request must contain the parameter %.', case when since is null then 'since' else 'step' end
      using errcode = 'TQ013';
  elsif v_step_seconds <= 0 or date_trunc('month', step) <> interval '0' then
    raise exception 'Value % for parameter step is invalid. Reason: Must be positive, without months or years.', step
      using errcode = 'TQ012';
  elsif since >= v_until then
    return;
  end if;
  v_first := floor(extract(epoch from since) / v_step_seconds);
  v_last := ceil(extract(epoch from v_until) / v_step_seconds) - 1;
  if v_last - v_first >= v_max_steps then
    raise exception 'The period has more than % steps. Choose a longer step or a shorter period.', v_max_steps
      using errcode = 'TQ012';
  end if;
  v_known_until := coalesce((select last_run_at from trunkline.maintenance_status where is_overdue), v_now);

  return query
  with samples as (
    select greatest(floor(extract(epoch from sample.sampled_at) / v_step_seconds), v_first - 1) as number, sample.*
    -- The outer join yields a row without counts, which covers the steps before the first sample.
    from (values (false), (true)) as part (has_samples)
    left join trunkline._backlog_samples(
      trunkline._account_id(),
      queue_name,
      to_timestamp(v_first * v_step_seconds),
      to_timestamp(least((v_last + 1) * v_step_seconds, extract(epoch from v_now)))
    ) as sample on part.has_samples
  ),
  sampled_steps as (
    select distinct on (number)
      number, sampled_at, visible, in_flight, delayed, visible_from, is_hourly,
      min(sampled_at) over same_step as first_sampled_at,
      max(peak_visible) over same_step as peak_visible,
      sum((outcomes).sent) over same_step as sent,
      sum((outcomes).deleted) over same_step as deleted,
      sum((outcomes).failed) over same_step as failed,
      sum((outcomes).dead_lettered) over same_step as dead_lettered,
      sum((outcomes).expired) over same_step as expired,
      sum((outcomes).discarded) over same_step as discarded,
      sum(timed_out) over same_step as timed_out
    from samples
    window same_step as (partition by number)
    order by number, sampled_at desc nulls last, visible_from nulls last
  ),
  spans as (
    select *, lag(visible) over in_order as visible_before, lead(number, 1, v_last + 1) over in_order as next_number
    from sampled_steps
    window in_order as (order by number)
  )
  select
    starts_at,
    case when is_known then visible end,
    case when is_known then in_flight end,
    case when is_known then delayed end,
    case
      when is_known and is_sampled
        then greatest(peak_visible, case when first_sampled_at > starts_at then visible_before end)
      when is_known then visible
    end,
    case
      when is_known and visible > 0 and visible_from > '-infinity' and not (is_sampled and is_hourly)
        then aged_until - least(visible_from, aged_until)
    end,
    coalesce(case when is_sampled then sent end, 0)::bigint,
    coalesce(case when is_sampled then deleted end, 0)::bigint,
    coalesce(case when is_sampled then failed end, 0)::bigint,
    coalesce(case when is_sampled then dead_lettered end, 0)::bigint,
    coalesce(case when is_sampled then expired end, 0)::bigint,
    coalesce(case when is_sampled then discarded end, 0)::bigint,
    coalesce(case when is_sampled then timed_out end, 0)::bigint
  from spans as span
  -- Each span generates its own steps, because a join with all steps could be planned as a quadratic loop.
  cross join generate_series(greatest(span.number, v_first), span.next_number - 1) as covered (number)
  cross join to_timestamp(covered.number * v_step_seconds) as starts_at
  cross join lateral (
    select
      covered.number = span.number as is_sampled,
      starts_at <= v_known_until as is_known,
      -- As in the console, a sample ages by whole steps.
      least(starts_at + make_interval(secs => mod(extract(epoch from sampled_at), v_step_seconds)), v_now) as aged_until
  ) as this_step
  order by covered.number;
end
$$;
