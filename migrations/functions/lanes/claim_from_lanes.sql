-- Returns the lanes in which to look for the oldest message, if it has waited since p_until. Without a limit per group,
-- level 0's lane has all messages in order.
--
-- With a limit, no lane does, and an open transaction may hold the oldest message or its slot. The lower levels then
-- get its turn, so that they do not starve until that transaction ends.
create or replace function trunkline._overdue_lanes(
  p_queue trunkline.queues, p_progress trunkline.queue_progress, p_until timestamptz, p_now timestamptz
)
returns trunkline.lane[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_oldest trunkline.lane;
begin
  if p_queue.max_in_flight_per_group is null then
    return trunkline._lanes(p_queue, p_progress, '{0}', p_until);
  end if;
  v_oldest := trunkline._oldest_lane(p_queue, p_progress, p_until, null, p_now);
  if v_oldest.level is null then
    return '{}';
  end if;
  v_oldest.visible_until := v_oldest.visible_from;
  return v_oldest || trunkline._lanes(
    p_queue, p_progress, case trunkline._roll(2) when 0 then array[0, 1] else array[1, 0] end, p_until
  );
end
$$;

-- Locks those candidates that nobody else has and for which a slot is free, and returns them in order with their slots.
-- It also returns the groups that have run out of slots. p_given_groups and p_given_slots list the slots that this
-- receive has given out already, the latest first. p_lost_slots are those that it could not take. Without a limit per
-- group, there may be more than p_count candidates.
--
-- A message is locked only once it has a slot, because a transaction that stays open would keep it from others.
create or replace function trunkline._lock_candidates(
  p_queue trunkline.queues,
  p_candidates trunkline.candidate[],
  p_count integer,
  p_given_groups text[],
  p_given_slots smallint[],
  p_lost_slots bigint[],
  p_now timestamptz,
  out locked trunkline.candidate[],
  out full_groups text[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_row record;
  v_candidate trunkline.candidate;
  v_group_id text;
  v_count integer;
begin
  for v_row in
    select grouped.group_id, cardinality(grouped.numbers) as wanted, free.slots, free.times, own.number
    from (
      select case when p_queue.max_in_flight_per_group is not null then group_id end as group_id,
        array_agg(ordinality::integer) as numbers
      from unnest(p_candidates) with ordinality
      group by 1
    ) as grouped
    left join lateral (
      select coalesce(array_agg(slot), '{}') as slots, array_agg(taken_at) as times
      from (
        select * from trunkline._free_slots(
          p_queue.id, grouped.group_id, coalesce(p_given_slots[array_position(p_given_groups, grouped.group_id)], 0),
          p_queue.max_in_flight_per_group, true, p_now
        )
        where p_lost_slots is null or trunkline._slot_hint(p_queue.id, grouped.group_id, slot) <> all (p_lost_slots)
        limit cardinality(grouped.numbers)
      ) as found
      having grouped.group_id <> ''
    ) as free on true
    left join lateral (
      select listed.number
      from (select unnest(grouped.numbers)) as listed (number)
      cross join lateral (
        -- The candidate was read without a lock, so another row can have its TID by now.
        select from trunkline.messages as message
        where message.ctid = p_candidates[listed.number].tid and message.queue_id + 0 = p_queue.id
          and message.id + 0 = p_candidates[listed.number].id
          and message.visible_at + interval '0' = p_candidates[listed.number].visible_at
        for update skip locked
      ) as message
      limit least(cardinality(free.slots), p_count)
    ) as own on true
  loop
    v_count := case when v_row.group_id = v_group_id then v_count else 0 end + num_nonnulls(v_row.number);
    v_group_id := v_row.group_id;
    if v_row.number is not null then
      v_candidate := p_candidates[v_row.number];
      v_candidate.slot := coalesce(v_row.slots[v_count], 0);
      v_candidate.taken_at := v_row.times[v_count];
      locked[v_row.number] := v_candidate;
    end if;
    if v_count = cardinality(v_row.slots) and v_count < v_row.wanted then
      full_groups := full_groups || v_group_id;
    end if;
  end loop;
  -- The slice makes the array start at 1, even if the first candidates were passed.
  locked := coalesce((array_remove(locked, null))[:], '{}');
end
$$;

-- Takes the exhausted messages out of the candidates and moves them to the dead-letter queue, as _claim_live_messages
-- does. movable and movable_bytes are what the receive may still move, or pass while that queue is busy.
create or replace function trunkline._move_exhausted_candidates(
  p_queue trunkline.queues,
  inout candidates trunkline.candidate[],
  inout movable integer,
  inout movable_bytes bigint,
  p_now timestamptz,
  out dead_letter_queue_id bigint
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_candidate trunkline.candidate;
  v_live trunkline.candidate[] := '{}';
  v_lookup record;
  v_is_looked_up boolean := false;
  v_bytes bigint;
  v_tids tid[];
begin
  foreach v_candidate in array candidates loop
    if not v_candidate.is_exhausted then
      v_live := v_live || v_candidate;
      continue;
    elsif not v_is_looked_up then
      v_lookup := trunkline._lock_dead_letter_queue(p_queue);
      v_is_looked_up := true;
      if not v_lookup.is_busy and (v_lookup.dead_letter_queue).id is null then
        return;
      end if;
    end if;
    continue when movable <= 0 or movable_bytes <= 0;
    movable := movable - 1;
    continue when v_lookup.is_busy;
    select trunkline._stored_bytes(message) into v_bytes
    from trunkline.messages as message
    where message.ctid = v_candidate.tid and message.queue_id + 0 = p_queue.id and message.id + 0 = v_candidate.id
      and message.visible_at + interval '0' = v_candidate.visible_at
    for update skip locked;
    if found then
      v_tids := v_tids || v_candidate.tid;
      movable_bytes := movable_bytes - v_bytes;
    end if;
  end loop;
  candidates := v_live;

  if v_tids is not null then
    -- The commit horizon requires that the clock is read after the rows are locked.
    perform trunkline._move_messages(
      p_queue, v_lookup.dead_letter_queue, v_tids, null, false, coalesce(p_now, clock_timestamp())
    );
    dead_letter_queue_id := (v_lookup.dead_letter_queue).id;
    if movable <= 0 or movable_bytes <= 0 then
      insert into trunkline.unfinished_receives (queue_id) values (p_queue.id);
    end if;
  elsif v_is_looked_up and trunkline._defers_dead_letters() then
    perform trunkline._leave_to_maintenance(p_queue.id);
  end if;
end
$$;

-- Locks messages from lanes, in order, until p_claim has p_limit. Under a limit per group it takes a slot for each, and
-- passes the groups that have none left. p_lost_slots has the _slot_hint of slots that it must not take.
--
-- Each turn of the loop does one step: it locks some candidates, reads more, or takes the slots of those it has locked.
-- If another receive has taken one of those slots in between, all the messages become candidates again. That way the
-- earliest ones get the slots that remain.
create or replace function trunkline._claim_from_lanes(
  p_queue trunkline.queues,
  p_lanes trunkline.lane[],
  p_limit integer,
  p_claim trunkline.claim,
  p_lost_slots bigint[],
  p_claimed_at timestamptz,
  p_now timestamptz
)
returns trunkline.claim
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_missing integer := p_limit - coalesce(cardinality(p_claim.tids), 0);
  v_lane trunkline.lane;
  v_lane_number integer := 0;
  -- How many messages to read from v_lane next, or null at its end.
  v_count integer;
  v_read trunkline.candidate[];
  v_ties tid[];
  v_candidates trunkline.candidate[] := '{}';
  v_candidate trunkline.candidate;
  v_picked trunkline.candidate[];
  v_examined integer;
  v_locked trunkline.candidate[] := '{}';
  v_own tid[] := coalesce(p_claim.tids, '{}');
  v_given_groups text[];
  v_given_slots smallint[];
  -- Reads leave out the first list, so candidates are only compared with the second.
  v_full_groups text[];
  v_newly_full text[];
  v_movable integer := trunkline._max_moved_messages();
  v_movable_bytes bigint := trunkline._max_moved_bytes();
  v_step record;
  v_lost bigint[];
begin
  loop
    if v_missing > 0 and cardinality(v_candidates) > 0 then
      v_picked := null;
      v_examined := 0;
      foreach v_candidate in array v_candidates loop
        v_examined := v_examined + 1;
        continue when v_candidate.group_id = any (v_newly_full);
        v_picked := v_picked || v_candidate;
        exit when cardinality(v_picked) = v_missing and p_queue.max_in_flight_per_group is not null;
      end loop;
      v_candidates := v_candidates[v_examined + 1:];
      continue when v_picked is null;

      v_step := trunkline._lock_candidates(
        p_queue, v_picked, v_missing, v_given_groups, v_given_slots, p_lost_slots, p_claimed_at
      );
      v_newly_full := v_newly_full || v_step.full_groups;
      v_locked := v_locked || v_step.locked;
      v_missing := v_missing - cardinality(v_step.locked);
      foreach v_candidate in array v_step.locked loop
        v_own := v_own || v_candidate.tid;
        v_given_groups := v_candidate.group_id || v_given_groups;
        v_given_slots := v_candidate.slot || v_given_slots;
      end loop;

    elsif v_missing > 0 and least(v_movable, v_movable_bytes) > 0
      and (v_count is not null or v_lane_number < cardinality(p_lanes))
    then
      if v_count is null then
        v_lane_number := v_lane_number + 1;
        v_lane := p_lanes[v_lane_number];
        v_count := least(v_missing, case when v_lane.group_id <> '' then p_queue.max_in_flight_per_group end);
        v_ties := null;
      else
        -- The next read starts at the time of the last message, which others can share.
        v_candidate := v_read[cardinality(v_read)];
        v_ties := case when v_candidate.visible_at = v_lane.visible_from then v_ties end
          || array(select tid from unnest(v_read) where visible_at = v_candidate.visible_at);
        v_lane.visible_from := v_candidate.visible_at;
      end if;
      v_full_groups := v_full_groups || v_newly_full;
      v_newly_full := null;
      v_read := trunkline._read_lane(p_queue, v_lane, v_count, v_own || v_ties, v_full_groups, p_claimed_at);
      v_count := case when cardinality(v_read) = v_count then least(2 * v_count, 1000) end;
      v_candidates := v_read;
      if p_queue.max_receive_count is not null then
        v_step := trunkline._move_exhausted_candidates(p_queue, v_read, v_movable, v_movable_bytes, p_now);
        v_candidates := v_step.candidates;
        v_movable := v_step.movable;
        v_movable_bytes := v_step.movable_bytes;
        p_claim.dead_letter_queue_id := coalesce(v_step.dead_letter_queue_id, p_claim.dead_letter_queue_id);
      end if;

    else
      exit when cardinality(v_locked) = 0 or p_queue.max_in_flight_per_group is null;
      v_lost := trunkline._take_slots(p_queue.id, v_locked, p_claimed_at);
      exit when v_lost is null;
      p_lost_slots := p_lost_slots || v_lost;
      v_candidates := v_locked || v_candidates;
      v_missing := v_missing + cardinality(v_locked);
      v_locked := '{}';
      v_given_groups := null;
      v_given_slots := null;
      v_full_groups := v_full_groups || v_newly_full;
      v_newly_full := null;
    end if;
  end loop;

  foreach v_candidate in array v_locked loop
    p_claim.tids := p_claim.tids || v_candidate.tid;
    if p_queue.max_in_flight_per_group is not null then
      p_claim.slots := p_claim.slots || v_candidate.slot;
    end if;
  end loop;
  return p_claim;
end
$$;

-- Locks up to p_limit messages by priority, given the levels above 0 that have visible messages. Without a limit per
-- group it leaves level 0 to the ordinary claim.
--
-- So that no level starves, one receive in ten starts with the oldest message, if that has waited for ten seconds.
create or replace function trunkline._claim_by_level(
  p_queue trunkline.queues,
  p_levels integer[],
  p_limit integer,
  p_claim trunkline.claim,
  p_claimed_at timestamptz,
  p_now timestamptz
)
returns trunkline.claim
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue.id));
  v_lanes trunkline.lane[];
  v_taken_slots bigint[];
begin
  if p_levels <> '{}' and (trunkline._roll(10) = 0 or current_setting('trunkline.is_oldest_turn', true) = 'on') then
    v_lanes := trunkline._overdue_lanes(p_queue, v_progress, p_claimed_at - interval '10 seconds', p_claimed_at);
    p_claim := trunkline._claim_from_lanes(p_queue, v_lanes, 1, p_claim, null, p_claimed_at, p_now);
    p_claim.has_oldest := p_claim.tids is not null;
    -- The slot looks free until the receive has updated its message.
    select array[trunkline._slot_hint(p_queue.id, group_id, p_claim.slots[1])] into v_taken_slots
    from trunkline.messages
    where ctid = p_claim.tids[1] and queue_id + 0 = p_queue.id and p_claim.slots[1] > 0;
  end if;
  v_lanes := trunkline._lanes(
    p_queue, v_progress, case when p_queue.max_in_flight_per_group is null then p_levels else p_levels || 0 end,
    p_claimed_at
  );
  return trunkline._claim_from_lanes(p_queue, v_lanes, p_limit, p_claim, v_taken_slots, p_claimed_at, p_now);
end
$$;
