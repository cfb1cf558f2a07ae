-- 0.1.0 servers infer which messages were stored from the returned size limit.
create or replace function trunkline._send_messages(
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
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._send_standard_messages(
    p_queue, p_message_ids, p_bodies, p_sizes_bytes, p_delays_seconds, p_attributes, p_trace_headers, p_group_ids,
    p_sender_ids, p_now
  );
  return (p_queue).maximum_message_size_bytes;
end
$$;
