-- Moves the message of a receipt handle to the dead-letter queue, whatever its receive count. Waits for other
-- transactions, as a delete in SQL does. Returns an outcome of _delete_messages or _delete_fifo_messages, where deleted
-- says that the message has moved; or no_dead_letter_queue. A superseded job is discarded instead.
create or replace function trunkline._dead_letter_message(
  p_queue trunkline.queues,
  p_receipt_handle text,
  p_reason text,
  p_now timestamptz default null
)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_handle record;
  v_groups trunkline.locked_group[];
  v_message record;
  v_dead_letter_queue trunkline.queues;
  v_ids bigint[];
  v_now timestamptz;
begin
  select * into v_handle from trunkline._read_receipt_handles(array[p_receipt_handle]);
  if (p_queue).is_fifo then
    v_groups := trunkline._lock_group_rows((p_queue).id, array[v_handle.id], false);
  end if;
  select message.ctid as tid, message.group_id, message.visible_at, message.message_key into v_message
  from trunkline.messages as message
  where message.queue_id = (p_queue).id and message.id = v_handle.id and message.receipt_nonce = v_handle.nonce
  limit 1
  for update;
  if not found then
    return case
      when trunkline._is_receipt_nonce((p_queue).receipt_key, v_handle.id, v_handle.nonce) then 'missing'
      else 'invalid'
    end;
  elsif (p_queue).is_fifo and v_message.visible_at <= coalesce(p_now, clock_timestamp()) then
    return 'stale';
  elsif v_message.message_key is not null
    and trunkline._is_superseded((p_queue).id, v_message.message_key, v_handle.id)
  then
    perform trunkline._discard_superseded(p_queue, array[v_message.tid], p_now);
    return 'deleted';
  end if;

  -- Locked, so that it is neither purged nor deleted before the commit.
  select * into v_dead_letter_queue
  from trunkline.queues as queue
  where queue.account_id = split_part((p_queue).dead_letter_target_arn, ':', 5)
    and queue.name = split_part((p_queue).dead_letter_target_arn, ':', 6)
    and queue.is_fifo = (p_queue).is_fifo
    and (queue.account_id, queue.name) <> ((p_queue).account_id, (p_queue).name)
  for key share;
  if not found then
    return 'no_dead_letter_queue';
  end if;
  if (p_queue).is_fifo then
    v_dead_letter_queue := trunkline._take_detour(v_dead_letter_queue, false);
    perform trunkline._take_send_locks(v_dead_letter_queue.id, array[v_message.group_id], false);
    v_ids := trunkline._number_dead_letters(v_dead_letter_queue.id, array[v_message.group_id], v_handle.id);
  end if;
  -- Read after the rows are locked, so after the transaction has its id. The commit horizon rests on that order.
  v_now := coalesce(p_now, clock_timestamp());
  perform trunkline._move_messages(p_queue, v_dead_letter_queue, array[v_message.tid], v_ids, false, v_now, p_reason);
  if (p_queue).is_fifo then
    perform trunkline._open_message_groups(
      v_dead_letter_queue, array[v_message.group_id], v_ids, v_now, false, v_now
    );
    perform trunkline._refresh_message_groups(p_queue, v_groups, false, v_now);
  end if;
  return 'deleted';
end
$$;
