-- Returns the lanes of a receive, given the levels above 0 that have visible messages. Without a limit per group they
-- leave level 0 to the ordinary claim.
--
-- So that no level starves, one receive in ten starts with the oldest message, if that has waited for ten seconds.
create or replace function trunkline._receive_lanes(p_queue trunkline.queues, p_levels integer[], p_now timestamptz)
returns trunkline.lane[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_progress constant trunkline.queue_progress := (select progress from trunkline._latest_progress(p_queue.id));
  v_lanes constant trunkline.lane[] := trunkline._lanes(
    p_queue, v_progress, case when p_queue.max_in_flight_per_group is null then p_levels else p_levels || 0 end, p_now
  );
  v_oldest trunkline.lane;
begin
  if p_levels <> '{}' and trunkline._roll(10) = 0 then
    v_oldest := trunkline._oldest_lane(p_queue, v_progress, p_now - interval '10 seconds', null, p_now);
    v_oldest.is_single := true;
  end if;
  return case when v_oldest.level is null then v_lanes else v_oldest || v_lanes end;
end
$$;

-- Locks messages from lanes, in order, until p_claim has p_limit. Under a limit per group it takes a slot for each, and
-- passes the groups that have none left. It treats exhausted messages as _claim_live_messages does.
--
-- A message is locked only once a slot seems free for it, because a transaction that stays open would keep it from
-- others. The slots are then taken together, and a message that has lost its slot in between tries the next one.
create or replace function trunkline._claim_from_lanes(
  p_queue trunkline.queues,
  p_lanes trunkline.lane[],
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
  v_max_slots constant integer := p_queue.max_in_flight_per_group;
  v_tids tid[] := coalesce(p_claim.tids, '{}');
  v_missing integer := p_limit - cardinality(v_tids);
  v_lane trunkline.lane;
  v_lane_number integer := 0;
  -- How many messages to read from v_lane next, or null at its end.
  v_count integer;
  v_candidates trunkline.candidate[];
  v_candidate trunkline.candidate;
  v_retries trunkline.candidate[] := '{}';
  v_locked trunkline.candidate[] := '{}';
  v_seen tid[] := v_tids;
  v_full_groups text[] := '{}';
  v_newly_full text[];
  -- The slots that this call has tried, the latest first.
  v_tried_groups text[] := '{}';
  v_tried_slots smallint[] := '{}';
  v_lapsed_id bigint;
  -- A transaction takes only its share of the lock table.
  v_hints integer := concat('0', current_setting('trunkline.slot_hints', true));
  v_ignored text;
  v_ids bigint[];
  v_dead_letter_queue trunkline.queues;
  v_is_busy boolean;
  v_lookup record;
  v_exhausted tid[] := '{}';
  v_movable_bytes bigint := trunkline._max_moved_bytes();
  v_bytes bigint;
  v_left_behind integer := 0;
  v_is_unfinished boolean := false;
begin
  loop
    if v_retries <> '{}' then
      v_candidates := v_retries;
      v_retries := '{}';
    elsif v_missing > 0 and not v_is_unfinished and (v_count is not null or v_lane_number < cardinality(p_lanes)) then
      if v_count is null then
        v_lane_number := v_lane_number + 1;
        v_lane := p_lanes[v_lane_number];
        v_count := least(v_missing, case when v_lane.is_single then 1 when v_lane.group_id <> '' then v_max_slots end);
      end if;
      v_candidates := trunkline._read_lane(p_queue, v_lane, v_count, v_seen, v_full_groups, p_claimed_at);
      v_count := case when cardinality(v_candidates) = v_count then least(2 * v_count, 1000) end;
    else
      exit when v_locked = '{}';
      v_ids := case when v_max_slots is not null then trunkline._take_slots(p_queue.id, v_locked, p_claimed_at) end;
      foreach v_candidate in array v_locked loop
        if v_candidate.id <> all (v_ids) then
          v_retries := v_retries || v_candidate;
          v_missing := v_missing + 1;
        else
          v_tids := v_tids || v_candidate.tid;
          p_claim.slots := case when v_max_slots is not null then p_claim.slots || v_candidate.slot end;
        end if;
      end loop;
      -- The rest of the last read was not examined.
      v_count := case when not v_lane.is_single then coalesce(v_count, v_missing) end;
      v_locked := '{}';
      continue;
    end if;

    v_newly_full := '{}';
    foreach v_candidate in array v_candidates loop
      exit when v_missing = 0;
      if v_candidate.slot = 0 then
        v_lane.visible_from := v_candidate.visible_at;
      end if;
      continue when v_candidate.group_id = any (v_newly_full);

      if v_candidate.is_exhausted and v_is_busy is null then
        v_lookup := trunkline._lock_dead_letter_queue(p_queue);
        v_dead_letter_queue := v_lookup.dead_letter_queue;
        v_is_busy := v_lookup.is_busy;
      end if;
      -- Without a dead-letter queue, exhausted messages are received like any others.
      v_candidate.is_exhausted := v_candidate.is_exhausted and (v_is_busy or v_dead_letter_queue.id is not null);

      if v_max_slots is not null and v_candidate.group_id <> '' and not v_candidate.is_exhausted then
        v_candidate.slot := coalesce(v_tried_slots[array_position(v_tried_groups, v_candidate.group_id)], 0);
        loop
          select * into v_candidate.slot, v_candidate.taken_at, v_lapsed_id
          from trunkline._free_slot(p_queue.id, v_candidate.group_id, v_candidate.slot, v_max_slots, p_claimed_at);
          exit when v_lapsed_id is null or trunkline._has_lapsed(p_queue.id, v_lapsed_id, p_claimed_at);
        end loop;
        if v_candidate.slot is null then
          v_newly_full := v_newly_full || v_candidate.group_id;
          continue;
        end if;
      end if;

      v_seen := v_seen || v_candidate.tid;
      if v_candidate.is_exhausted and v_is_busy then
        v_left_behind := v_left_behind + 1;
        v_is_unfinished := v_left_behind >= 10000;
      else
        select case when v_candidate.is_exhausted then trunkline._stored_bytes(message) end into v_bytes
        from trunkline.messages as message
        where message.ctid = v_candidate.tid and message.queue_id + 0 = p_queue.id and message.id + 0 = v_candidate.id
          and message.visible_at + interval '0' = v_candidate.visible_at
        for update skip locked;
        continue when not found;
        if v_candidate.is_exhausted then
          v_exhausted := v_exhausted || v_candidate.tid;
          v_movable_bytes := v_movable_bytes - v_bytes;
          v_is_unfinished := cardinality(v_exhausted) >= trunkline._max_moved_messages() or v_movable_bytes <= 0;
        else
          if v_candidate.slot > 0 then
            v_tried_groups := v_candidate.group_id || v_tried_groups;
            v_tried_slots := v_candidate.slot || v_tried_slots;
          end if;
          if (case
            when v_candidate.slot = 0 or v_hints >= 32 then true
            else pg_try_advisory_xact_lock(trunkline._slot_hint(p_queue.id, v_candidate.group_id, v_candidate.slot))
          end) then
            v_hints := v_hints + least(v_candidate.slot, 1);
            v_locked := v_locked || v_candidate;
            v_missing := v_missing - 1;
          else
            v_retries := v_retries || v_candidate;
          end if;
          if v_lane.is_single then
            v_count := null;
            exit;
          end if;
        end if;
      end if;
      exit when v_is_unfinished;
    end loop;
    v_full_groups := v_full_groups || v_newly_full;
    if v_lane.group_id = any (v_newly_full) then
      v_count := null;
    end if;
  end loop;

  if v_exhausted <> '{}' then
    -- The commit horizon requires that the clock is read after the rows are locked.
    perform trunkline._move_messages(
      p_queue, v_dead_letter_queue, v_exhausted, null, false, coalesce(p_now, clock_timestamp())
    );
    p_claim.dead_letter_queue_id := v_dead_letter_queue.id;
  end if;
  if v_is_unfinished and not v_is_busy then
    insert into trunkline.unfinished_receives (queue_id) values (p_queue.id);
  elsif v_left_behind > 0 and trunkline._defers_dead_letters() then
    perform trunkline._leave_to_maintenance(p_queue.id);
  end if;
  if v_hints > 0 then
    v_ignored := set_config('trunkline.slot_hints', v_hints::text, true);
  end if;
  p_claim.tids := v_tids;
  return p_claim;
end
$$;
