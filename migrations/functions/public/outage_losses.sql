-- Records that a Consumer lost these deliveries during an outage, so that no consumer suspects them of a crash. Another
-- consumer may have received a message since. It locks no message, so it waits for no handler and no cancel.
create or replace function trunkline._record_outage_losses(p_queue_name text, p_handles text[], p_receive_counts integer[])
returns boolean
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'receive');
begin
  insert into trunkline.outage_losses (queue_id, id, receive_count)
  select v_queue.id, handle.id, p_receive_counts[handle.ordinality]
  from trunkline._read_receipt_handles(p_handles) as handle
  cross join lateral (
    select
    from trunkline.messages as message
    where message.queue_id = v_queue.id and message.id = handle.id
      and trunkline._is_receipt_nonce(v_queue.receipt_key, handle.id, handle.nonce)
      and trunkline._may_be_nonce_of(handle.nonce, message.message_id)
      and message.receive_count - (message.receipt_nonce is distinct from handle.nonce)::integer
        = p_receive_counts[handle.ordinality]
    limit 1
  ) as lost
  order by handle.id
  on conflict do nothing;
  return found;
end
$$;

-- Returns for each handle, in order, whether the delivery before it was lost during an outage. A consumer can receive a
-- message before the one that lost it has reconnected.
create or replace function trunkline._find_outage_losses(p_queue_name text, p_handles text[], p_receive_counts integer[])
returns boolean[]
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'receive');
begin
  return array(
    select trunkline._was_lost_in_outage(v_queue.id, handle.id, p_receive_counts[handle.ordinality] - 1)
    from trunkline._read_receipt_handles(p_handles) as handle
    order by handle.ordinality
  );
end
$$;
