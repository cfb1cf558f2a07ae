-- Receives up to p_limit visible messages of a standard queue, those that have been visible longest, in no particular
-- order. While the queue has noisy groups, preferred messages come first (_claim_fairly).
--
-- Hides them for the visibility timeout (null: the queue's) and gives them the nonce of this receive. Skips messages
-- that another transaction has locked. When p_in_flight_limit messages are in flight it raises TQ002.
--
-- Moves exhausted messages that it meets to the dead-letter queue. A last row, null but for dead_letter_queue_id, says
-- so (_claim_live_messages).
--
-- The statement that changes messages locks them first, in a query of its own, and finds them again by their TIDs. That
-- is the cheapest way. For `queue_id + 0`, see "Idioms" in migrations/README.md.
--
-- The planner settings make every plan scan messages_visible_at_idx from the low-water mark on, also while statistics
-- are stale: a sort or bitmap of a large backlog would take seconds. Up to PostgreSQL 17 a plan that needs what is
-- switched off has so high a cost that PostgreSQL would compile it, which takes a hundred times as long as running it;
-- so jit is off. And with a large backlog it would start parallel workers to find a few rows.
create or replace function trunkline._receive_messages(
  p_queue trunkline.queues,
  p_limit integer,
  p_visibility_timeout_seconds integer,
  p_in_flight_limit integer,
  p_now timestamptz default null,
  -- Only from a Consumer: see _count_for_consumer.
  p_free_slots integer default null
)
returns setof trunkline.received_message
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  -- Null: the messages that have been visible longest.
  v_claimed tid[];
  v_dead_letter_queue_id bigint;
  -- A row without a message.
  v_row trunkline.received_message;
  v_start timestamptz;
  v_headroom integer;
  v_preferred_from timestamptz;
  v_watched_until timestamptz;
  v_folded_through bigint;
  v_limit integer;
  v_limited record;
  v_nonce_seed constant bytea := trunkline._receipt_nonce_seed();
begin
  select
    trunkline._receive_start(progress, (p_queue).message_retention_seconds),
    trunkline._sampled_headroom(p_in_flight_limit, progress, v_now),
    (progress).preferred_from,
    (progress).watched_until,
    (progress).folded_through
  into v_start, v_headroom, v_preferred_from, v_watched_until, v_folded_through
  from trunkline._latest_progress((p_queue).id);
  if not found then
    v_start := '-infinity';
  end if;
  v_limit := least(
    p_limit, coalesce(v_headroom, trunkline._counted_headroom((p_queue).id, p_in_flight_limit, v_now))
  );
  -- One condition for both, since each expression adds to every receive.
  if v_limit <= 0 or (p_queue).paused_at is not null then
    if (p_queue).paused_at is not null then
      return;
    end if;
    raise exception 'Too many messages in flight: % is the maximum for this queue. This limit is set by TRUNKLINE_IN_FLIGHT_LIMIT_STANDARD.',
      p_in_flight_limit
      using errcode = 'TQ002';
  end if;

  if (p_queue).max_in_flight is not null or (p_queue).max_per_second is not null then
    v_limited := trunkline._claim_within_limits(
      p_queue, v_limit, v_start, v_preferred_from, v_nonce_seed, v_now, p_now, p_free_slots
    );
    v_claimed := v_limited.tids;
    v_dead_letter_queue_id := v_limited.dead_letter_queue_id;
    p_now := v_limited.received_at;
  elsif (p_queue).has_noisy_groups then
    select claimed.tids, claimed.dead_letter_queue_id
    into v_claimed, v_dead_letter_queue_id
    from trunkline._claim_fairly(p_queue, v_limit, v_start, v_preferred_from, v_now, p_now) as claimed;
  elsif (p_queue).max_receive_count is not null or p_free_slots is not null then
    select claimed.tids, claimed.dead_letter_queue_id
    into v_claimed, v_dead_letter_queue_id
    from trunkline._claim_live_messages(p_queue, v_limit, v_start, v_now, p_now) as claimed;
  end if;
  if p_free_slots is not null and (p_queue).max_in_flight is null and (p_queue).max_per_second is null then
    v_claimed := v_claimed[:trunkline._count_for_consumer(p_queue, v_claimed, p_free_slots)];
  end if;

  return query
  update trunkline.messages as message
  -- The clock is read when the rows are locked, so after the transaction has its id. The commit horizon rests on that
  -- order.
  set visible_at = coalesce(p_now, clock_timestamp())
        + make_interval(secs => coalesce(p_visibility_timeout_seconds, (p_queue).visibility_timeout_seconds)),
      received_at = coalesce(p_now, clock_timestamp()),
      first_received_at = coalesce(message.first_received_at, p_now, clock_timestamp()),
      receive_count = message.receive_count + 1,
      receipt_nonce = trunkline._receipt_nonce((p_queue).receipt_key, v_nonce_seed, message.id)
  where message.queue_id + 0 = (p_queue).id
    and message.ctid = any (
      coalesce(
        v_claimed,
        array(
          select found.ctid
          from trunkline.messages as found
          where found.queue_id = (p_queue).id
            and found.visible_at > '-infinity'
            and found.visible_at >= v_start
            and found.visible_at <= v_now
            and found.sent_at > v_now - make_interval(secs => (p_queue).message_retention_seconds)
          order by found.visible_at
          limit v_limit
          for update skip locked
        )
      )
    )
  returning
    null::integer,
    message.message_id,
    trunkline._receipt_handle(message.id, message.receipt_nonce),
    message.body,
    message.attributes,
    message.sender_id,
    message.sent_at,
    message.first_received_at,
    message.receive_count,
    message.group_id,
    message.deduplication_id,
    message.id,
    message.trace_header,
    message.dead_letter_source_arn,
    null::bigint;
  if found and coalesce(v_watched_until < v_now, true) then
    perform trunkline._watch_queue((p_queue).id, v_folded_through);
  end if;
  if v_dead_letter_queue_id is not null then
    v_row.dead_letter_queue_id := v_dead_letter_queue_id;
    return next v_row;
  end if;
end
$$;
