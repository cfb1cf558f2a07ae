-- Sends as send_keyed_message does with replace, and also takes the place of a message that waits for a retry.
create or replace function trunkline._send_keyed_job(
  queue_name text,
  message_key text,
  message_body text,
  delay_seconds bigint,
  max_delay_seconds bigint,
  message_attributes jsonb,
  message_group_id text,
  trace_header text,
  out message_id uuid,
  out outcome text
)
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'send');
  v_sent constant record := trunkline._send_keyed_message(
    queue_name, message_key, message_body, 'replace', delay_seconds, max_delay_seconds, message_attributes,
    coalesce(message_group_id, trunkline._group_of_key(v_queue, message_key)), trace_header
  );
begin
  perform trunkline._supersede_retries(v_queue, message_key);
  message_id := v_sent.message_id;
  outcome := v_sent.outcome;
end
$$;

-- Removes the waiting and retrying messages of a key, and with p_takes_in_flight also the running ones. Returns
-- discarded or not_found, or else locked or in_flight if one remains.
create or replace function trunkline._cancel_unfinished_messages(
  p_queue trunkline.queues,
  p_message_key text,
  p_takes_in_flight boolean,
  p_now timestamptz default null
)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_has_canceled constant boolean := trunkline._cancel_keyed_message(p_queue, p_message_key, p_now);
  v_key constant trunkline.message_keys := (trunkline._take_key(p_queue, p_message_key)).latest;
  v_ids constant bigint[] := array(select id from trunkline._unfinished_messages(v_key));
  v_outcomes text[];
begin
  if v_ids <> '{}' then
    perform pg_advisory_xact_lock_shared(trunkline._cancel_lock(p_queue.id));
    v_outcomes := trunkline._delete_selected_batch(p_queue, v_ids, p_takes_in_flight, p_now, false);
  end if;
  return case
    when 'in_flight' = any (v_outcomes) then 'in_flight'
    when 'busy' = any (v_outcomes) then 'locked'
    when v_has_canceled or 'done' = any (v_outcomes) then 'discarded'
    else 'not_found'
  end;
end
$$;

-- A key needs only send, as in cancel_keyed_message. Canceling a running job needs receive, as in cancel_messages.
create or replace function trunkline._cancel_keyed_job(p_queue_name text, p_message_key text)
returns text
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_keyed_queue(p_queue_name, p_message_key);
  v_outcome constant text := trunkline._cancel_unfinished_messages(
    v_queue, p_message_key, trunkline._is_granted(v_queue.account_id, v_queue.name, 'receive')
  );
begin
  if v_outcome = 'in_flight' then
    perform trunkline._require_privilege(v_queue.account_id, v_queue.name, 'receive');
  end if;
  return v_outcome;
end
$$;
