-- Sends one message in the caller's transaction. It becomes visible when the transaction commits.
create or replace function trunkline.send_message(
  queue_name text,
  message_body text,
  delay_seconds bigint default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns table (message_id uuid, sequence_number text)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sent constant record := trunkline._send_message(
    queue_name, message_body, delay_seconds, message_attributes, message_group_id, message_deduplication_id,
    trace_header
  );
begin
  message_id := v_sent.message_id;
  sequence_number := v_sent.sequence_number;
  return next;
end
$$;

-- As send_message of a text, for the json that json_build_object and similar functions return.
create or replace function trunkline.send_message(
  queue_name text,
  message_body json,
  delay_seconds bigint default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns table (message_id uuid, sequence_number text)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sent constant record := trunkline._send_message(
    queue_name, message_body::text, delay_seconds, message_attributes, message_group_id, message_deduplication_id,
    trace_header
  );
begin
  message_id := v_sent.message_id;
  sequence_number := v_sent.sequence_number;
  return next;
end
$$;

-- As send_message of a text, for jsonb.
create or replace function trunkline.send_message(
  queue_name text,
  message_body jsonb,
  delay_seconds bigint default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns table (message_id uuid, sequence_number text)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sent constant record := trunkline._send_message(
    queue_name, message_body::text, delay_seconds, message_attributes, message_group_id, message_deduplication_id,
    trace_header
  );
begin
  message_id := v_sent.message_id;
  sequence_number := v_sent.sequence_number;
  return next;
end
$$;

create or replace function trunkline._send_message(
  p_queue_name text,
  p_body text,
  p_delay_seconds bigint,
  p_attributes anycompatible,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text,
  out message_id uuid,
  out sequence_number text
)
language plpgsql
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'send');
  v_sent record;
begin
  v_sent := trunkline._send_to_queue(
    v_queue,
    trunkline._message_batch(
      array[p_body],
      p_delays_seconds => array[p_delay_seconds],
      p_attributes => array[case when p_attributes is not null then trunkline._json_value(p_attributes) end],
      p_group_ids => array[p_group_id],
      p_deduplication_ids => array[p_deduplication_id],
      p_trace_headers => array[p_trace_header]
    )
  );
  message_id := v_sent.message_ids[1];
  sequence_number := trunkline._sequence_number(v_sent.sequence_numbers[1]);
end
$$;
