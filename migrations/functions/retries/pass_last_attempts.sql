-- Claims up to p_limit messages that have attempts to spare, for a Consumer that cannot take last attempts for now.
-- passed has the last attempts that it met. They are not changed, so they keep their place and the sign of a crash.
--
-- A claim cannot skip messages, so this repeats it with a higher limit, up to 1,000. Of a FIFO queue it claims only
-- group heads, so nothing overtakes within a group.
create or replace function trunkline._pass_last_attempts(
  p_queue trunkline.queues,
  p_limit integer,
  p_in_flight_limit integer,
  out claim trunkline.claim,
  out passed tid[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_wanted integer := p_limit;
  v_dead_letter_queue_id bigint;
  v_positions bigint[];
  v_room trunkline.room;
begin
  -- The queue's limits apply only to the messages that are kept.
  if p_queue.paused_at is null and (p_queue.max_in_flight is not null or p_queue.max_per_second is not null) then
    v_room := trunkline._find_room(p_queue, p_limit + 1, clock_timestamp());
    if v_room.messages = 0 then
      return;
    end if;
    p_queue.max_in_flight := null;
    p_queue.max_per_second := null;
  end if;
  loop
    claim := case
      when p_queue.is_fifo
        then trunkline._claim_fifo_receive(p_queue, array_fill(1, array[v_wanted]), p_in_flight_limit, false, null)
      else trunkline._claim_messages(p_queue, v_wanted, p_in_flight_limit, null)
    end;
    v_dead_letter_queue_id := coalesce(claim.dead_letter_queue_id, v_dead_letter_queue_id);
    select
      coalesce(array_agg(claimed.position) filter (where not judged.is_last), '{}'),
      coalesce(array_agg(claimed.tid) filter (where judged.is_last), '{}')
    into v_positions, passed
    from unnest(claim.tids) with ordinality as claimed (tid, position)
    cross join lateral (
      select trunkline._is_exhausted(message, p_queue.max_receive_count - 1) as is_last
      from trunkline.messages as message
      where message.ctid = claimed.tid and message.queue_id + 0 = p_queue.id
      limit 1
    ) as judged;
    exit when cardinality(v_positions) >= p_limit or coalesce(cardinality(claim.tids), 0) < v_wanted or v_wanted = 1000;
    v_wanted := least(p_limit + 3 * cardinality(passed), 1000);
  end loop;

  if v_room.messages > 0 then
    -- An interrupted last attempt has to find room as soon as any consumer can take it.
    p_limit := least(p_limit, v_room.messages - trunkline._has_interrupted_last_attempt(p_queue, passed)::integer);
    claim.room := v_room;
  end if;
  claim.dead_letter_queue_id := v_dead_letter_queue_id;
  select
    coalesce(array_agg(claim.tids[kept]), '{}'), array_agg(claim.ids[kept]), array_agg(claim.group_tids[kept]),
    array_agg(claim.requester_numbers[kept]), array_agg(claim.slots[kept])
  into claim.tids, claim.ids, claim.group_tids, claim.requester_numbers, claim.slots
  from unnest(v_positions[:p_limit]) as kept;
end
$$;
