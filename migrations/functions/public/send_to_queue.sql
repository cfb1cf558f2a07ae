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
  v_count constant integer := coalesce(cardinality(p_bodies), 0);
  v_attributes text[];
  v_id_seed constant text := trunkline._message_id_seed();
  v_sizes integer[];
  -- An assignment is cheaper than `perform`.
  v_ignored integer[];
  v_sent record;
begin
  if coalesce(cardinality(p_delays_seconds), v_count) <> v_count
    or coalesce(cardinality(p_attributes), v_count) <> v_count
    or coalesce(cardinality(p_group_ids), v_count) <> v_count
    or coalesce(cardinality(p_deduplication_ids), v_count) <> v_count
    or coalesce(cardinality(p_trace_headers), v_count) <> v_count
  then
    raise exception 'Each array must be null or have one element for each message body.' using errcode = 'TQ012';
  end if;

  perform trunkline._validate_messages(
    (p_queue).is_fifo, trunkline._delay_limit((p_queue).message_retention_seconds), p_bodies, p_delays_seconds,
    p_group_ids, p_deduplication_ids
  );
  if num_nonnulls(variadic p_attributes) > 0 then
    v_attributes := trunkline._accept_message_attributes(p_attributes);
  end if;
  if num_nonnulls(variadic p_trace_headers) > 0 then
    perform trunkline._validate_trace_headers(p_trace_headers);
  end if;

  v_sizes := array(
    -- Sizes are only compared with the limit. Attributes count less than their JSON text, so they matter only near it.
    select octet_length(given.body) + case
      when octet_length(given.body) + octet_length(given.attributes) > (p_queue).maximum_message_size_bytes
        then trunkline._message_attributes_size(given.attributes::jsonb)
      else 0
    end
    from unnest(p_bodies, v_attributes) with ordinality as given (body, attributes, ordinality)
    order by given.ordinality
  );
  if (p_queue).maximum_message_size_bytes < any (v_sizes) then
    raise exception 'One or more parameters are invalid. Reason: Message must be shorter than % bytes.',
      (p_queue).maximum_message_size_bytes
      using errcode = 'TQ012';
  end if;

  message_ids := array(
    select trunkline._message_id(v_id_seed, given.number) from generate_series(1, v_count) as given (number)
  );
  if (p_queue).is_fifo then
    if (p_queue).detour_id is not null then
      p_queue := trunkline._take_detour(p_queue, false);
    elsif (p_queue).forwards_to is not null and current_setting('transaction_isolation') <> 'read committed' then
      -- The queue may have moved here since the snapshot. Then this fails with 40001.
      perform from trunkline.queues as queue where queue.id = (p_queue).id for key share;
    end if;
    v_sent := trunkline._send_fifo_messages(
      p_queue, message_ids, p_bodies, v_sizes, v_attributes, p_trace_headers, p_group_ids,
      p_deduplication_ids, null
    );
    message_ids := v_sent.message_ids;
    sequence_numbers := v_sent.sequence_numbers;
    if array_position(v_sent.outcomes, 'no_deduplication_id') is not null then
      raise exception 'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly'
        using errcode = 'TQ012';
    end if;
  else
    v_ignored := trunkline._send_standard_messages(
      p_queue, message_ids, p_bodies, v_sizes, p_delays_seconds::integer[], v_attributes,
      p_trace_headers, p_group_ids, null
    );
  end if;
end
$$;
