-- Stores messages in a standard queue, except those over its maximum size. Returns null if all were stored. Otherwise
-- it returns an element for each message: null if it was stored, else the size limit in bytes that it exceeds.
--
-- A null delay means the queue's, and a null sender its account. A null array stands for an array of nulls. The server
-- passes -1 and empty texts in place of null elements: a driver writes an array as text, in which they arrive as the
-- text NULL where array_nulls is off.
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
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_now timestamptz;
  -- Null: none.
  v_noisy_groups text[];
  v_stored bigint;
begin
  -- The commit horizon requires a transaction id and a write lock before the clock is read.
  lock table only trunkline.messages in row exclusive mode;
  v_now := coalesce(p_now, clock_timestamp());
  if (p_queue).has_noisy_groups then
    v_noisy_groups := trunkline._noisy_groups((p_queue).id);
  end if;

  insert into trunkline.messages (
    queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, trace_header, attributes, is_preferred, body
  )
  select
    (p_queue).id,
    nextval('trunkline.messages_id_seq'),
    v_now + make_interval(secs => coalesce(nullif(given.delay_seconds, -1), (p_queue).delay_seconds)),
    v_now,
    given.message_id,
    coalesce(given.sender_id, (p_queue).account_id),
    nullif(given.group_id, ''),
    nullif(given.trace_header, ''),
    nullif(given.attributes, '')::jsonb,
    trunkline._is_preferred(given.group_id, v_noisy_groups),
    given.body
  from (
    select
      unnest(p_message_ids) as message_id,
      unnest(p_bodies) as body,
      unnest(p_sizes_bytes) as size_bytes,
      unnest(p_delays_seconds) as delay_seconds,
      unnest(p_attributes) as attributes,
      unnest(p_trace_headers) as trace_header,
      unnest(p_group_ids) as group_id,
      unnest(p_sender_ids) as sender_id
  ) as given
  where given.size_bytes <= (p_queue).maximum_message_size_bytes;

  get diagnostics v_stored = row_count;
  if v_stored > 0 then
    insert into trunkline.count_deltas (queue_id, added, removed) values ((p_queue).id, v_stored, 0);
  end if;
  if v_stored = cardinality(p_message_ids) then
    return null;
  end if;
  return array(
    select case when size_bytes > (p_queue).maximum_message_size_bytes then (p_queue).maximum_message_size_bytes end
    from unnest(p_sizes_bytes) as size_bytes
  );
end
$$;
