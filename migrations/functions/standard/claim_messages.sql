-- The first step of a receive from a standard queue. Locks up to p_limit visible messages, as far as the queue's limits
-- allow: those with a priority, then those that were given back, then preferred ones (_claim_fairly), then those that
-- have been visible longest. Under a limit per group, all messages come from _claim_by_level.
--
-- Skips messages that another transaction has locked, and moves exhausted ones to the dead-letter queue. Claims nothing
-- from a paused queue. Raises TQ002 when p_in_flight_limit messages are in flight.
--
-- The planner settings of its callers make every plan scan an index from its low-water mark on, even while statistics
-- are stale: a sort or bitmap of a large backlog would take seconds. Up to PostgreSQL 17 a plan that needs what is
-- switched off has so high a cost that PostgreSQL would compile it, so jit is off too.
create or replace function trunkline._claim_messages(
  p_queue trunkline.queues,
  p_limit integer,
  p_in_flight_limit integer,
  p_now timestamptz
)
returns trunkline.claim
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_claim trunkline.claim;
  v_start timestamptz;
  v_headroom integer;
  v_given_back_from timestamptz;
  v_preferred_from timestamptz;
  v_is_watched boolean;
  v_folded_through bigint;
  v_levels integer[];
  v_claimed record;
begin
  select
    trunkline._receive_start(progress, (p_queue).message_retention_seconds),
    trunkline._sampled_headroom(p_in_flight_limit, progress, v_now),
    (progress).given_back_from,
    (progress).preferred_from,
    (progress).watched_until >= v_now,
    (progress).folded_through,
    nullif(waiting.levels, '{}')
  into v_start, v_headroom, v_given_back_from, v_preferred_from, v_is_watched, v_folded_through, v_levels
  from (select) as always
  left join trunkline._latest_progress((p_queue).id) on true
  cross join lateral trunkline._waiting_levels((p_queue).id, (progress).priority_from, v_now) as waiting;
  p_limit := least(
    p_limit, coalesce(v_headroom, trunkline._counted_headroom((p_queue).id, p_in_flight_limit, v_now))
  );
  -- One condition for all that is rare, since each expression adds to every receive.
  if p_limit <= 0
    or num_nonnulls(
      (p_queue).paused_at, (p_queue).max_in_flight, (p_queue).max_per_second, (p_queue).max_in_flight_per_group,
      v_given_back_from, v_levels
    ) > 0
  then
    if (p_queue).paused_at is not null then
      return v_claim;
    elsif p_limit <= 0 then
      raise exception 'Too many messages in flight: % is the maximum for this queue. This limit is set by TRUNKLINE_IN_FLIGHT_LIMIT_STANDARD.',
        p_in_flight_limit
        using errcode = 'TQ002';
    elsif (p_queue).max_in_flight is not null or (p_queue).max_per_second is not null then
      v_claim.room := trunkline._find_room(p_queue, p_limit, v_now);
      p_limit := (v_claim.room).messages;
      if p_limit = 0 then
        return v_claim;
      end if;
    end if;
    if v_levels is not null or (p_queue).max_in_flight_per_group is not null then
      v_claim.is_ordered := v_levels is not null;
      v_claim := trunkline._claim_by_level(p_queue, coalesce(v_levels, '{}'), p_limit, v_claim, v_now, p_now);
    end if;
    if (p_queue).max_in_flight_per_group is not null then
      -- Maintenance passes full groups only in watched queues, so a receive that got nothing counts too.
      if v_is_watched is not true then
        perform trunkline._watch_queue((p_queue).id, v_folded_through)
        from trunkline._front_of_level((p_queue).id, 0, v_start, v_now, 1)
        limit 1;
      end if;
      return v_claim;
    elsif v_given_back_from is not null then
      v_claim.tids := v_claim.tids || trunkline._claim_given_back_messages(
        p_queue, p_limit - coalesce(cardinality(v_claim.tids), 0), v_given_back_from, v_now, v_claim.tids
      );
    end if;
  end if;

  if (p_queue).has_noisy_groups or (p_queue).max_receive_count is not null then
    if (p_queue).has_noisy_groups then
      v_claimed := trunkline._claim_fairly(
        p_queue, p_limit, v_start, v_preferred_from, v_now, p_now, coalesce(v_claim.tids, '{}')
      );
    else
      v_claimed := trunkline._claim_live_messages(
        p_queue, p_limit, v_start, v_now, p_now, coalesce(v_claim.tids, '{}')
      );
    end if;
    v_claim.tids := v_claimed.tids;
    v_claim.dead_letter_queue_id := coalesce(v_claimed.dead_letter_queue_id, v_claim.dead_letter_queue_id);
  else
    v_claim.tids := v_claim.tids || array(
      select message.ctid
      from trunkline.messages as message
      where message.queue_id = (p_queue).id
        and message.visible_at > '-infinity'
        and message.visible_at >= v_start
        and message.visible_at <= v_now
        and message.sent_at > v_now - make_interval(secs => (p_queue).message_retention_seconds)
        and (message.ctid = any (v_claim.tids)) is not true
      order by message.visible_at
      limit p_limit - coalesce(cardinality(v_claim.tids), 0)
      for update skip locked
    );
  end if;
  if v_is_watched is not true and v_claim.tids <> '{}' then
    perform trunkline._watch_queue((p_queue).id, v_folded_through);
  end if;
  return v_claim;
end
$$;

-- Locks up to p_limit messages that a Consumer has given back. Exhausted ones are left to the ordinary claim.
create or replace function trunkline._claim_given_back_messages(
  p_queue trunkline.queues,
  p_limit integer,
  p_from timestamptz,
  p_claimed_at timestamptz,
  p_except tid[] default null
)
returns tid[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return array(
    select message.ctid
    from trunkline.messages as message
    where message.queue_id = (p_queue).id
      and message.precedence = 0
      and message.visible_at >= p_from
      and message.visible_at <= p_claimed_at
      and message.sent_at > p_claimed_at - make_interval(secs => (p_queue).message_retention_seconds)
      and not trunkline._is_exhausted(message, (p_queue).max_receive_count)
      and (message.ctid = any (p_except)) is not true
    order by message.visible_at
    limit p_limit
    for update skip locked
  );
end
$$;
