-- Repeats an earlier receive by its attempt id: hides the same messages anew and returns their ids. Returns an empty
-- array when there is no such attempt. Raises TQ005 when a message of the attempt has since been deleted, changed or
-- received again, or has expired.
--
-- Takes the lock of the attempt until the transaction ends: a repeat that comes while the first receive is still
-- running has to wait for it, to find what it returned. With p_is_autocommit it does not wait for the lock, or for a
-- transaction that has locked its messages, and raises TQ006.
create or replace function trunkline._repeat_receive(
  p_queue trunkline.queues,
  p_attempt_id text,
  p_timeout interval,
  p_is_autocommit boolean,
  p_now timestamptz default null
)
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant bigint := hashtextextended('receive attempt ' || p_attempt_id, (p_queue).id);
  v_attempt trunkline.receive_attempts;
  v_groups trunkline.locked_group[];
  v_now timestamptz;
  v_tids tid[];
  v_is_busy boolean;
begin
  if not p_is_autocommit then
    perform pg_advisory_xact_lock(v_key);
  elsif not pg_try_advisory_xact_lock(v_key) then
    raise exception 'The same receive attempt is in progress in another transaction.' using errcode = 'TQ006';
  end if;
  select * into v_attempt
  from trunkline.receive_attempts as attempt
  where attempt.queue_id = (p_queue).id
    and attempt.attempt_id = p_attempt_id
    and attempt.expires_at > coalesce(p_now, clock_timestamp());
  if not found then
    return '{}';
  end if;

  v_groups := trunkline._lock_group_rows((p_queue).id, v_attempt.ids, p_is_autocommit);
  if (p_queue).max_in_flight is not null then
    -- As in _set_fifo_visibility.
    perform from trunkline.messages
    where queue_id = (p_queue).id and id = any (v_attempt.ids)
    for no key update skip locked;
  end if;
  v_now := coalesce(p_now, clock_timestamp());
  -- The slots of these messages may have been given to others, so this has to be a new receive.
  if (p_queue).max_in_flight is not null and v_attempt.visible_at <= v_now then
    return '{}';
  end if;
  -- Messages that are still in flight were received before the pause. Once they have timed out, it holds for them too.
  if (p_queue).has_group_pauses and v_attempt.visible_at <= v_now
    and array(select locked.group_id::text from unnest(v_groups) as locked) && trunkline._paused_groups(p_queue, v_now)
  then
    return '{}';
  end if;
  select
    coalesce(
      array_agg(found.tid) filter (
        where found.receipt_nonce = received.nonce
          and found.visible_at = v_attempt.visible_at
          and found.sent_at > v_now - make_interval(secs => (p_queue).message_retention_seconds)
      ),
      '{}'
    ),
    bool_or(found.group_id <> all (array(select locked.group_id from unnest(v_groups) as locked)))
      filter (where found.id is not null)
  into v_tids, v_is_busy
  from trunkline._find_messages((p_queue).id, v_attempt.ids) as found
  join unnest(v_attempt.receipt_nonces) with ordinality as received (nonce, ordinality) using (ordinality);
  if v_is_busy then
    raise exception 'Another transaction has locked messages of this receive attempt.' using errcode = 'TQ006';
  end if;
  if cardinality(v_tids) < cardinality(v_attempt.ids) then
    raise exception 'Value % for parameter ReceiveRequestAttemptId is invalid. Reason: The receiveRequestAttemptId is not valid anymore since the receive call is not retryable.',
      p_attempt_id
      using errcode = 'TQ005';
  end if;

  update trunkline.messages as message
  set visible_at = v_now + p_timeout
  where message.ctid = any (v_tids) and message.queue_id + 0 = (p_queue).id;
  perform trunkline._refresh_message_groups(p_queue, v_groups, false, v_now);
  if v_now + p_timeout < v_attempt.visible_at then
    perform trunkline._wake_polls((p_queue).id);
  end if;
  update trunkline.receive_attempts as attempt
  set visible_at = v_now + p_timeout
  where attempt.queue_id = (p_queue).id and attempt.attempt_id = p_attempt_id;
  return v_attempt.ids;
end
$$;

-- Returns the messages of a repeated receive, in their original order.
create or replace function trunkline._repeated_messages(p_queue_id bigint, p_ids bigint[])
returns setof trunkline.received_message
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return query
  select
    1,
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
    null::bigint
  from unnest(p_ids) with ordinality as received (id, ordinality)
  cross join lateral (
    select *
    from trunkline.messages as found
    where found.queue_id = p_queue_id and found.id = received.id
    limit 1
  ) as message
  order by received.ordinality;
end
$$;

-- Stores what a receive returned under its attempt id, for five minutes.
create or replace function trunkline._keep_receive_attempt(
  p_queue trunkline.queues,
  p_attempt_id text,
  p_ids bigint[],
  p_nonce_seed bytea,
  p_visible_at timestamptz,
  p_now timestamptz
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.receive_attempts as attempt (
    queue_id, attempt_id, ids, receipt_nonces, visible_at, expires_at
  )
  values (
    (p_queue).id,
    p_attempt_id,
    p_ids,
    array(
      select trunkline._receipt_nonce((p_queue).receipt_key, p_nonce_seed, received.id)
      from unnest(p_ids) with ordinality as received (id, ordinality)
      order by received.ordinality
    ),
    p_visible_at,
    p_now + interval '5 minutes'
  )
  on conflict on constraint receive_attempts_pkey do update
  set ids = excluded.ids,
      receipt_nonces = excluded.receipt_nonces,
      visible_at = excluded.visible_at,
      expires_at = excluded.expires_at;
end
$$;
