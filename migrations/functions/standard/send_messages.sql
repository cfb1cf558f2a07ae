-- Stores the server's messages, except those over the queue's maximum size. exceeded_limits is null if all were stored.
-- Otherwise it has an element for each message: null if it was stored, else the size limit in bytes that it exceeds.
--
-- The messages can come from several senders, so each has its own random part for its message ID.
create or replace function trunkline._send_standard_messages_returning_ids(
  p_queue trunkline.queues,
  p_random_ids uuid[],
  p_bodies text[],
  p_sizes_bytes integer[],
  p_delays_seconds integer[],
  p_attributes text[],
  p_trace_headers text[],
  p_group_ids text[],
  p_sender_ids text[],
  p_now timestamptz default null,
  out message_ids uuid[],
  out exceeded_limits integer[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
declare
  v_ids bigint[];
  -- An assignment is cheaper than `perform`.
  v_ignored bigint;
begin
  message_ids := p_random_ids;
  for v_index in 1..cardinality(p_random_ids) loop
    v_ids[v_index] := nextval('trunkline.messages_id_seq');
    message_ids[v_index] := trunkline._message_id(p_random_ids[v_index], p_queue.id, v_ids[v_index]);
  end loop;
  if p_queue.maximum_message_size_bytes < any (p_sizes_bytes) then
    for v_index in 1..cardinality(p_sizes_bytes) loop
      exceeded_limits[v_index] := null;
      if p_sizes_bytes[v_index] > p_queue.maximum_message_size_bytes then
        exceeded_limits[v_index] := p_queue.maximum_message_size_bytes;
        message_ids[v_index] := null;
      end if;
    end loop;
  end if;
  v_ignored := trunkline._insert_messages(
    p_queue,
    trunkline._server_batch(
      message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_sender_ids,
      p_delays_seconds => p_delays_seconds
    ),
    p_now,
    v_ids
  );
end
$$;
