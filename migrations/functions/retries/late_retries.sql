-- A message that would expire before its retry moves to the dead-letter queue at once.

-- Without a dead-letter queue the message stays, because an expedite or a longer retention period can still save it.
create or replace function trunkline._warn_of_expiry(p_queue trunkline.queues, p_message_id uuid)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  raise warning 'The message % will expire before its retry, and the queue % has no dead-letter queue.',
    p_message_id, p_queue.name
    using hint = 'Set a RedrivePolicy, raise MessageRetentionPeriod, or retry sooner.';
end
$$;

-- Dead-letters the held messages that would expire during the delay of a release, and returns how many it moved.
create or replace function trunkline._dead_letter_late_releases(
  p_queue trunkline.queues,
  p_receipt_handles text[],
  p_delay_seconds integer,
  p_now timestamptz default null
)
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_held constant record := trunkline._lock_held_messages(p_queue, p_receipt_handles, p_now);
  v_reason constant text := format(
    'The message would have expired during the delay of its release (%s s).', p_delay_seconds
  );
  v_message record;
  v_moved integer := 0;
begin
  for v_message in
    select message.message_id, trunkline._receipt_handle(message.id, message.receipt_nonce) as receipt_handle
    from trunkline.messages as message
    where message.ctid = any (v_held.tids)
      and message.queue_id + 0 = (p_queue).id
      and trunkline._expires_by(p_queue, message.sent_at, v_held.locked_at + make_interval(secs => p_delay_seconds))
    -- The dead letters of a FIFO group stay in order, and two batches lock their groups in the same order.
    order by message.group_id, message.id
  loop
    case trunkline._dead_letter_message(p_queue, v_message.receipt_handle, v_reason, p_now)
      when 'deleted' then
        v_moved := v_moved + 1;
      when 'no_dead_letter_queue' then
        perform trunkline._warn_of_expiry(p_queue, v_message.message_id);
      else
        null;
    end case;
  end loop;
  return v_moved;
end
$$;
