-- Returns how many hidden messages of a queue are counted one by one when somebody asks for its figures. These are more
-- than may be in flight on AWS, so that clients find the numbers exact.
create or replace function trunkline._max_counted_hidden()
returns bigint
language sql
immutable
parallel safe
begin atomic
  select 150000::bigint;
end;

-- Adds the unfolded deltas to a queue's latest row in queue_progress (null: never used).
create or replace function trunkline._progress_totals(p_queue_id bigint, p_progress trunkline.queue_progress)
returns table (added bigint, removed bigint, moved_in bigint, moved_out bigint, expired bigint)
language sql
stable
begin atomic
  select
    coalesce((p_progress).added, 0) + coalesce(sum(delta.added), 0)::bigint as added,
    coalesce((p_progress).removed, 0) + coalesce(sum(delta.removed), 0)::bigint as removed,
    coalesce((p_progress).moved_in, 0)
      + coalesce(sum(delta.added) filter (where delta.cause = 'moved'), 0)::bigint as moved_in,
    coalesce((p_progress).moved_out, 0)
      + coalesce(sum(delta.removed) filter (where delta.cause in ('moved', 'dead_lettered')), 0)::bigint as moved_out,
    coalesce((p_progress).expired, 0)
      + coalesce(sum(delta.removed) filter (where delta.cause = 'expired'), 0)::bigint as expired
  from trunkline.count_deltas as delta
  -- A range, which only the primary key can serve. The other index would pass the deltas of all queues for each.
  where (delta.queue_id, delta.id) > (p_queue_id, coalesce((p_progress).folded_through, 0))
    and delta.queue_id <= p_queue_id;
end;

-- Returns the newer of a queue's two samples of hidden messages, in queue_progress and queue_statistics. Always one
-- row. visible_from comes from the statistics.
create or replace function trunkline._latest_sample(p_queue trunkline.queues, p_progress trunkline.queue_progress)
returns table (in_flight bigint, delayed bigint, sampled_at timestamptz, visible_from timestamptz)
language sql
stable
begin atomic
  select
    case when sample.sampled_at > folded.sampled_at then sample.in_flight else folded.in_flight end,
    case when sample.sampled_at > folded.sampled_at then sample.delayed else folded.delayed end,
    greatest(sample.sampled_at, folded.sampled_at),
    sample.visible_from
  from (
    select
      coalesce((p_progress).in_flight_sample, 0) as in_flight,
      coalesce((p_progress).hidden_sample - (p_progress).in_flight_sample, 0) as delayed,
      coalesce((p_progress).sampled_at, '-infinity') as sampled_at
  ) as folded
  left join lateral (
    select latest.queue_id, latest.in_flight, latest.delayed, latest.sampled_at, latest.visible_from
    from trunkline.queue_statistics as latest
    where latest.account_id = (p_queue).account_id and latest.queue_name = (p_queue).name
    order by latest.sampled_at desc
    limit 1
  ) as sample on sample.queue_id = (p_queue).id;
end;

-- Splits the stored messages by state. A sample may include messages that have since been deleted, so it is clamped.
create or replace function trunkline._counts_by_state(p_stored bigint, p_in_flight bigint, p_delayed bigint)
returns table (visible bigint, in_flight bigint, delayed bigint)
language sql
immutable
begin atomic
  select
    greatest(p_stored - p_delayed - p_in_flight, 0),
    greatest(least(p_in_flight, p_stored), 0),
    greatest(least(p_delayed, p_stored - p_in_flight), 0);
end;

-- Returns how many messages of a queue are visible, in flight and delayed. The sum is exact for the snapshot of the
-- statement. Expired messages count as visible until they are removed.
--
-- Costs the same for any backlog: the sum comes from folded and unfolded deltas, and hidden messages are only
-- counted where they are not too many. Otherwise their numbers are those of the latest sample, which is about a minute
-- old at most.
create or replace function trunkline._queue_counts(p_queue_id bigint, p_now timestamptz default null)
returns table (visible bigint, in_flight bigint, delayed bigint)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_stored bigint;
  v_in_flight bigint;
  v_delayed bigint;
begin
  select totals.added - totals.removed into v_stored from trunkline._queue_totals(p_queue_id) as totals;
  if v_stored > trunkline._max_counted_hidden() then
    select sample.in_flight, sample.delayed into v_in_flight, v_delayed
    from trunkline.queues as queue
    left join trunkline._latest_progress(p_queue_id) as latest on true
    cross join lateral trunkline._latest_sample(queue, latest.progress) as sample
    where queue.id = p_queue_id
      and sample.sampled_at between v_now - interval '2 minutes' and v_now
      and sample.in_flight + sample.delayed > trunkline._max_counted_hidden();
  end if;
  if v_in_flight is null then
    select counted.in_flight, counted.hidden - counted.in_flight into v_in_flight, v_delayed
    from trunkline._count_hidden_messages(p_queue_id, v_now) as counted;
  end if;
  return query select * from trunkline._counts_by_state(v_stored, v_in_flight, v_delayed);
