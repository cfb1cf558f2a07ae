-- The figures of queue_objective. A period consists of whole minutes, or of whole hours where the history is hourly.
-- One that includes the present minute also gets what maintenance has not stored yet, so that a message that has just
-- left the queue is not missing from the report.

-- Returns how many of a queue's messages have been due for longer than p_within.
create or replace function trunkline._count_overdue(
  p_queue trunkline.queues, p_within interval, p_now timestamptz, out overdue bigint, out is_estimate boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_stored constant bigint := (select added - removed from trunkline._queue_totals(p_queue.id));
begin
  overdue := 0;
  is_estimate := false;
  if v_stored <= 0 then
    return;
  end if;
  -- This spares a large queue that is on time. The age can be too low, so the result is not certain.
  if v_stored > 10000 then
    is_estimate := true;
    if (trunkline._oldest_due_age(p_queue.id, p_now) > p_within) is not true then
      return;
    end if;
  end if;
  select
    case
      -- The oldest message is overdue, even if the sample has missed it.
      when bool_or(message.is_estimate) then greatest(sum(weight) filter (where p_now - due_at > p_within), 1)
      -- Subtracting includes the expired messages that maintenance has not removed yet.
      else v_stored - count(*) filter (where p_now - due_at <= p_within)
    end,
    coalesce(bool_or(message.is_estimate), false)
  into overdue, is_estimate
  from trunkline._weighted_backlog(p_queue, p_now) as message;
end
$$;

-- Returns the rows of a queue's history. unchanged_until is when the figures of the previous row were last seen to
-- hold. Timings have been recorded for as long as timeouts have. Inlined.
create or replace function trunkline._objective_samples(p_account_id text, p_queue_name text)
returns table (
  sampled_at timestamptz,
  unit text,
  unchanged_until timestamptz,
  due bigint,
  oldest_due_age interval,
  outcomes trunkline.outcomes,
  has_timings boolean
)
language sql
stable
begin atomic
  select sampled_at, unit, unchanged_until, visible + in_flight, oldest_due_age, outcomes, timed_out is not null
  from (
    select
      account_id, queue_name, sampled_at, 'minute' as unit, unchanged_until, visible, in_flight, oldest_due_age,
      outcomes, timed_out, is_merged
    from trunkline.queue_statistics
    union all
    select
      account_id, queue_name, sampled_at, 'hour', sampled_at - elapsed, visible, in_flight, oldest_due_age,
      outcomes, timed_out, null
    from trunkline.hourly_statistics
  ) as history
  where account_id = p_account_id and queue_name = p_queue_name and is_merged is null;
end;

-- Returns how many messages were overdue at the end of a past period, or null if that is unknown.
--
-- A sample has only the age of the oldest message. It tells the number if that message was on time, or if the sample
-- has stood for so long that all its messages were overdue. But an outage of the consumers can stop maintenance too,
-- and the last sample then looks healthy. So a zero is checked against what was recorded after the period.
create or replace function trunkline._past_overdue(
  p_account_id text, p_queue_name text, p_queue_id bigint, p_until timestamptz, p_within interval, p_now timestamptz
)
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_last record;
  v_next record;
  v_has_stood boolean;
begin
  select * into v_last
  from trunkline._objective_samples(p_account_id, p_queue_name)
  where sampled_at < p_until + interval '1 hour' and date_trunc(unit, sampled_at, 'UTC') < p_until
  order by sampled_at desc
  limit 1;
  select * into v_next
  from trunkline._objective_samples(p_account_id, p_queue_name)
  where sampled_at >= p_until and date_trunc(unit, sampled_at, 'UTC') >= p_until
  order by sampled_at
  limit 1;
  -- The present stands in for the next sample.
  if not found then
    v_next.sampled_at := p_now;
    if p_queue_id is not null then
      v_next.oldest_due_age := trunkline._oldest_due_age(p_queue_id, p_now);
      v_next.unchanged_until := (
        select p_now
        from trunkline.queue_statistics as sample, trunkline._queue_totals(p_queue_id) as totals
        where sample.account_id = p_account_id and sample.queue_name = p_queue_name
          and sample.sampled_at = v_last.sampled_at and sample.queue_id = p_queue_id and sample.delayed = 0
          and (sample.added_total, sample.removed_total) = (totals.added, totals.removed)
      );
    end if;
  end if;
  v_has_stood := coalesce(v_next.unchanged_until > p_until - interval '1 minute', false);

  if v_last.due > 0 then
    if v_has_stood and least(v_next.unchanged_until, p_until) - v_last.sampled_at > p_within then
      return v_last.due;
    -- As in backlog_history, a sample ages only by the whole minutes that had no new one.
    elsif (
      v_last.oldest_due_age + date_trunc('minute', greatest(p_until - v_last.sampled_at, interval '0')) <= p_within
    ) is not true then
      return null;
    end if;
  end if;

  if v_next.oldest_due_age - (v_next.sampled_at - p_until) > p_within then
    return null;
  end if;
  -- If maintenance missed the end of the period, an overdue message can have left before the next sample. A delete can
  -- be as early as the start of its minute or hour.
  if not v_has_stood and (
    (v_next.outcomes).dead_lettered + (v_next.outcomes).expired > 0
    or exists (
      select
      from trunkline.timing_statistics as stored,
        date_trunc(case when stored.is_hourly then 'hour' else 'minute' end, stored.recorded_at, 'UTC') as started_at,
        unnest(stored.buckets, stored.latency) as part (bucket, latency)
      where stored.account_id = p_account_id and stored.queue_name = p_queue_name
        and stored.recorded_at >= p_until and stored.recorded_at < v_next.sampled_at + interval '1 minute'
        and started_at >= p_until and part.latency > 0
        and trunkline._middle_of_bucket(part.bucket) - (started_at - p_until) > p_within
    )
  ) then
    return null;
  end if;
  return 0;
end
$$;

-- Returns the row of queue_objective, or none if neither p_within nor the queue's tag gives a time. It runs as the
-- owner, because the console calls it with its own privileges.
create or replace function trunkline._queue_objective(
  p_account_id text, p_queue_name text, p_since timestamptz, p_until timestamptz, p_within interval
)
returns table (
  on_time bigint,
  late bigint,
  failed bigint,
  overdue bigint,
  share_on_time double precision,
  is_estimate boolean
)
language plpgsql
stable
rows 1
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
declare
  v_now constant timestamptz := clock_timestamp();
  v_since constant timestamptz := coalesce(p_since, '-infinity');
  v_until constant timestamptz := coalesce(p_until, 'infinity');
  v_queue constant trunkline.queues := (
    select queue from trunkline.queues as queue where account_id = p_account_id and name = p_queue_name
  );
  v_within constant interval := coalesce(
    p_within, make_interval(secs => nullif(trunkline._finish_within_seconds(v_queue.tags), 'infinity'))
  );
  v_has_ended constant boolean := v_until <= date_trunc('minute', v_now, 'UTC');
  v_live_id constant bigint := case when not v_has_ended then v_queue.id end;
  v_horizon constant trunkline.commit_horizon := (
    select horizon from trunkline.commit_horizon as horizon order by version desc limit 1
  );
  v_lacks_latencies boolean;
begin
  is_estimate := false;
  if v_within is null then
    return;
  elsif v_since > v_now or v_since >= v_until then
    return query select 0::bigint, 0::bigint, 0::bigint, 0::bigint, null::double precision, false;
    return;
  end if;

  select
    coalesce(sum(latency) filter (where trunkline._middle_of_bucket(bucket) <= v_within), 0),
    coalesce(sum(latency) filter (where trunkline._middle_of_bucket(bucket) > v_within), 0),
    sum(waiting) > coalesce(sum(latency), 0)
  into on_time, late, v_lacks_latencies
  from (
    select bucket, sum(waiting) as waiting, sum(latency) as latency
    from (
      select bucket, waiting, latency from trunkline._timing_buckets(p_account_id, p_queue_name, p_since, p_until)
      union all
      -- The latency is the third of each message's timings.
      select trunkline._timing_bucket(timing.seconds), 1, case when timing.has_latency then 1 end
      from (
        select timings, cardinality(timings) / removed as width
        from trunkline.count_deltas
        where (queue_id, id) > (v_live_id, v_horizon.horizon_delta_id) and queue_id <= v_live_id and timings is not null
          and not trunkline._is_timed(id, timed_by, v_horizon.timed_through, v_horizon.timed_snapshot)
        offset 0
      ) as delta
      cross join lateral (
        select seconds, delta.width = 3 as has_latency
        from unnest(delta.timings) with ordinality as listed (seconds, place)
        where place % delta.width = 0
      ) as timing
    ) as part
    group by bucket
  ) as histogram;

  select
    coalesce(sum((outcomes).dead_lettered + (outcomes).expired), 0),
    v_lacks_latencies or bool_or(not has_timings and (outcomes).deleted is distinct from 0)
  into failed, v_lacks_latencies
  from trunkline._objective_samples(p_account_id, p_queue_name)
  where sampled_at >= date_trunc('hour', v_since, 'UTC') and sampled_at < v_until + interval '1 hour'
    and sampled_at >= date_trunc(unit, v_since, 'UTC') and date_trunc(unit, sampled_at, 'UTC') < v_until;
  -- The share of the remaining messages would overstate the misses.
  if v_lacks_latencies then
    on_time := null;
    late := null;
  end if;

  if v_has_ended then
    overdue := trunkline._past_overdue(p_account_id, p_queue_name, v_queue.id, v_until, v_within, v_now);
  elsif v_queue.id is null then
    overdue := 0;
  else
    select * into overdue, is_estimate from trunkline._count_overdue(v_queue, v_within, least(v_until, v_now));
    failed := failed + (
      select (own.outcomes).dead_lettered + (own.outcomes).expired
      from trunkline._unsampled_outcomes(
        v_queue, (select progress from trunkline._latest_progress(v_queue.id)), trunkline._latest_statistics(v_queue)
      ) as own
    );
  end if;
  share_on_time := on_time::double precision / nullif(on_time + late + failed + overdue, 0);
  return next;
end
$$;
