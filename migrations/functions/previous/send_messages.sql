-- Servers up to 0.7.0 choose the message IDs themselves. Returns null if all were stored. Otherwise it returns
-- an element for each message: null if it was stored, else the size limit in bytes that it exceeds.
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
set plan_cache_mode = force_generic_plan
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
  v_ignored := trunkline._insert_messages(
    p_queue,
    trunkline._server_batch(
      p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_sender_ids,
      p_delays_seconds => p_delays_seconds
    ),
    p_now
  );
  return v_exceeded_limits;
end
$$;
