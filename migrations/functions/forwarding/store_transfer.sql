-- Claims the deduplication ids with which messages of a transfer were sent, until their five minutes are over. Returns
-- the ids of the messages that are duplicates, because the queue got others with their deduplication ids. A message
-- that was here before and comes back is none.
create or replace function trunkline._deduplicate_transfer(
  p_queue trunkline.queues,
  p_messages json,
  p_ids bigint[],
  p_now timestamptz
)
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sent record;
  v_claimed record;
begin
  select
    array_agg(given.deduplication_id order by given.new_id) as deduplication_ids,
    array_agg(given.group_id order by given.new_id) as group_ids,
    array_agg(given.message_id order by given.new_id) as message_ids,
    array_agg(given.new_id order by given.new_id) as ids,
    array_agg(given.deduplicated_until order by given.new_id) as deduplicated_until
  into v_sent
  from (
    select listed.*, p_ids[row_number() over (order by listed.id)] as new_id
    from json_to_recordset(p_messages) as listed (
      id bigint, message_id uuid, group_id text, deduplication_id text, deduplicated_until timestamptz
    )
  ) as given
  where given.deduplicated_until > p_now;
  if v_sent.ids is null then
    return '{}';
  end if;
  v_claimed := trunkline._deduplicate(
    p_queue, v_sent.deduplication_ids, v_sent.group_ids, v_sent.message_ids, v_sent.ids, p_now
  );
  update trunkline.deduplications as known
  set id = given.id, expires_at = given.deduplicated_until
  from unnest(
    v_sent.deduplication_ids, v_sent.group_ids, v_sent.message_ids, v_sent.ids, v_sent.deduplicated_until
  ) as given (deduplication_id, group_id, message_id, id, deduplicated_until)
  where known.queue_id = (p_queue).id
    and known.deduplication_id = given.deduplication_id
    and known.scope in ('', given.group_id)
    and known.message_id = given.message_id
    -- Nearly always a transfer takes less.
    and (known.id <> given.id or known.expires_at > given.deduplicated_until + interval '1 second');
  return array(
    select given.id
    from unnest(v_sent.ids, v_sent.message_ids, v_claimed.message_ids) as given (id, message_id, first_message_id)
    where given.message_id <> given.first_message_id
  );
end
$$;

-- Stores messages of a transfer in the queue where they belong.
--
-- They keep what they have, but for the id: that is drawn here, under the send locks. So the messages of a group are in
-- the order in which they arrive, and no two have one id. The delay of a FIFO queue applies here. That of a standard
-- queue is over, because delayed messages are not transferred.
--
-- In a FIFO queue it waits for others that send to the message groups. The caller limits that.
create or replace function trunkline._store_forwarded_messages(
  p_queue trunkline.queues,
  p_messages json,
  p_now timestamptz
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  -- No consumer sees the numbers in a forwarding queue.
  v_last_id constant bigint :=
    case when (p_queue).forwards_to is null then (p_messages -> -1 ->> 'id')::bigint else 0 end;
  v_now timestamptz;
  v_group_ids text[];
  v_noisy_groups text[];
  v_ids bigint[];
  v_duplicates bigint[] := '{}';
  v_stored record;
begin
  if (p_queue).is_fifo then
    v_group_ids := array(select given.group_id from json_to_recordset(p_messages) as given (group_id text));
    perform trunkline._take_send_locks((p_queue).id, v_group_ids, false);
  end if;
  -- Read after the transaction has its id. The commit horizon rests on that order.
  v_now := coalesce(p_now, clock_timestamp());
  if (p_queue).is_fifo then
    -- Like dead letters, they must come after the stored messages of their groups even if the sequence is behind.
    v_ids := trunkline._number_dead_letters((p_queue).id, v_group_ids, v_last_id);
    v_duplicates := trunkline._deduplicate_transfer(p_queue, p_messages, v_ids, v_now);
  else
    v_ids := trunkline._draw_ids_after(json_array_length(p_messages), v_last_id);
    if (p_queue).has_noisy_groups then
      v_noisy_groups := trunkline._noisy_groups((p_queue).id);
    end if;
  end if;
  with stored as (
    insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, first_received_at, receive_count, receive_count_on_arrival, message_id,
      sender_id, group_id, deduplication_id, trace_header, dead_letter_source_arn, attributes, is_preferred, body,
      last_error, last_error_at, last_error_attempt, earlier_errors, dead_lettered_at, earlier_sources, precedence, slot,
      original_sent_at, earlier_attempts
    )
    select
      (p_queue).id,
      given.new_id,
      case
        when (p_queue).is_fifo and given.receive_count = 0
          then greatest(v_now, least(given.sent_at, v_now) + make_interval(secs => (p_queue).delay_seconds))
        else v_now
      end,
      -- The clock of the other database may be ahead.
      least(given.sent_at, v_now),
      given.first_received_at,
      given.receive_count,
      given.receive_count_on_arrival,
      given.message_id,
      given.sender_id,
      given.group_id,
      given.deduplication_id,
      given.trace_header,
      given.dead_letter_source_arn,
      given.attributes,
      trunkline._is_preferred(given.group_id, v_noisy_groups),
      given.body,
      given.last_error,
      given.last_error_at,
      given.last_error_attempt,
      given.earlier_errors,
      given.dead_lettered_at,
      given.earlier_sources,
      case when not (p_queue).is_fifo then trunkline._precedence(given.attributes) end,
      trunkline._first_slot((p_queue).max_in_flight_per_group),
      given.original_sent_at,
      given.earlier_attempts
    from (
      select listed.*, v_ids[row_number() over (order by listed.id)] as new_id
      from json_populate_recordset(null::trunkline.messages, p_messages) as listed
    ) as given
    where given.new_id <> all (v_duplicates)
    returning group_id, id, message_id, dead_letter_source_arn
  )
  select
    array_agg(stored.group_id) as group_ids,
    array_agg(stored.id) as ids,
    array_agg(stored.message_id) as message_ids,
    array_agg(stored.dead_letter_source_arn) as source_arns
  into v_stored
  from stored;
  if v_stored.ids is null then
    return;
  end if;
  perform trunkline._record_locations(p_queue, v_stored.message_ids, v_stored.ids);
  insert into trunkline.count_deltas (queue_id, added, removed, cause, dead_letters)
  values ((p_queue).id, cardinality(v_stored.ids), 0, 'moved', trunkline._tally_dead_letters(v_stored.source_arns, 1));
  if (p_queue).is_fifo then
    perform trunkline._open_message_groups(p_queue, v_stored.group_ids, v_stored.ids, v_now, true, v_now);
  end if;
