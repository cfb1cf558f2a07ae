-- Validates and sends any number of messages, all or none. Returns their ids in order.
create or replace function trunkline._send_to_queue(
  p_queue trunkline.queues,
  p_bodies text[],
  p_delays_seconds bigint[],
  p_attributes jsonb[],
  p_group_ids text[],
  p_deduplication_ids text[],
  p_trace_headers text[],
  out message_ids uuid[],
  out sequence_numbers bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sent constant record := trunkline._store_messages(
    p_queue, p_bodies, p_delays_seconds,
    trunkline._accept_messages(
      p_queue, p_bodies, p_delays_seconds, p_attributes, p_group_ids, p_deduplication_ids, p_trace_headers
    ),
    p_group_ids, p_deduplication_ids, p_trace_headers
  );
begin
  message_ids := v_sent.message_ids;
  sequence_numbers := v_sent.sequence_numbers;
end
$$;

-- Stores messages that passed _accept_messages, all or none. Returns their ids in order.
create or replace function trunkline._store_messages(
  p_queue trunkline.queues,
  p_bodies text[],
  p_delays_seconds bigint[],
  p_attributes jsonb[],
  p_group_ids text[],
  p_deduplication_ids text[],
  p_trace_headers text[],
  out message_ids uuid[],
  out sequence_numbers bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_id_seed constant text := trunkline._message_id_seed();
  -- An assignment is cheaper than `perform`.
  v_ignored bigint;
  v_sent record;
begin
  message_ids := '{}';
  for v_number in 1..coalesce(cardinality(p_bodies), 0) loop
    message_ids[v_number] := trunkline._message_id(v_id_seed, v_number);
  end loop;
  if not p_queue.is_fifo then
    v_ignored := trunkline._store_standard_messages(
      p_queue, message_ids, p_bodies, p_delays_seconds, p_attributes, p_trace_headers, p_group_ids, null
    );
    return;
  end if;

  if p_queue.detour_id is not null then
    p_queue := trunkline._take_detour(p_queue, false);
  elsif p_queue.forwards_to is not null and current_setting('transaction_isolation') <> 'read committed' then
    -- The queue may have moved here since the snapshot. Then this fails with 40001.
    perform from trunkline.queues as queue where queue.id = p_queue.id for key share;
  end if;
  -- The sizes have been checked.
  v_sent := trunkline._send_fifo_messages(
    p_queue, message_ids, p_bodies, array_fill(0, array[cardinality(message_ids)]), p_attributes::text[],
    p_trace_headers, p_group_ids, p_deduplication_ids, null
  );
  if array_position(v_sent.outcomes, 'no_deduplication_id') is not null then
    raise exception 'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly'
      using errcode = 'TQ012';
  end if;
  message_ids := v_sent.message_ids;
  sequence_numbers := v_sent.sequence_numbers;
end
$$;
