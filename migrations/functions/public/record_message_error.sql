-- Stores why a received message failed, without changing its visibility. Returns false if the message is gone or has
-- been received again, so that a slow consumer cannot overwrite a later error.
create or replace function trunkline.record_message_error(queue_name text, receipt_handle text, error text)
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'receive');
  v_stack_trace constant text := trunkline._take_stack_trace();
  v_handle record;
begin
  select * into v_handle from trunkline._read_receipt_handles(array[receipt_handle]);
  if trunkline._is_receipt_nonce(v_queue.receipt_key, v_handle.id, v_handle.nonce) is not true then
    perform trunkline._raise_invalid_receipt_handle(receipt_handle);
  end if;
  -- FIFO operations rely on the group's lock to keep the TIDs of its messages stable.
  if v_queue.is_fifo then
    perform trunkline._lock_group_rows(v_queue.id, array[v_handle.id], false);
  end if;
  update trunkline.messages as message
  set last_error = trunkline._bounded_error(error),
      stack_trace = v_stack_trace,
      last_error_at = clock_timestamp(),
      last_error_attempt = message.receive_count,
      earlier_errors = trunkline._errors_before(message, trunkline._bounded_error(error))
  where message.queue_id = v_queue.id and message.id = v_handle.id and message.receipt_nonce = v_handle.nonce;
  return found;
end
$$;
