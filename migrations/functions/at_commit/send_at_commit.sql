-- Sends one message when the caller's transaction commits. Until then, it holds no lock of the queue.
create or replace function trunkline.send_at_commit(
  queue_name text,
  message_body text,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  -- An assignment is cheaper than `perform`.
  v_ignored text;
begin
  v_ignored := trunkline._stage_send(
    queue_name, trunkline._require_text_body(message_body), delay_seconds, message_attributes, message_group_id,
    message_deduplication_id, trace_header
  );
end
$$;

-- The same for json.
create or replace function trunkline.send_at_commit(
  queue_name text,
  message_body json,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ignored text;
begin
  v_ignored := trunkline._stage_send(
    queue_name, trunkline._body_text(message_body), delay_seconds, message_attributes, message_group_id,
    message_deduplication_id, trace_header
  );
end
$$;

-- The same for jsonb.
create or replace function trunkline.send_at_commit(
  queue_name text,
  message_body jsonb,
  delay_seconds double precision default null,
  message_attributes anycompatible default null,
  message_group_id text default null,
  message_deduplication_id text default null,
  trace_header text default null
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ignored text;
begin
  v_ignored := trunkline._stage_send(
    queue_name, trunkline._body_text(message_body), delay_seconds, message_attributes, message_group_id,
    message_deduplication_id, trace_header
  );
end
$$;

-- Authorizes and validates a send. The commit does neither again, and takes the account from the staged row.
create or replace function trunkline._stage_send(
  p_queue_name text,
  p_body text,
  p_delay_seconds double precision,
  p_attributes anycompatible,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'send');
  v_delay_seconds bigint;
  v_attributes jsonb;
  v_is_usual boolean := trunkline._is_usual_body(p_body, v_queue.maximum_message_size_bytes);
  v_ignored text;
begin
  if num_nonnulls(p_delay_seconds, p_attributes) > 0 then
    v_delay_seconds := trunkline._whole_seconds(p_delay_seconds);
    v_attributes := trunkline._json_value(p_attributes);
    v_is_usual := v_is_usual
      and (v_attributes is null or trunkline._are_usual_attributes(v_attributes, p_body, v_queue.maximum_message_size_bytes));
  end if;
  -- As in _send_message, the usual message is checked without arrays.
  v_is_usual := v_is_usual and trunkline._are_usual_options(v_delay_seconds, p_group_id, p_trace_header) and case
    when v_queue.is_fifo then p_group_id is not null and coalesce(v_delay_seconds, 0) = 0
      and trunkline._is_message_identifier(p_deduplication_id) is not false
    else p_deduplication_id is null
  end;
  if v_is_usual is not true then
    v_attributes := (trunkline._accept_messages(v_queue, trunkline._message_batch(
      array[p_body],
      p_delays_seconds => array[v_delay_seconds],
      p_attributes => array[v_attributes],
      p_group_ids => array[p_group_id],
      p_deduplication_ids => array[p_deduplication_id],
      p_trace_headers => array[p_trace_header]
    )))[1];
  end if;
  if p_deduplication_id is null and v_queue.content_based_deduplication then
    p_deduplication_id := trunkline._content_deduplication_id(p_body);
  end if;
  v_ignored := trunkline._stage_message(
    false, v_queue.account_id, v_queue.name, p_body, v_attributes, p_group_id, p_deduplication_id, p_trace_header,
    p_delay_seconds => v_delay_seconds
  );
end
$$;
