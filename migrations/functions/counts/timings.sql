-- A delete puts its messages' timings into its count delta. The next fold or the next sample of the history, whichever
-- comes first, adds them to the histograms of that minute.

-- Returns the seconds that a message waited, was processed, and took in all, if it is deleted now. Inlined.
-- The last counts from _due_at, which is spelled out for a message in flight: calling it costs a delete 2% more.
create or replace function trunkline._timings(
  p_sent_at timestamptz,
  p_first_received_at timestamptz,
  p_received_at timestamptz,
  p_waited real,
  p_dead_lettered_at timestamptz default null,
  p_inherited_due_at timestamptz default null
)
returns real[]
language sql
volatile
return array[
  coalesce(p_waited, date_part('epoch', p_first_received_at - p_sent_at)::real),
  date_part('epoch', clock_timestamp() - p_received_at)::real,
  date_part('epoch', clock_timestamp() - coalesce(
    p_inherited_due_at, p_dead_lettered_at, p_first_received_at - p_waited * interval '1 second', p_sent_at
  ))::real
];

-- Eight buckets per doubling put each time within 4.5 % of its bucket's middle. Inlined.
create or replace function trunkline._timing_bucket(p_seconds double precision)
returns smallint
language sql
immutable
return (ln(greatest(p_seconds, 0.000001)) * (8 / ln(2::double precision)))::smallint;

create or replace function trunkline._middle_of_bucket(p_bucket smallint)
returns interval
language sql
immutable
return make_interval(secs => 2 ^ (p_bucket / 8::double precision));

-- Adds histograms to the stored ones of the same queue and minute or hour. No two of them may belong to the same row.
-- The caller's advisory lock excludes others.
create or replace function trunkline._add_timings(p_timings trunkline.timing_statistics[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  with given as materialized (
    select added.*, (
      select ctid from trunkline.timing_statistics
      where queue_name = added.queue_name and account_id = added.account_id and is_hourly = added.is_hourly
        and recorded_at >= date_bin(length, added.recorded_at, 'epoch')
        and recorded_at < date_bin(length, added.recorded_at, 'epoch') + length
      order by recorded_at desc
      limit 1
    ) as tid
    from unnest(p_timings) as added,
      lateral (select case when added.is_hourly then interval '1 hour' else '1 minute' end as length) as period
  ),
  updated as (
    update trunkline.timing_statistics as stored
    set recorded_at = greatest(stored.recorded_at, given.recorded_at), (buckets, waiting, processing, latency) = (
      select array_agg(merged.bucket), array_agg(merged.waiting), array_agg(merged.processing), array_agg(merged.latency)
      from (
        select
          part.bucket,
          sum(part.waiting)::integer as waiting,
          sum(part.processing)::integer as processing,
          coalesce(sum(part.latency), 0)::integer as latency
        from (
          select * from unnest(stored.buckets, stored.waiting, stored.processing, stored.latency)
          union all
          select * from unnest(given.buckets, given.waiting, given.processing, given.latency)
        ) as part (bucket, waiting, processing, latency)
        group by part.bucket
      ) as merged
    )
    from given
    where stored.ctid = given.tid
  )
  insert into trunkline.timing_statistics (
    account_id, queue_name, recorded_at, is_hourly, buckets, waiting, processing, latency
  )
  select account_id, queue_name, recorded_at, is_hourly, buckets, waiting, processing, latency
  from given
  where tid is null;
end
$$;

-- Returns whether a sample has stored the timings of a delta already. Inlined.
--
-- The last test is for a delta that was copied from another cluster, whose transaction ID can lie in the future here.
create or replace function trunkline._is_timed(p_id bigint, p_timed_by xid8, p_through bigint, p_snapshot pg_snapshot)
returns boolean
language sql
stable
return p_id <= coalesce(p_through, 0) and (
  p_timed_by is null
  or pg_visible_in_snapshot(p_timed_by, p_snapshot)
  or p_timed_by >= pg_snapshot_xmax(pg_current_snapshot())
);

-- Returns the histograms of the count deltas after p_after up to p_through, without the timings that are stored already.
create or replace function trunkline._new_timings(p_after bigint, p_through bigint, p_now timestamptz)
returns trunkline.timing_statistics[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_horizon constant trunkline.commit_horizon := (
    select horizon from trunkline.commit_horizon as horizon order by version desc limit 1
  );
begin
  return array(
    select row(
      queue.account_id, queue.name, p_now, false, array_agg(bucket), array_agg(waiting), array_agg(processing),
      array_agg(latency)
    )::trunkline.timing_statistics
    from (
      select
        queue_id,
        trunkline._timing_bucket(seconds) as bucket,
        count(*) filter (where place = 0)::integer as waiting,
        count(*) filter (where place = 1)::integer as processing,
        count(*) filter (where place = 2)::integer as latency
      from (
        select queue_id, unnest(timings) as seconds, generate_series(0, numbers - 1) % (numbers / removed) as place
        from (
          -- A delta from before 3.0.0 has two numbers for each message, and no latency. Without `offset 0`, a large
          -- array would be fetched again for each of its numbers.
          select queue_id, timings, removed, cardinality(timings) as numbers
          from trunkline.count_deltas
          where id > p_after and id <= p_through and timings is not null
            and not trunkline._is_timed(id, timed_by, v_horizon.timed_through, v_horizon.timed_snapshot)
          offset 0
        ) as delta
      ) as timing
      group by 1, 2
    ) as counted
    -- Like the history, the timings outlive a purge or a deletion.
    cross join lateral (
      select account_id, name from trunkline.queues where id = counted.queue_id
      union all
      select account_id, queue_name from trunkline.former_queues where queue_id = counted.queue_id
      limit 1
    ) as queue
    group by queue.account_id, queue.name
  );
end
$$;

-- Stores the timings of the count deltas after p_after up to p_through, which are about to be folded.
create or replace function trunkline._fold_timings(p_after bigint, p_through bigint, p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_timings constant trunkline.timing_statistics[] := trunkline._new_timings(p_after, p_through, p_now);
begin
  if v_timings <> '{}' then
    perform trunkline._add_timings(v_timings);
  end if;
end
$$;

-- Stores the timings of all committed deltas, since an open transaction can keep them from being folded for hours. The
-- snapshot that it leaves in commit_horizon tells later samples and folds which deltas it has seen.
create or replace function trunkline._sample_timings(p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_seen record;
begin
  perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
  -- These must come from one statement, and so from one snapshot.
  select
    horizon.version,
    last.id as last_id,
    pg_current_snapshot() as snapshot,
    trunkline._new_timings(horizon.horizon_delta_id, last.id, p_now) as timings
  into v_seen
  from (select * from trunkline.commit_horizon order by version desc limit 1) as horizon
  cross join lateral (select max(id) as id from trunkline.count_deltas where id > horizon.horizon_delta_id) as last;
  if v_seen.timings <> '{}' then
    perform trunkline._add_timings(v_seen.timings);
    update trunkline.commit_horizon
    set version = version + 1, timed_through = v_seen.last_id, timed_snapshot = v_seen.snapshot
    where version = v_seen.version;
  end if;
end
$$;
