-- Stores the server's messages, except those over the queue's maximum size. Returns a comma-separated list that has
-- for each message its ID if it was stored, else the size limit in bytes that it exceeds. A row would cost more.
--
-- p_message_ids supply the random parts of the real IDs. They differ because the messages can have several senders.
create or replace function trunkline._send_standard_messages_returning_ids(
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
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
declare
  v_ids bigint[];
  v_size_limit text;
  -- An assignment is cheaper than `perform`.
  v_ignored bigint;
begin
  -- The most common call avoids the loop, since assigning array elements is comparatively slow.
  if cardinality(p_message_ids) = 1 and p_sizes_bytes[1] <= p_queue.maximum_message_size_bytes then
    v_ids := array[nextval('trunkline.messages_id_seq')];
    p_message_ids := array[trunkline._message_id(p_message_ids[1], p_queue.id, v_ids[1])];
  else
    v_size_limit := p_queue.maximum_message_size_bytes::text;
    for v_index in 1..cardinality(p_message_ids) loop
      v_ids[v_index] := nextval('trunkline.messages_id_seq');
      p_message_ids[v_index] := case
        when p_sizes_bytes[v_index] > p_queue.maximum_message_size_bytes then null
        else trunkline._message_id(p_message_ids[v_index], p_queue.id, v_ids[v_index])
      end;
    end loop;
  end if;
  v_ignored := trunkline._insert_messages(
    p_queue,
    trunkline._server_batch(
      p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_sender_ids,
      p_delays_seconds => p_delays_seconds
    ),
    p_now,
    v_ids
  );
  return array_to_string(p_message_ids, ',', v_size_limit);
end
$$;
