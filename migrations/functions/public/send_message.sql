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
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'send');
  v_now timestamptz;
  v_sent record;
begin
  -- Fast path: most messages are just a body for a standard queue.
  if num_nonnulls(p_delay_seconds, p_attributes, p_group_id, p_deduplication_id, p_trace_header) = 0 then
    if trunkline._are_plain_messages(v_queue, array[p_body]) then
      -- Assigns the transaction id before the clock is read, as the commit horizon requires.
      insert into trunkline.count_deltas (queue_id, added, removed) values (v_queue.id, 1, 0);
      v_now := clock_timestamp();
      message_id := gen_random_uuid();
      insert into trunkline.messages (queue_id, id, visible_at, sent_at, message_id, sender_id, body)
      values (
        v_queue.id, nextval('trunkline.messages_id_seq'), v_now + make_interval(secs => v_queue.delay_seconds), v_now,
        message_id, v_queue.account_id, p_body
      );
      return;
    end if;
  end if;

  v_sent := trunkline._send_to_queue(
    v_queue,
    array[p_body],
    array[p_delay_seconds],
    array[case when p_attributes is not null then trunkline._json_value(p_attributes) end],
    array[p_group_id],
    array[p_deduplication_id],
    array[p_trace_header]
  );
  message_id := v_sent.message_ids[1];
  sequence_number := trunkline._sequence_number(v_sent.sequence_numbers[1]);
end
$$;
