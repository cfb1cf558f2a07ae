-- Validates and sends any number of messages, all or none. Returns their ids in order.
create or replace function trunkline._send_to_queue(
  p_queue trunkline.queues,
  p_batch trunkline.message_batch,
  out message_ids uuid[],
  out sequence_numbers bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_random constant uuid := gen_random_uuid();
  v_ids bigint[];
  -- An assignment is cheaper than `perform`.
  v_ignored bigint;
  v_sent record;
begin
  p_batch.attributes := trunkline._accept_messages(p_queue, p_batch);
  if not p_queue.is_fifo then
    message_ids := '{}';
    for v_number in 1..coalesce(cardinality(p_batch.bodies), 0) loop
      v_ids[v_number] := nextval('trunkline.messages_id_seq');
      message_ids[v_number] := trunkline._message_id(v_random, p_queue.id, v_ids[v_number]);
    end loop;
    p_batch.message_ids := message_ids;
    v_ignored := trunkline._insert_messages(p_queue, p_batch, null, v_ids);
  elsif cardinality(p_batch.bodies) > 0 then
    p_batch.message_ids := array_fill(v_random, array[cardinality(p_batch.bodies)]);
    v_sent := trunkline._add_fifo_messages(p_queue, p_batch);
    message_ids := v_sent.message_ids;
    sequence_numbers := v_sent.ids;
  else
    message_ids := '{}';
  end if;
end
$$;