end
$$;

-- Returns how many messages were ever added to the present contents of a queue, and how many were removed: deleted,
-- expired, or moved to another queue. moved_in, moved_out and expired are parts of the two. Exact for the snapshot of
-- the statement. Costs the same for any backlog.
create or replace function trunkline._queue_totals(p_queue_id bigint)
returns table (added bigint, removed bigint, moved_in bigint, moved_out bigint, expired bigint)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue_id));
begin
  return query select * from trunkline._progress_totals(p_queue_id, v_progress);
end
$$;

-- Lets an inlined function of this file call _count_hidden_messages, which another file defines.
create or replace function trunkline._recount_hidden(p_queue_id bigint, p_now timestamptz)
returns table (in_flight bigint, hidden bigint, retrying bigint)
language plpgsql
stable
rows 1
set search_path = pg_catalog, pg_temp
as $$
begin
  return query select * from trunkline._count_hidden_messages(p_queue_id, p_now);
end
$$;

-- Counts a queue's hidden messages if maintenance has stopped taking samples, as it does with the last worker. Returns
-- no row otherwise, or if p_sampled_hidden is null or too high. Inlined.
create or replace function trunkline._count_unsampled(p_queue_id bigint, p_sampled_hidden bigint, p_now timestamptz)
returns table (in_flight bigint, delayed bigint, retrying bigint)
language sql
stable
begin atomic
  select counted.in_flight, counted.hidden - counted.in_flight, counted.retrying
  from trunkline._recount_hidden(p_queue_id, p_now) as counted
  where p_sampled_hidden <= trunkline._max_counted_hidden()
    and coalesce(
      (select state.last_run_at from trunkline.maintenance_state as state order by state.version desc limit 1)
        < p_now - interval '90 seconds',
      -- If maintenance has never run, zero stands for a missing sample.
      p_sampled_hidden = 0
    )
  -- This makes the condition a filter that precedes the call.
  offset 0;
end;

-- Returns the figures of a queue, by its latest row in queue_progress (null: never used). Becomes part of the statement
-- that calls it, because a call for each of a thousand queues would take longer than all else.
--
-- Costs the same for any backlog, also of hidden messages: their numbers are those of the latest sample, at most about
-- a minute old. Only _count_unsampled is an exception. All other figures are of this instant.
--
-- p_receive_start is where receives from a standard queue start. Where the messages of a FIFO queue start is in its
-- latest sample; _message_low_water_mark has the reason.
create or replace function trunkline._queue_figures(
  p_queue trunkline.queues,
  p_progress trunkline.queue_progress,
  p_receive_start timestamptz,
  p_now timestamptz
)
returns table (
  visible bigint,
  in_flight bigint,
  delayed bigint,
  added bigint,
  removed bigint,
  moved_in bigint,
  moved_out bigint,
  expired bigint,
  oldest_visible_at timestamptz
)
language sql
stable
begin atomic
  select
    counts.visible,
    counts.in_flight,
    counts.delayed,
    totals.added,
    totals.removed,
    totals.moved_in,
    totals.moved_out,
    totals.expired,
    (
      select message.visible_at
      from trunkline.messages as message
      where message.queue_id = (p_queue).id
        and message.visible_at > '-infinity'
        and message.visible_at >= coalesce(
          case when (p_queue).is_fifo then sample.visible_from else p_receive_start end, '-infinity'
        )
        and message.visible_at <= p_now
      order by message.visible_at
      limit 1
    )
  from trunkline._progress_totals((p_queue).id, p_progress) as totals
  cross join trunkline._latest_sample(p_queue, p_progress) as sample
  left join lateral trunkline._count_unsampled(
    (p_queue).id,
    case
      -- Until maintenance has run, only the queue's size bounds the cost of counting.
      when totals.added - totals.removed > trunkline._max_counted_hidden()
        and (select last_run_at from trunkline.maintenance_state order by version desc limit 1) is null then null
      when totals.added > totals.removed then sample.in_flight + sample.delayed
    end,
    p_now
  ) as counted on true
  cross join lateral trunkline._counts_by_state(
    totals.added - totals.removed, coalesce(counted.in_flight, sample.in_flight), coalesce(counted.delayed, sample.delayed)
  ) as counts;
end;
