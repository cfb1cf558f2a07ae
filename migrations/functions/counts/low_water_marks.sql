-- Returns the low-water marks of a queue. visible_from is where receives may start: at the oldest message that has not
-- expired, or at the oldest group of a FIFO queue. emptied_from is the time of the oldest emptied group of a FIFO
-- queue. It searches from the given marks on, and returns null for what it does not find up to p_horizon_at.
--
-- It passes p_max_expired expired messages of a standard queue, and those with the same visible_at as the last. When
-- there are more, visible_from is right after that time, and has_more is true.
create or replace function trunkline._low_water_marks(
  p_queue trunkline.queues,
  p_horizon_at timestamptz,
  p_visible_from timestamptz,
  p_emptied_from timestamptz,
  p_max_expired integer
)
returns table (visible_from timestamptz, emptied_from timestamptz, has_more boolean)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_expired_by constant timestamptz := p_horizon_at - make_interval(secs => (p_queue).message_retention_seconds);
  v_sent_at timestamptz;
begin
  has_more := false;
  if not (p_queue).is_fifo then
    select message.visible_at, message.sent_at into visible_from, v_sent_at
    from trunkline.messages as message
    where message.queue_id = (p_queue).id
      and message.visible_at > '-infinity'
      and message.visible_at >= p_visible_from
      and message.visible_at <= p_horizon_at
    order by message.visible_at
    limit 1;
    if not found or v_sent_at > v_expired_by then
      return next;
      return;
    end if;
    -- The dead rows before the first message need not be passed again.
    p_visible_from := visible_from;
    visible_from := (
      select examined.visible_at
      from (
        select message.visible_at, message.sent_at
        from trunkline.messages as message
        where message.queue_id = (p_queue).id
          and message.visible_at > '-infinity'
          and message.visible_at >= p_visible_from
          and message.visible_at <= p_horizon_at
        order by message.visible_at
        fetch first p_max_expired rows with ties
      ) as examined
      where examined.sent_at > v_expired_by
      order by examined.visible_at
      limit 1
    );
    if visible_from is null then
      visible_from := (
        select least(message.visible_at + interval '1 microsecond', p_horizon_at)
        from trunkline.messages as message
        where message.queue_id = (p_queue).id
          and message.visible_at > '-infinity'
          and message.visible_at >= p_visible_from
          and message.visible_at <= p_horizon_at
        order by message.visible_at
        offset p_max_expired - 1
        limit 1
      );
      has_more := visible_from is not null;
    end if;
    return next;
    return;
  end if;

  visible_from := trunkline._oldest_ready_group((p_queue).id, p_visible_from, p_horizon_at);
  emptied_from := (
    select emptied.emptied_at
    from trunkline.message_groups as emptied
    where emptied.queue_id = (p_queue).id
      and not emptied.is_confirmed_empty
      and emptied.emptied_at >= p_emptied_from
      and emptied.emptied_at <= p_horizon_at
    order by emptied.emptied_at
    limit 1
  );
  return next;
end
$$;

-- Returns where a receive from a standard queue starts, by the queue's row in queue_progress. A mark that has passed
-- expired messages does not hold when the retention has been made longer since, because they can be received again.
-- Becomes part of the statement that calls it, so it has no settings of its own.
create or replace function trunkline._receive_start(p_progress trunkline.queue_progress, p_retention_seconds integer)
returns timestamptz
language sql
immutable
parallel safe
begin atomic
  select case
    when (p_progress).retention_seconds < p_retention_seconds then '-infinity'
    else coalesce((p_progress).visible_from, '-infinity')
  end;
end;

-- Returns the low-water mark of the preferred messages of a queue: the earliest visible_at of one, searched from
-- p_from on, or p_horizon_at if there is none before it. Like the other marks it keeps receives from the index entries
-- of messages that are gone (_advance_commit_horizon). A receive that starts too late loses nothing, since it then
-- takes messages of the whole queue.
create or replace function trunkline._preferred_low_water_mark(
  p_queue_id bigint,
  p_from timestamptz,
  p_horizon_at timestamptz
)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return coalesce(
    (
      select message.visible_at
      from trunkline.messages as message
      where message.queue_id = p_queue_id
        and message.is_preferred
        and message.visible_at >= coalesce(p_from, '-infinity')
        and message.visible_at <= p_horizon_at
      order by message.visible_at
      limit 1
    ),
    p_horizon_at
  );
end
$$;

