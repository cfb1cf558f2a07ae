-- Finding messages by priority, and past full groups. docs/internals/lanes.md explains the lanes.

-- Returns a random number from 0 to p_count - 1. random() would depend on the application's setseed(), and disturb it.
create or replace function trunkline._roll(p_count integer)
returns integer
language sql
volatile
return (uuid_hash(gen_random_uuid()) & 2147483647) % p_count;

-- Returns the priority levels above 0 that have a message by p_until, the highest first. Inlined.
create or replace function trunkline._waiting_levels(
  p_queue_id bigint, p_priority_from timestamptz[], p_until timestamptz
)
returns table (levels integer[])
language sql
stable
begin atomic
  select array(
    select raised.level
    from (values (2), (1)) as raised (level)
    cross join lateral (
      select
      from trunkline.messages as message
      where message.queue_id = p_queue_id and message.precedence = raised.level
        and message.visible_at between coalesce(p_priority_from[raised.level], '-infinity') and p_until
      order by message.visible_at
      limit 1
    ) as oldest
  );
end;

-- Returns the low-water mark of a level. Level 0 is read from the index of all messages.
create or replace function trunkline._level_start(
  p_queue trunkline.queues, p_progress trunkline.queue_progress, p_level integer
)
returns timestamptz
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case
    when p_level = 0 then trunkline._receive_start(p_progress, p_queue.message_retention_seconds)
    else coalesce(p_progress.priority_from[p_level], '-infinity')
  end;
end
$$;

