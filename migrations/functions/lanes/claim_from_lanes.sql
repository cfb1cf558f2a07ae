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
  -- The slice makes the array start at 1, even if the first candidates were skipped.
  locked := coalesce((array_remove(locked, null))[:], '{}');
end
$$;

-- Takes the exhausted messages out of the candidates and moves them to the dead-letter queue. It skips those that are
-- locked, and all of them while that queue is busy. If that queue does not exist, they remain candidates.
--
-- budget bounds the work of one claim, in bytes. A move costs the message's size, but at least enough to stay within
-- _max_moved_messages. Skipping a message costs a tenth of that minimum.
create or replace function trunkline._move_exhausted_candidates(
  p_queue trunkline.queues,
  inout candidates trunkline.candidate[],
  inout budget bigint,
  p_now timestamptz,
  out dead_letter_queue_id bigint
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_min_cost constant bigint := trunkline._max_moved_bytes() / trunkline._max_moved_messages() + 1;
  v_candidate trunkline.candidate;
  v_live trunkline.candidate[] := '{}';
  v_lookup record;
  v_is_looked_up boolean := false;
  v_cost bigint;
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
    v_cost := null;
    if budget > 0 and not v_lookup.is_busy then
      select greatest(trunkline._stored_bytes(message), v_min_cost) into v_cost
      from trunkline.messages as message
      where message.ctid = v_candidate.tid and message.queue_id + 0 = p_queue.id and message.id + 0 = v_candidate.id
        and message.visible_at + interval '0' = v_candidate.visible_at
      for update skip locked;
      if found then
        v_tids := v_tids || v_candidate.tid;
      end if;
    end if;
    budget := budget - coalesce(v_cost, v_min_cost / 10);
  end loop;
  candidates := v_live;

  if v_tids is not null then
    perform trunkline._count_timeouts(p_queue.id, v_tids, null);
    -- The commit horizon requires that the clock is read after the rows are locked.
    perform trunkline._move_messages(
      p_queue, v_lookup.dead_letter_queue, v_tids, null, false, coalesce(p_now, clock_timestamp())
    );
    dead_letter_queue_id := (v_lookup.dead_letter_queue).id;
    if budget <= 0 then
      insert into trunkline.unfinished_receives (queue_id) values (p_queue.id);
    end if;
  elsif v_is_looked_up and trunkline._defers_dead_letters() then
    perform trunkline._leave_to_maintenance(p_queue.id);
  end if;
end
$$;

-- Locks messages from lanes, in order, until p_claim has p_limit. Under a limit per group it takes a slot for each, and
-- skips the groups that have none left. p_lost_slots has the _slot_hint of slots that it must not take.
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
  v_budget bigint := trunkline._max_moved_bytes();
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

    elsif v_missing > 0 and v_budget > 0 and (v_count is not null or v_lane_number < cardinality(p_lanes)) then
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
        v_step := trunkline._move_exhausted_candidates(p_queue, v_read, v_budget, p_now);
        v_candidates := v_step.candidates;
        v_budget := v_step.budget;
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
