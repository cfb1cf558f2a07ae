-- Validates and sends one message. p_is_json says that _body_text has made the body of a json or jsonb value.
--
-- Wrapping a message in arrays costs more than storing it, so the usual message is checked and stored without them.
-- Everything else, and with it every error, is left to _send_to_queue.
-- test/sql/public/single-sends.integration.test.ts checks that the two agree.
create or replace function trunkline._send_message(
  p_queue_name text,
  p_body text,
  p_delay_seconds bigint,
  p_attributes anycompatible,
  p_group_id text,
  p_deduplication_id text,
  p_trace_header text,
  p_is_json boolean,
  out message_id uuid,
  out sequence_number text
)
language plpgsql
set search_path = pg_catalog, pg_temp
set plan_cache_mode = force_generic_plan
as $$
declare
  v_account_id constant text := trunkline._authorized_account(p_queue_name, 'send');
  v_found record;
  v_queue trunkline.queues;
  v_is_usual boolean;
  v_attributes jsonb;
  v_precedence smallint;
  v_is_preferred boolean;
  v_transaction_id xid8;
  v_id bigint;
  v_now timestamptz;
  v_sent record;
begin
  -- This does the work of _find_queue, which saves a call.
  select queue into v_found
  from trunkline.queues as queue
  where name = p_queue_name and account_id = coalesce(v_account_id, (select settings.account_id from trunkline.settings));
  if not found then
    perform trunkline._raise_queue_not_found(p_queue_name, 'send');
  end if;
  v_queue := v_found.queue;

  v_is_usual := trunkline._is_usual_body(p_body, v_queue.maximum_message_size_bytes, p_is_json);
  if p_attributes is not null then
    -- Calling _json_value would cost more than the conversion.
    v_attributes := case pg_typeof(p_attributes)
      when 'jsonb'::regtype then to_jsonb(p_attributes) else trunkline._json_value(p_attributes)
    end;
    v_is_usual := v_is_usual
      and trunkline._are_usual_attributes(v_attributes, p_body, v_queue.maximum_message_size_bytes);
    v_precedence := trunkline._precedence(v_attributes);
  end if;
  if num_nonnulls(p_delay_seconds, p_group_id, p_trace_header) > 0 then
    v_is_usual := v_is_usual and trunkline._are_usual_options(p_delay_seconds, p_group_id, p_trace_header);
  end if;

  if v_is_usual and not v_queue.is_fifo and p_deduplication_id is null then
    -- The commit horizon requires this order: the transaction id, a write, the clock.
    v_transaction_id := pg_current_xact_id();
    insert into trunkline.count_deltas (queue_id, added, removed) values (v_queue.id, 1, 0);
    v_now := clock_timestamp();
    v_id := nextval('trunkline.messages_id_seq');
    message_id := trunkline._message_id(gen_random_uuid(), v_queue.id, v_id);
    if v_queue.has_noisy_groups then
      v_is_preferred := trunkline._is_preferred(p_group_id, trunkline._noisy_groups(v_queue.id));
    end if;
    insert into trunkline.messages (
      queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, trace_header, attributes, is_preferred,
      precedence, slot, body
    )
    values (
      v_queue.id, v_id, v_now + make_interval(secs => coalesce(p_delay_seconds, v_queue.delay_seconds)), v_now,
      message_id, v_queue.account_id, p_group_id, p_trace_header, v_attributes, v_is_preferred, v_precedence,
      trunkline._first_slot(v_queue.max_in_flight_per_group), p_body
    );
    return;
  elsif v_is_usual and v_queue.is_fifo and p_group_id is not null and coalesce(p_delay_seconds, 0) = 0
    and coalesce(trunkline._is_message_identifier(p_deduplication_id), v_queue.content_based_deduplication)
  then
    v_sent := trunkline._try_add_fifo_message(
      v_queue, p_body, v_attributes, p_group_id, p_deduplication_id, p_trace_header
    );
    message_id := v_sent.message_id;
    sequence_number := trunkline._sequence_number(v_sent.id);
    if message_id is not null then
      return;
    end if;
  end if;

  v_sent := trunkline._send_to_queue(
    v_queue,
    trunkline._message_batch(
      array[p_body],
      p_delays_seconds => array[p_delay_seconds],
      p_attributes => array[v_attributes],
      p_group_ids => array[p_group_id],
      p_deduplication_ids => array[p_deduplication_id],
      p_trace_headers => array[p_trace_header]
    )
  );
  message_id := v_sent.message_ids[1];
  sequence_number := trunkline._sequence_number(v_sent.sequence_numbers[1]);
end
$$;

-- Only a send that is in progress during the upgrade from 3.0.0 calls this. Delete it in the release after 3.1.0.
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
  v_sent constant record := trunkline._send_message(
    p_queue_name, p_body, p_delay_seconds, p_attributes, p_group_id, p_deduplication_id, p_trace_header, p_is_json => false
  );
begin
  message_id := v_sent.message_id;
  sequence_number := v_sent.sequence_number;
end
$$;
