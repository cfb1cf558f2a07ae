-- Returns by how many messages a minute a backlog has been falling in its latest samples, or null if it has not.
--
-- One fall can be a growing queue's pause between two bursts, so it takes two, unless the fall directly follows the
-- only burst and the consumers were already at work. The first fall may have begun in mid-minute, and is left out if
-- there are later ones. The median ignores a stall, during which no samples are written.
create or replace function trunkline._backlog_fall_per_minute(p_queue trunkline.queues, p_now timestamptz)
returns double precision
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_change record;
  -- The latest comes first.
  v_falls double precision[] := '{}';
  v_is_falling boolean := true;
  v_arrivals bigint[] := '{}';
  v_removals bigint[] := '{}';
begin
  for v_change in
    select
      sampled_at,
      date_part('epoch', sampled_at - lead(sampled_at) over earlier) / 60 as minutes,
      added_total - lead(added_total) over earlier as added,
      removed_total - lead(removed_total) over earlier as removed
    from (
      select queue_id, sampled_at, added_total, removed_total
      from trunkline.queue_statistics
      where account_id = p_queue.account_id and queue_name = p_queue.name and sampled_at <= p_now
      order by sampled_at desc
      limit 6
    ) as latest
    where queue_id = p_queue.id
    window earlier as (order by sampled_at desc)
  loop
    exit when v_change.minutes is null or v_change.sampled_at < p_now - interval '5 minutes';
    v_is_falling := v_is_falling and v_change.removed > v_change.added;
    if v_is_falling then
      v_falls := v_falls || (v_change.removed - v_change.added) / v_change.minutes;
    end if;
    v_arrivals := v_arrivals || v_change.added;
    v_removals := v_removals || v_change.removed;
  end loop;

  if cardinality(v_falls) > 1 then
    return (select percentile_disc(0.5) within group (order by fall desc) from unnest(trim_array(v_falls, 1)) as fall);
  end if;
  return case
    when v_arrivals[2] > 0 and v_removals[2] > 0 and cardinality(array_remove(v_arrivals, 0)) = 1 then v_falls[1]
  end;
end
$$;

-- Returns the time until a queue is empty, or null. p_by_rates is the estimate of _report_rates, which takes a recent
-- burst for continuing arrivals, so the latest samples come first.
create or replace function trunkline._report_drain_time(p_queue_id bigint, p_by_rates interval, p_now timestamptz)
returns interval
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_fall constant double precision := trunkline._backlog_fall_per_minute(trunkline._require_queue(p_queue_id), p_now);
  v_estimate interval := p_by_rates;
begin
  if v_fall is not null then
    select make_interval(secs => round(60 * (added - removed) / v_fall)) into v_estimate
    from trunkline._queue_totals(p_queue_id);
  end if;
  return case when v_estimate is not null and trunkline._report_is_draining(p_queue_id, p_now) then v_estimate end;
end
$$;
