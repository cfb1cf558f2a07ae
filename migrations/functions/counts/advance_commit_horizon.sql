-- Returns whether there are count deltas that are not folded, or queues of which in-flight samples are taken.
create or replace function trunkline._is_in_use(p_now timestamptz default null)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return exists (
      select
      from trunkline.count_deltas as delta
      where delta.id > (
        select horizon.horizon_delta_id from trunkline.commit_horizon as horizon order by horizon.version desc limit 1
      )
    )
    or exists (
      select
      from trunkline.queue_progress as progress
      where progress.watched_until > coalesce(p_now, clock_timestamp())
    );
end
$$;

-- Advances the commit horizon: folds count deltas and moves low-water marks up to it. Takes in-flight samples.
--
-- The commit horizon is a point before which every transaction that wrote to Trunkline has ended. A writer gets its
-- transaction id and a write lock first, and then reads the clock or draws a delta id. A candidate is made in the
-- opposite order, so every earlier writer has a lower transaction id and holds its lock until it ends. The full
-- argument is in docs/internals/counting.md.
--
-- Low-water marks rest on the horizon, because a writer sets no visible_at or emptied_at before the time that it has
-- read. So when the horizon is at a time, nothing can get an earlier one any more.
--
-- Returns how many deltas it folded, null when there are none; whether there is more to do at once, null while another
-- server is doing this; and for how long an open transaction has kept deltas from being folded.
create or replace function trunkline._advance_commit_horizon(
  p_max_deltas integer default 10000,
  p_now timestamptz default null
)
returns table (folded bigint, has_more boolean, held_up_for interval)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
#variable_conflict use_column
declare
  v_horizon trunkline.commit_horizon;
  v_now timestamptz;
  v_last_delta_id bigint;
  v_messages_last_id bigint;
  v_through bigint;
  v_folded bigint := 0;
  v_is_clock_behind boolean;
  v_has_deltas boolean;
  v_has_more boolean := false;
begin
  if pg_current_xact_id_if_assigned() is not null then
    raise exception 'trunkline._advance_commit_horizon() must run in its own transaction.';
  end if;
  -- In an idle database it locks and writes nothing, and its transaction gets no id.
  if not trunkline._is_in_use(p_now) then
    return query select null::bigint, false, null::interval;
    return;
  end if;
  if not pg_try_advisory_xact_lock(hashtext('trunkline'), hashtext('advance commit horizon')) then
    return query select null::bigint, null::boolean, null::interval;
    return;
  end if;

  v_now := coalesce(p_now, clock_timestamp());
  -- A select from the sequence can return a value that is 32 too high, while a concurrent nextval writes its WAL record.
  v_last_delta_id := coalesce(pg_sequence_last_value('trunkline.count_deltas_id_seq'), 0);
  v_messages_last_id := coalesce(pg_sequence_last_value('trunkline.messages_id_seq'), 0);
  -- Read again under the lock: another server may have advanced it since.
  select * into v_horizon from trunkline.commit_horizon as horizon order by horizon.version desc limit 1;
  -- The clock was set back, or this is a copy on a machine whose clock is behind.
  v_is_clock_behind := greatest(v_horizon.horizon_at, v_horizon.candidate_at) > v_now;
  if v_is_clock_behind then
    perform trunkline._rewind_to_clock(v_now);
  end if;
  v_has_deltas := exists (select from trunkline.count_deltas as delta where delta.id > v_horizon.horizon_delta_id);

  if v_has_deltas then
    if v_is_clock_behind then
      v_horizon.horizon_at := '-infinity';
      v_horizon.candidate_xid := null;
    elsif v_horizon.candidate_xid >= pg_snapshot_xmax(pg_current_snapshot()) then
      -- The database was copied from another cluster, whose transaction ids mean nothing here.
      v_horizon.candidate_xid := null;
    elsif trunkline._have_writers_ended(v_horizon.candidate_xid) then
      v_horizon.horizon_at := v_horizon.candidate_at;
      v_horizon.horizon_message_id := v_horizon.messages_last_id;
      v_through := (
        select delta.id
        from trunkline.count_deltas as delta
        where delta.id > v_horizon.horizon_delta_id and delta.id < v_horizon.candidate_delta_id
        order by delta.id
        offset p_max_deltas - 1
        limit 1
      );
      v_has_more := v_through is not null;
      v_through := coalesce(v_through, v_horizon.candidate_delta_id);
      v_folded := trunkline._fold_count_deltas(
        v_horizon.horizon_delta_id, v_through, v_horizon.horizon_at, v_now
      );
      v_horizon.horizon_delta_id := v_through;
      if not v_has_more then
        v_horizon.candidate_xid := null;
      end if;
    end if;
  end if;

  perform trunkline._sample_in_flight(v_now);

  if v_has_deltas and (v_horizon.candidate_xid is null or v_has_more) then
    -- A candidate is replaced only after it became the horizon. One that moved on while it waits would wait for ever
    -- under transactions that overlap without end.
    if v_horizon.candidate_xid is null then
      v_horizon.candidate_at := v_now;
      v_horizon.candidate_delta_id := greatest(v_last_delta_id, v_horizon.candidate_delta_id);
      v_horizon.messages_last_id := greatest(v_messages_last_id, v_horizon.messages_last_id);
      v_horizon.candidate_xid := pg_current_xact_id();
    end if;
    update trunkline.commit_horizon as horizon
    set version = horizon.version + 1,
        horizon_at = v_horizon.horizon_at,
        horizon_delta_id = v_horizon.horizon_delta_id,
        horizon_message_id = v_horizon.horizon_message_id,
        candidate_at = v_horizon.candidate_at,
        candidate_delta_id = v_horizon.candidate_delta_id,
        candidate_xid = v_horizon.candidate_xid,
        messages_last_id = v_horizon.messages_last_id
    where horizon.version = v_horizon.version;
    return query select v_folded, v_has_more, null::interval;
  elsif v_has_deltas then
    return query select v_folded, false, v_now - v_horizon.candidate_at;
  else
    return query select null::bigint, false, null::interval;
  end if;
end
$$;

-- Returns whether the count deltas beyond the commit horizon have added or removed more than p_messages messages.
-- A delta that has done neither, such as that of a failure, counts as one.
create or replace function trunkline._has_more_traffic_than(p_messages integer)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return (
    select coalesce(sum(greatest(recent.added + recent.removed, 1)), 0) > p_messages
    from (
      select delta.added, delta.removed
      from trunkline.count_deltas as delta
      where delta.id > (
        select horizon.horizon_delta_id from trunkline.commit_horizon as horizon order by horizon.version desc limit 1
      )
      order by delta.id
      limit p_messages + 1
    ) as recent
  );
end
$$;