-- Lowers the mark to the visible_at of a message that has become preferred. It waits for a run of
-- _advance_commit_horizon, which waits for no message.
create or replace function trunkline._lower_preferred_mark(p_queue_id bigint, p_visible_at timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
  update trunkline.queue_progress as progress
  set version = progress.version + 1, preferred_from = p_visible_at
  where progress.queue_id = p_queue_id and progress.preferred_from > p_visible_at;
end
$$;

-- Returns the low-water mark of the messages that were given back, advanced from p_from up to the commit horizon. A
-- queue without a mark gets one only if it has such a message.
create or replace function trunkline._given_back_low_water_mark(
  p_queue_id bigint,
  p_from timestamptz,
  p_horizon_at timestamptz
)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_first constant timestamptz := (
    select message.visible_at
    from trunkline.messages as message
    where message.queue_id = p_queue_id and message.precedence = 0
      and message.visible_at >= coalesce(p_from, '-infinity')
    order by message.visible_at
    limit 1
  );
begin
  return case when coalesce(v_first, p_from) is not null then least(v_first, p_horizon_at) end;
end
$$;

-- Returns the low-water marks of the priority levels 1 and 2, advanced from p_from up to the commit horizon.
create or replace function trunkline._priority_low_water_marks(
  p_queue_id bigint,
  p_from timestamptz[],
  p_horizon_at timestamptz
)
returns timestamptz[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return array(
    select coalesce(
      (
        select message.visible_at
        from trunkline.messages as message
        where message.queue_id = p_queue_id and message.precedence = raised.level
          and message.visible_at between coalesce(p_from[raised.level], '-infinity') and p_horizon_at
        order by message.visible_at
        limit 1
      ),
      p_horizon_at
    )
    from (values (1), (2)) as raised (level)
  );
end
$$;

-- Gives a queue the mark of the messages that were given back, so that its receives look for them from now on. Only the
-- first call for a queue writes. It waits only briefly for a run of _advance_commit_horizon, because a later fold starts
-- the mark too.
create or replace function trunkline._start_given_back_mark(p_queue_id bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if (select (progress).given_back_from from trunkline._latest_progress(p_queue_id)) is not null then
    return;
  end if;
  for v_tries_left in reverse 20..0 loop
    exit when pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
    if v_tries_left = 0 then
      return;
    end if;
    perform pg_sleep(0.01);
  end loop;
  update trunkline.queue_progress as progress
  set version = progress.version + 1, given_back_from = '-infinity'
  where progress.queue_id = p_queue_id;
  if not found then
    insert into trunkline.queue_progress (queue_id, given_back_from) values (p_queue_id, '-infinity');
  end if;
end
$$;

-- Returns the marks of a queue, advanced from p_progress (null: never used) up to the commit horizon. Inlined.
create or replace function trunkline._advanced_marks(
  p_queue trunkline.queues,
  p_progress trunkline.queue_progress,
  p_horizon_at timestamptz,
  p_max_expired integer
)
returns table (
  visible_from timestamptz,
  emptied_from timestamptz,
  preferred_from timestamptz,
  retention_seconds integer,
  has_more boolean
)
language sql
stable
begin atomic
  select
    greatest(start.visible_from, coalesce(mark.visible_from, p_horizon_at)),
    greatest((p_progress).emptied_from, coalesce(mark.emptied_from, p_horizon_at)),
    case
      when (p_queue).has_noisy_groups
        then trunkline._preferred_low_water_mark((p_queue).id, (p_progress).preferred_from, p_horizon_at)
      else '-infinity'
    end,
    case when not (p_queue).is_fifo then (p_queue).message_retention_seconds end,
    mark.has_more
  from (select trunkline._receive_start(p_progress, (p_queue).message_retention_seconds) as visible_from) as start
  cross join lateral trunkline._low_water_marks(
    p_queue, p_horizon_at, start.visible_from, coalesce((p_progress).emptied_from, '-infinity'), p_max_expired
  ) as mark;
end;

-- Rescans the low-water marks: finds the oldest message, or group, of every queue without using the marks, and sets the
-- marks by it. Returns the queues whose mark had passed a message or group, which can happen when the clock was set
-- back. These can be received from then on.
--
-- A mark moves up to a message or group only, so that idle queues are not written to again and again. Waits for its
-- turn, which takes no longer than a run of _advance_commit_horizon. It looks no further behind a mark than p_from.
create or replace function trunkline._rescan_low_water_marks(p_from timestamptz default '-infinity')
returns table (queue_id bigint, visible_from timestamptz)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_horizon_at timestamptz;
begin
  perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon'));
  select horizon.horizon_at into v_horizon_at
  from trunkline.commit_horizon as horizon
  order by horizon.version desc
  limit 1;
  -- _fold_count_deltas has the reason. The marks of a FIFO queue stay where they are if no group is found.
  lock table only trunkline.messages in access share mode;

  return query
  with rescanned as materialized (
    select
      progress.queue_id,
      progress.ctid as tid,
      case
        when not present.is_valid then coalesce(mark.visible_from, v_horizon_at)
        when mark.has_more then greatest(mark.visible_from, present.visible_from)
        else coalesce(mark.visible_from, present.visible_from)
      end as visible_from,
      coalesce(mark.emptied_from, least(progress.emptied_from, v_horizon_at)) as emptied_from,
      case when not queue.is_fifo then queue.message_retention_seconds end as retention_seconds,
      (present.is_valid and not mark.has_more and mark.visible_from < progress.visible_from)
        or mark.emptied_from < progress.emptied_from as had_passed
    from trunkline.queue_progress as progress
    join trunkline.queues as queue on queue.id = progress.queue_id
    cross join lateral (
      select
        least(progress.visible_from, v_horizon_at) as visible_from,
        coalesce(progress.retention_seconds >= queue.message_retention_seconds, true) as is_valid
    ) as present
    cross join lateral trunkline._low_water_marks(
      queue,
      v_horizon_at,
      least(p_from, trunkline._receive_start(progress, queue.message_retention_seconds)),
      least(p_from, progress.emptied_from),
      50000
    ) as mark
  ),
  moved as (
    update trunkline.queue_progress as progress
    set version = progress.version + 1,
        visible_from = rescanned.visible_from,
        emptied_from = rescanned.emptied_from,
        retention_seconds = rescanned.retention_seconds
    from rescanned
    where progress.ctid = rescanned.tid
      and progress.queue_id + 0 = rescanned.queue_id
      and (
        (rescanned.visible_from, rescanned.emptied_from) <> (progress.visible_from, progress.emptied_from)
        or rescanned.retention_seconds > progress.retention_seconds
      )
  )
  select rescanned.queue_id, rescanned.visible_from
  from rescanned
  where rescanned.had_passed;
end
$$;
