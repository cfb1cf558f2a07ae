-- Up to 0.6.0, queue_backlog called this for all its figures. Scripts that give a role direct grants on the view name it.
create or replace function trunkline._report_backlog(p_queue_id bigint, p_now timestamptz)
returns table (
  visible bigint,
  in_flight bigint,
  delayed bigint,
  oldest_visible_age interval,
  oldest_in_flight_age interval,
  dead_letters_waiting bigint,
  in_per_minute numeric,
  out_per_minute numeric,
  estimated_drain_time interval
)
language plpgsql
stable
-- The default estimate of 1,000 rows would make the view costly enough for JIT compilation.
rows 1
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
declare
  v_queue trunkline.queues := trunkline._require_queue(p_queue_id);
  v_oldest_visible_at timestamptz := trunkline._oldest_message(
    p_queue_id, trunkline._message_low_water_mark(v_queue), p_now
  );
begin
  return query
  select
    counts.visible,
    counts.in_flight,
    counts.delayed,
    p_now - v_oldest_visible_at,
    p_now - (
      select min(in_flight.received_at)
      from trunkline._report_in_flight(p_queue_id, p_now) as in_flight
    ),
    (
      select greatest(dead.added - dead.removed, 0)
      from trunkline.queues as target
      cross join lateral trunkline._queue_totals(target.id) as dead
      where target.account_id = split_part(v_queue.dead_letter_target_arn, ':', 5)
        and target.name = split_part(v_queue.dead_letter_target_arn, ':', 6)
    ),
    round(rate.incoming, 2),
    round(rate.outgoing, 2),
    case
      when stored.messages = 0 then interval '0'
      when rate.outgoing > rate.incoming
        then make_interval(secs => round(60 * stored.messages / (rate.outgoing - rate.incoming))::double precision)
    end
  from trunkline._queue_counts(p_queue_id, p_now) as counts
  cross join trunkline._queue_totals(p_queue_id) as totals
  cross join lateral (select counts.visible + counts.in_flight + counts.delayed as messages) as stored
  left join lateral (
    select
      60 * (totals.added - since.added) / extract(epoch from p_now - since.known_at) as incoming,
      60 * (totals.removed - since.removed) / extract(epoch from p_now - since.known_at) as outgoing
    from trunkline._rate_baseline(v_queue, totals.added, totals.removed, p_now) as since
  ) as rate on true;
end
$$;

-- Up to 0.19.0, queue_backlog and _count_jobs called this. Scripts that give a role direct grants on the view name it.
create or replace function trunkline._report_counts(
  p_queue_id bigint, p_now timestamptz, out visible bigint, out in_flight bigint, out delayed bigint
)
language sql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
  select * from trunkline._queue_counts(p_queue_id, p_now)
$$;