end
$$;

-- Stores a transfer of _next_transfer, once: a repeat changes nothing. p_source is the database that it comes from.
-- Returns the queue that has got the messages, and an outcome:
--
--   stored     they are there, since now or an earlier call
--   busy       another transaction has locked the queue, or sends to one of the message groups; try again
--   no_queue   the queue does not live here
--   withdrawn  the transfer will never be stored here
--
-- Messages from before the queue was created or purged are discarded. p_source_time is a recent reading of the source's
-- clock, which cancels any skew. The older the reading, the more messages are kept.
--
-- The id of a transfer is kept until the next one of its queue has come and no statement can be left that would store
-- it again. That of the last transfer is kept for longer than any message.
create or replace function trunkline._store_transfer(
  p_id uuid,
  p_previous_id uuid,
  p_account_id text,
  p_queue_name text,
  p_is_fifo boolean,
  p_messages json,
  p_source text,
  p_now timestamptz default null,
  p_source_time timestamptz default null,
  out queue_id bigint,
  out outcome text
)
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
#variable_conflict use_column
declare
  v_lookup constant record := trunkline._try_lock_queue(p_account_id, p_queue_name);
  v_queue trunkline.queues := v_lookup.locked;
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
begin
  if v_queue.is_fifo is distinct from p_is_fifo
    or (v_queue.forwards_to <> p_source and v_queue.is_relay is null)
  then
    outcome := case when v_lookup.is_busy then 'busy' else 'no_queue' end;
    return;
  end if;
  queue_id := v_queue.id;
  if p_is_fifo then
    -- Consumers hold send locks for moments, and under load there are always some.
    perform trunkline._limit_lock_waits(100);
  end if;
  outcome := 'stored';
  insert into trunkline.stored_transfers (id, keep_until) values (p_id, v_now + interval '15 days')
  on conflict do nothing;
  if not found then
    if (select stored.is_withdrawn from trunkline.stored_transfers as stored where stored.id = p_id) then
      outcome := 'withdrawn';
    end if;
    return;
  end if;
  update trunkline.stored_transfers as stored
  set keep_until = v_now + interval '1 hour'
  where stored.id = p_previous_id;

  -- After the clock was set back, a time in the future would discard every message.
  if v_queue.forwards_to is null and v_queue.cleared_at <= v_now and p_source_time is not null then
    select json_agg(listed.message) into p_messages
    from json_array_elements(p_messages) as listed (message)
    where (p_source_time - (listed.message ->> 'queued_at')::timestamptz > v_now - v_queue.cleared_at) is not true;
  end if;
  if p_messages is null then
    return;
  elsif v_queue.forwards_to = p_source then
    -- From the detour of a queue that moves there. It may come through here until the move ends.
    perform trunkline._require_moving_queue(v_queue.id);
  elsif p_source is distinct from v_queue.moves_from then
    v_queue := trunkline._take_detour(v_queue, false);
  end if;
  perform trunkline._store_forwarded_messages(v_queue, p_messages, p_now);
exception when lock_not_available or sqlstate 'TQ001' then
  outcome := 'busy';
end
$$;

-- Keeps a transfer from being stored here, if it is not stored yet. Returns whether it is.
create or replace function trunkline._withdraw_transfer(p_id uuid, p_now timestamptz default null)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.stored_transfers (id, keep_until, is_withdrawn)
  select p_id, coalesce(p_now, clock_timestamp()) + interval '1 hour', true
  where p_id is not null
  on conflict do nothing;
  return (select not stored.is_withdrawn from trunkline.stored_transfers as stored where stored.id = p_id);
end
$$;

-- Removes up to p_limit ids of transfers that nobody will store again. Returns how many.
create or replace function trunkline._reap_stored_transfers(p_limit integer, p_now timestamptz default null)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_removed bigint;
begin
  delete from trunkline.stored_transfers as stored
  where stored.id = any (
    array(
      select old.id
      from trunkline.stored_transfers as old
      where old.keep_until > '-infinity' and old.keep_until < coalesce(p_now, clock_timestamp())
      order by old.keep_until
      limit p_limit
      for update skip locked
    )
  );
  get diagnostics v_removed = row_count;
  return v_removed;
end
$$;
