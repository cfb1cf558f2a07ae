-- Stores messages in a standard queue, except those whose id is null. Returns how many it stored.
--
-- A null delay means the queue's, and a null sender its account. A null array stands for an array of nulls.
-- p_queue_ids names a queue for each message instead of p_queue. Then all messages need ids, delays and senders, and
-- only p_queue's noisy groups are known.
create or replace function trunkline._store_standard_messages(
  p_queue trunkline.queues,
  p_message_ids uuid[],
  p_bodies text[],
  p_delays_seconds bigint[],
  p_attributes jsonb[],
  p_trace_headers text[],
  p_group_ids text[],
  p_sender_ids text[],
  p_now timestamptz default null,
  p_queue_ids bigint[] default null
)
returns bigint
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_count constant bigint := num_nonnulls(variadic p_message_ids);
  v_transaction_id xid8;
  v_now timestamptz;
  -- Null: none.
  v_noisy_groups text[];
begin
  if coalesce(v_count, 0) = 0 then
    return 0;
  end if;
  -- The commit horizon requires this order: the transaction id, a write, the clock.
  v_transaction_id := pg_current_xact_id();
  if p_queue_ids is null then
    insert into trunkline.count_deltas (queue_id, added, removed) values (p_queue.id, v_count, 0);
  else
    insert into trunkline.count_deltas (queue_id, added, removed)
    select queue_id, count(*), 0 from unnest(p_queue_ids) as queue_id group by queue_id;
  end if;
  v_now := coalesce(p_now, clock_timestamp());

  if p_queue.has_noisy_groups then
    v_noisy_groups := trunkline._noisy_groups(p_queue.id);
  end if;

  insert into trunkline.messages (
    queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, trace_header, attributes, is_preferred, body
  )
  select
    coalesce(given.queue_id, p_queue.id),
    nextval('trunkline.messages_id_seq'),
    v_now + make_interval(secs => coalesce(given.delay_seconds, p_queue.delay_seconds)),
    v_now,
    given.message_id,
    coalesce(given.sender_id, p_queue.account_id),
    given.group_id,
    given.trace_header,
    given.attributes,
    trunkline._is_preferred(given.group_id, v_noisy_groups),
    given.body
  from (
    select
      unnest(p_queue_ids) as queue_id,
      unnest(p_message_ids) as message_id,
      unnest(p_bodies) as body,
      unnest(p_delays_seconds) as delay_seconds,
      unnest(p_attributes) as attributes,
      unnest(p_trace_headers) as trace_header,
      unnest(p_group_ids) as group_id,
      unnest(p_sender_ids) as sender_id
  ) as given
  where given.message_id is not null;
  return v_count;
end
$$;

-- Stores the server's messages, except those over the queue's maximum size. Returns null if all were stored. Otherwise
-- it returns an element for each message: null if it was stored, else the size limit in bytes that it exceeds.
--
-- The server passes -1 and empty strings in place of null elements, which would arrive as the string NULL where
-- array_nulls is off.
create or replace function trunkline._send_standard_messages(
  p_queue trunkline.queues,
  p_message_ids uuid[],
  p_bodies text[],
  p_sizes_bytes integer[],
  p_delays_seconds integer[],
  p_attributes text[],
  p_trace_headers text[],
  p_group_ids text[],
  p_sender_ids text[],
  p_now timestamptz default null
)
returns integer[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_exceeded_limits integer[];
  -- An assignment is cheaper than `perform`.
  v_ignored bigint;
begin
  if p_queue.maximum_message_size_bytes < any (p_sizes_bytes) then
    for v_index in 1..cardinality(p_sizes_bytes) loop
      v_exceeded_limits[v_index] := null;
      if p_sizes_bytes[v_index] > p_queue.maximum_message_size_bytes then
        v_exceeded_limits[v_index] := p_queue.maximum_message_size_bytes;
        p_message_ids[v_index] := null;
      end if;
    end loop;
  end if;
  v_ignored := trunkline._store_standard_messages(
    p_queue, p_message_ids, p_bodies, array_replace(p_delays_seconds, -1, null),
    array_replace(p_attributes, '', null)::jsonb[], array_replace(p_trace_headers, '', null),
    array_replace(p_group_ids, '', null), p_sender_ids, p_now
  );
  return v_exceeded_limits;
end
$$;