-- Returns lanes that together have all messages of these levels up to p_until, in the order in which to read them.
--
-- The passed groups of a level take turns, and half of the time the other groups go before them. The rest of the level
-- also comes last, because only there can it have the newer messages of passed groups.
create or replace function trunkline._lanes(
  p_queue trunkline.queues, p_progress trunkline.queue_progress, p_levels integer[], p_until timestamptz
)
returns trunkline.lane[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_lanes trunkline.lane[] := '{}';
  v_level integer;
  v_from timestamptz;
  v_scan_from timestamptz;
  v_group_ids text[];
  v_group_froms timestamptz[];
  v_until timestamptz;
  v_index integer;
begin
  foreach v_level in array p_levels loop
    v_from := trunkline._level_start(p_queue, p_progress, v_level);
    if p_queue.max_in_flight_per_group is not null then
      select scan_from, group_ids, group_froms into v_scan_from, v_group_ids, v_group_froms
      from (
        select * from trunkline.passed_groups where queue_id = p_queue.id and level = v_level order by version desc limit 1
      ) as latest
      where retention_seconds >= p_queue.message_retention_seconds;
      v_from := greatest(v_from, v_scan_from);
    end if;
    if v_group_ids <> '{}' then
      if trunkline._roll(2) = 0 then
        v_lanes := v_lanes || row(v_level, null, v_from, p_until, v_group_ids)::trunkline.lane;
      end if;
      v_until := least(p_until, v_scan_from - interval '1 microsecond');
      v_index := trunkline._roll(cardinality(v_group_ids));
      for v_count in 1..cardinality(v_group_ids) loop
        v_index := v_index % cardinality(v_group_ids) + 1;
        v_lanes := v_lanes
          || row(v_level, v_group_ids[v_index], v_group_froms[v_index], v_until, null)::trunkline.lane;
      end loop;
    end if;
    v_lanes := v_lanes || row(v_level, null, v_from, p_until, null)::trunkline.lane;
  end loop;
  return v_lanes;
end
$$;

-- Returns the first p_count messages of a lane that have not expired, without locking them. It leaves out p_seen and
-- p_full_groups. A group that was full stays out, or a slot that frees meanwhile could go to a lower level.
create or replace function trunkline._read_lane(
  p_queue trunkline.queues,
  p_lane trunkline.lane,
  p_count integer,
  p_seen tid[],
  p_full_groups text[],
  p_now timestamptz
)
returns trunkline.candidate[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sent_after constant timestamptz := p_now - make_interval(secs => p_queue.message_retention_seconds);
begin
  -- Each kind of lane has a statement of its own, because it has its own index.
  if p_lane.group_id = any (p_full_groups) then
    return '{}';
  elsif p_lane.group_id is not null then
    return array(
      select row(
        ctid, id, p_lane.group_id, visible_at, trunkline._is_exhausted(message, p_queue.max_receive_count), 0, null
      )::trunkline.candidate
      from trunkline.messages as message
      where queue_id = p_queue.id and slot is not null
        and coalesce(group_id, '') = p_lane.group_id and coalesce(precedence, 0) = p_lane.level
        and visible_at between p_lane.visible_from and p_lane.visible_until
        and sent_at > v_sent_after and ctid not in (select unnest(p_seen))
      order by visible_at
      limit p_count
    );
  end if;
  p_full_groups := p_full_groups || p_lane.skipped_groups;
  if p_lane.level > 0 then
    return array(
      select row(
        ctid, id, coalesce(group_id, ''), visible_at, trunkline._is_exhausted(message, p_queue.max_receive_count), 0, null
      )::trunkline.candidate
      from trunkline.messages as message
      where queue_id = p_queue.id and precedence = p_lane.level
        and visible_at between p_lane.visible_from and p_lane.visible_until
        and coalesce(group_id, '') not in (select unnest(p_full_groups))
        and sent_at > v_sent_after and ctid not in (select unnest(p_seen))
      order by visible_at
      limit p_count
    );
  end if;
  return array(
    select row(
      ctid, id, coalesce(group_id, ''), visible_at, trunkline._is_exhausted(message, p_queue.max_receive_count), 0, null
    )::trunkline.candidate
    from trunkline.messages as message
    where queue_id = p_queue.id and visible_at > '-infinity'
      and visible_at between p_lane.visible_from and p_lane.visible_until
      and coalesce(group_id, '') not in (select unnest(p_full_groups))
      and sent_at > v_sent_after and ctid not in (select unnest(p_seen))
    order by visible_at
    limit p_count
  );
end
$$;

-- Finds the oldest message up to p_until whose group is not full, and returns its lane from that message on, or null.
-- Any message up to p_enough will do, if that is given. It locks nothing.
create or replace function trunkline._oldest_lane(
  p_queue trunkline.queues,
  p_progress trunkline.queue_progress,
  p_until timestamptz,
  p_enough timestamptz,
  p_now timestamptz
)
returns trunkline.lane
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_levels constant integer[] := (
    select levels || 0 from trunkline._waiting_levels(p_queue.id, p_progress.priority_from, p_until)
  );
  v_oldest trunkline.lane;
  v_lane trunkline.lane;
  v_read trunkline.lane;
  v_count integer;
  v_candidate trunkline.candidate;
  v_full_groups text[] := '{}';
  v_newly_full text[];
begin
  <<lanes>>
  foreach v_lane in array trunkline._lanes(p_queue, p_progress, v_levels, p_until) loop
    exit when v_oldest.visible_from <= p_enough;
    continue when v_lane.visible_from >= v_oldest.visible_from;
    v_read := v_lane;
    v_read.visible_until := least(v_lane.visible_until, v_oldest.visible_from - interval '1 microsecond');
    v_count := 1;
    loop
      v_newly_full := '{}';
      foreach v_candidate in array trunkline._read_lane(p_queue, v_read, v_count, '{}', v_full_groups, p_now) loop
        v_read.visible_from := v_candidate.visible_at;
        continue when v_candidate.group_id = any (v_newly_full);
        if not trunkline._is_group_full(p_queue, v_candidate.group_id, p_now) then
          v_oldest := v_lane;
          v_oldest.visible_from := v_candidate.visible_at;
          continue lanes;
        end if;
        v_newly_full := v_newly_full || v_candidate.group_id;
      end loop;
      v_full_groups := v_full_groups || v_newly_full;
      exit when v_newly_full = '{}' or v_lane.group_id is not null;
      v_count := least(2 * v_count, 1000);
    end loop;
  end loop;
  return v_oldest;
end
$$;

-- Returns whether a group has a visible message in messages_limited_idx.
create or replace function trunkline._has_visible_message(p_queue trunkline.queues, p_group_id text, p_now timestamptz)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue.id));
  v_lane trunkline.lane;
begin
  for v_level in 0..2 loop
    v_lane := row(v_level, p_group_id, trunkline._level_start(p_queue, v_progress, v_level), p_now, null);
    if cardinality(trunkline._read_lane(p_queue, v_lane, 1, '{}', '{}', p_now)) > 0 then
      return true;
    end if;
  end loop;
  return false;
end
$$;
